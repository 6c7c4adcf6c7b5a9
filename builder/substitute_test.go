package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestVariablesAreFilledInAsFluxDoes(t *testing.T) {
	const files = `
-- app/kustomization.yaml --
resources: [a.yaml, b.yaml]
-- app/a.yaml --
apiVersion: v1
kind: ConfigMap
metadata: {name: a}
data: {region: "${region}", size: "${size:=small}", kept: "$${region}", none: "a${none}"}
-- app/b.yaml --
apiVersion: v1
kind: ConfigMap
metadata: {name: b, labels: {kustomize.toolkit.fluxcd.io/substitute: disabled}}
data: {region: "${region}"}
`
	root := folderOf(t, files)
	asked := request{Tool: toolKustomize, Substitute: substituteOptions{Variables: map[string]string{"region": "eu"}}}
	check(t, told(t, root, asked), `
app/a.yaml:1:1 {"apiVersion":"v1","data":{"kept":"${region}","none":"a","region":"eu","size":"small"},"kind":"ConfigMap","metadata":{"name":"a"}}
app/b.yaml:1:1 {"apiVersion":"v1","data":{"region":"${region}"},"kind":"ConfigMap","metadata":{"labels":{"kustomize.toolkit.fluxcd.io/substitute":"disabled"},"name":"b"}}
app/a.yaml:4:81: UnsetVariable: `+"`${none}` has no value and becomes empty; next: set it in `postBuild`, or write `$${none}`"+` to keep the text
`)
	asked.Substitute.Strict = true
	check(t, told(t, root, asked), `
app/a.yaml:1:1: InvalidVariable: variable not set (strict mode): "none"; next: give the variable a value or a default, `+"`${NAME:=default}`; `$${NAME}`"+` stays as it is
`)
}

// substituted builds one manifest with variables, and returns its last object.
func substituted(t *testing.T, manifest string, variables map[string]string) record {
	t.Helper()
	asked := request{Path: "app", Tool: toolKustomize, Substitute: substituteOptions{Variables: variables}}
	answer := build(asked, onDisk(folderOf(t, "-- app/a.yaml --\n"+manifest)), func(string) {})
	if slices.ContainsFunc(answer.Problems, func(found problem) bool { return found.Reason != ambiguousValue }) {
		t.Fatalf("%q: %v", variables, answer.Problems)
	}
	return answer.Objects[len(answer.Objects)-1].decoded()
}

func TestASubstitutedValueArrivesAsItIs(t *testing.T) {
	for _, value := range []string{
		"#a1", "*a1", "&a1", "!a1", "48151623", "007", "1.10", "1e3", "true", "no", "null", "~", "a: b", "a #b", "- a", "[a]", "{a: b}",
		"{", "it's", `"quoted"`, `'`, `a\nb`, " padded ", "|", ">", "%", "@a", "`a`", "${other}", "$$", "one\ntwo\n", "\tü", "---",
		"'#q'", `"a: b"`, "!!str a",
	} {
		variables := map[string]string{"v": value}
		secret := substituted(t, `{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {whole: "${v}", part: "x: '${v}'", block: "a\n${v}\n"}}`, variables)
		pod := substituted(t, `{apiVersion: v1, kind: Pod, metadata: {name: a, annotations: {a: "${v}"}}, spec: {containers: [{name: a, args: ["${v}"], env: [{name: A, value: "${v}"}]}]}}`, variables)
		found := allTextsOf(secret)
		for pointer, text := range allTextsOf(pod) {
			found[pointer] = text
		}
		for pointer, expected := range map[string]string{
			"/data/whole": value, "/data/part": "x: '" + value + "'", "/data/block": "a\n" + value + "\n",
			"/metadata/annotations/a": value, "/spec/containers/a/args/0": value, "/spec/containers/a/env/A/value": value,
		} {
			if found[pointer] != expected {
				t.Errorf("%s is %q, not %q", pointer, found[pointer], expected)
			}
		}
	}
}

func TestTheTypedUsesOfFluxStillWork(t *testing.T) {
	const widgets = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  names: {kind: Widget}
  versions: [{name: v1, schema: {openAPIV3Schema: {properties: {spec: {properties: {pin: {type: string}}}}}}}]
---
apiVersion: example.com/v1
kind: Widget`
	const deployment, service, unknown = "apiVersion: apps/v1\nkind: Deployment", "apiVersion: v1\nkind: Service", "apiVersion: other.example/v1\nkind: Other"
	for _, row := range [][4]string{
		{deployment, "replicas: ${v}", "3", `{"replicas":3}`},
		{deployment, `replicas: "${v}"`, "3", `{"replicas":3}`},
		{deployment, "replicas: ${unset:=2}", "", `{"replicas":2}`},
		{deployment, "paused: ${v}", "yes", `{"paused":true}`},
		{deployment, "selector: ${v}", "{matchLabels: {a: b}}", `{"selector":{"matchLabels":{"a":"b"}}}`},
		{service, "externalIPs: ${v}", "[a, b]", `{"externalIPs":["a","b"]}`},
		{service, `ports: [{targetPort: "${v}"}]`, "80", `{"ports":[{"targetPort":80}]}`},
		{service, "clusterIP: ${v}", "", `{"clusterIP":null}`},
		{service, `externalName: "${v}"`, `"8080"`, `{"externalName":"8080"}`},
		{service, "externalName: ${v}", `"1.2.3"`, `{"externalName":"1.2.3"}`},
		{service, `externalName: "${q}${v}${q}"`, "a", `{"externalName":"a"}`},
		{service, `externalName: ${unset:="1"}`, "", `{"externalName":"1"}`},
		{service, `selector: {"${v}": a}`, "key", `{"selector":{"key":"a"}}`},
		{"apiVersion: certificates.k8s.io/v1\nkind: CertificateSigningRequest", "request: ${v}", "YWJj\nZA==\n", `{"request":"YWJjZA=="}`},
		{unknown, `size: "${v}"`, "3", `{"size":3}`},
		{unknown, "ratio: ${v}", "0.50", `{"ratio":0.5}`},
		{unknown, "hosts: ${v}", "[a, b]", `{"hosts":["a","b"]}`},
		{unknown, `version: "${v}"`, "1.10", `{"version":"1.10"}`},
		{unknown, "password: ${v}", "#a", `{"password":"#a"}`},
		{unknown, "password: ${v}", "1 #a", `{"password":"1 #a"}`},
		{widgets, "pin: ${v}", "1234", `{"pin":"1234"}`},
	} {
		manifest := row[0] + "\nmetadata: {name: a}\nspec:\n  " + row[1]
		spec, _ := json.Marshal(substituted(t, manifest, map[string]string{"v": row[2], "q": `"`})["spec"])
		if string(spec) != row[3] {
			t.Errorf("%s with %q gives %s", row[1], row[2], spec)
		}
	}
}

func TestQuotesAndLineBreaksGoOnlyWithAWarningAndNeverFromASecret(t *testing.T) {
	for _, row := range [][5]string{
		{"Secret", "${v}", "'#q'", "'#q'", ""},
		{"Secret", "${v}", "'q'", "'q'", ""},
		{"Secret", "${v:=a}", `"a\tb"`, `"a\tb"`, ""},
		{"Secret", `${q:="}${v}${q:="}`, `a\tb`, `a\tb`, ""},
		{"Secret", "${v}", "'123'", "'123'", "keeps its quotes"},
		{"Secret", "x-${v}-y", "one\n", "x-one\n-y", "keeps its final line break"},
		{"ConfigMap", `"${v}"`, "'#q'", "'#q'", ""},
		{"ConfigMap", `"${v}"`, "one\n", "one\n", "keeps its final line break"},
		{"ConfigMap", `"${v}"`, "'123'", "123", "loses its quotes"},
		{"ConfigMap", "${v}", "'#q'", "#q", "loses its quotes"},
		{"ConfigMap", "${v}", "one\n", "one", "loses its final line break"},
	} {
		source := record{"apiVersion": "v1", "kind": row[0], "metadata": record{"name": "vars"}, "stringData": record{"v": row[2]}}
		root := folderOf(t, "-- vars.yaml --\n"+string(source.encoded())+"\n-- app/a.yaml --\napiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData:\n  a: "+row[1])
		from := substituteOptions{From: []dataReference{{Kind: row[0], Name: "vars", Path: "vars.yaml"}}}
		answer := build(request{Path: "app", Tool: toolKustomize, Substitute: from}, onDisk(root), func(string) {})
		warning := ""
		for _, found := range answer.Problems {
			effect, _, _ := strings.Cut(strings.TrimPrefix(found.Message, "`${v}` "), ",")
			warning += effect
		}
		if len(answer.Objects) != 1 || answer.Objects[0].decoded().at("stringData").text("a") != row[3] || warning != row[4] {
			t.Errorf("%q gives %s and %q", row, answer.Objects[0].Object, warning)
		}
	}
}

func TestOnlyVariablesWithoutValueOrDefaultAreNamed(t *testing.T) {
	root := folderOf(t, `
-- app/a.yaml --
apiVersion: v1
kind: ConfigMap
metadata: {name: a}
data:
  script: |
    echo $HOME $${ESCAPED} ${set} ${other:=a} ${set:=${UNUSED}}
    rm -r "${CACHE}/" "${CACHE}" ${other:=${INNER}}`)
	found := told(t, root, request{Tool: toolKustomize, Substitute: substituteOptions{Variables: map[string]string{"set": "a"}}})
	contains(t, found, "app/a.yaml:7:12: UnsetVariable: `${CACHE}`", "UnsetVariable: `${INNER}`")
	if strings.Count(found, unsetVariable) != 2 {
		t.Error(found)
	}
	missing := substituteOptions{From: []dataReference{{Kind: "Secret", Name: "a", Path: "nowhere", Optional: true}}}
	contains(t, told(t, root, request{Tool: toolKustomize, Substitute: missing}), "`${CACHE}` has no value and stays", `\"${CACHE}/\"`)
}
