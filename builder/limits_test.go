package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/kustomize/api/types"
)

// aliasBomb expands to 9^12 values.
func aliasBomb() string {
	levels := []string{"&a0 x"}
	for level := 1; level <= 12; level++ {
		levels = append(levels, fmt.Sprintf("&a%d [%s]", level, strings.Repeat(fmt.Sprintf("*a%d, ", level-1), 9)))
	}
	return "[" + strings.Join(levels, ", ") + "]"
}

func nested(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }

func TestDeepNestingAndAliasBombsAreRefusedWhereverTheyStand(t *testing.T) {
	const resources = "-- app/kustomization.yaml --\nresources: [a.yaml]\n"
	const plain = "-- app/a.yaml --\n{apiVersion: v1, kind: A, metadata: {name: a}}\n"
	for value, reason := range map[string]string{
		aliasBomb(): tooManyValues, nested(150): tooDeep, nested(9_000): tooDeep, nested(200_000): tooDeep, "&a [*a]": tooDeep,
		"[&a " + strings.Repeat("x", 100_000) + strings.Repeat(", *a", 1000) + "]": tooManyValues,
	} {
		manifest := `{"apiVersion": "v1", "kind": "A", "metadata": {"name": "a"}, "spec": ` + value + "}"
		refused := func(file, files string, asked request) {
			t.Helper()
			found := told(t, folderOf(t, files), asked)
			if !strings.HasPrefix(found, file+":") || !strings.Contains(found, ": "+reason+": ") {
				t.Errorf("%s in %s: %.200s", reason, file, found)
			}
		}
		kustomize, helm := request{Tool: toolKustomize}, request{Tool: toolHelm}
		refused("app/a.yaml", resources+"-- app/a.yaml --\n"+manifest, kustomize)
		refused("app/a.json", "-- app/a.json --\n"+manifest, kustomize)
		refused("app/p.yaml", resources+"patches: [{path: p.yaml}]\n"+plain+"-- app/p.yaml --\n"+manifest, kustomize)
		refused("app/kustomization.yaml", resources+"patches: [{patch: '"+manifest+"'}]\n"+plain, kustomize)
		refused("app/kustomization.yaml", resources+"labels: "+value+"\n"+plain, kustomize)
		refused("app", resources+plain, request{Tool: toolKustomize, Kustomize: kustomizeOptions{Patches: []types.Patch{{Patch: manifest}}}})
		refused("app/values.yaml", bareChart+"-- app/values.yaml --\n"+manifest, helm)
		refused("app/templates/a.yaml", bareChart+"-- app/templates/a.yaml --\n"+manifest, helm)
		refused("app/crds/a.yaml", bareChart+"-- app/crds/a.yaml --\n"+manifest, helm)
		refused("app/east.yaml", bareChart+"-- app/east.yaml --\n"+manifest, request{Tool: toolHelm, Helm: helmOptions{ValuesFiles: []string{"east.yaml"}}})
		from := helmOptions{ValuesFrom: []dataReference{{Kind: "ConfigMap", Name: "a", Path: "a.yaml"}}}
		refused("a.yaml", bareChart+"-- a.yaml --\n{kind: ConfigMap, metadata: {name: a}, data: {values.yaml: '"+manifest+"'}}", request{Tool: toolHelm, Helm: from})
		refused("seed", bareChart+"-- seed --\nsops: {mac: '"+cipherMark+"'}\na: "+value, request{Tool: toolHelm, Helm: helmOptions{SeedFile: "seed"}})
	}
}

func TestATemplateCannotWriteADeepValueAsYAML(t *testing.T) {
	for _, function := range []string{"toYaml", "mustToYaml", "toYamlPretty"} {
		deep := strings.Repeat(`{"a":`, 9_000) + "1" + strings.Repeat("}", 9_000)
		files := bareChart + "-- app/templates/a.yaml --\nkind: A\nsize: {{ fromJson `" + deep + "` | " + function + " | len }}"
		contains(t, told(t, folderOf(t, files), request{Tool: toolHelm}), "app/templates/a.yaml:2:", tooDeep)
	}
}

func TestTheValuesOfAPackedSubchartAreChecked(t *testing.T) {
	var packed bytes.Buffer
	zipped := gzip.NewWriter(&packed)
	files := tar.NewWriter(zipped)
	for name, content := range map[string]string{"db/Chart.yaml": "{apiVersion: v2, name: db, version: 1.0.0}", "db/values.yaml": "a: " + aliasBomb()} {
		_ = files.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(content))})
		_, _ = files.Write([]byte(content))
	}
	_, _ = files.Close(), zipped.Close()
	root := folderOf(t, bareChart)
	write(t, root+"/app/charts/db-1.0.0.tgz", packed.Bytes())
	contains(t, told(t, root, request{Tool: toolHelm}), "app/charts/db-1.0.0.tgz/values.yaml:1:", tooManyValues)
}

func TestOrdinaryAliasesAndDeepDataFilesBuild(t *testing.T) {
	found := told(t, folderOf(t, `
-- app/kustomization.yaml --
resources: [a.yaml]
configMapGenerator: [{name: b, files: [deep.json]}]
-- app/a.yaml --
apiVersion: v1
kind: A
metadata: {name: a, labels: &labels {app: web}}
spec: {selector: *labels}
-- app/deep.json --
`+nested(150)), request{Tool: toolKustomize})
	contains(t, found, `"selector":{"app":"web"}`, nested(150))
}

func TestOnlyADocumentThatCanHaveAliasesIsParsedTwice(t *testing.T) {
	for document, expected := range map[string]bool{
		"rule: a && b\npattern: ^a*b$\nurl: a?b&c": false, "a: &x-1 b\nc: [*x-1]": true, "\xff\xfe&\x00a\x00": true,
	} {
		if mayHaveAliases(document) != expected {
			t.Errorf("%q: expected %v", document, expected)
		}
	}
}

// repeating is an object whose aliases add 10 MB, which one file may.
func repeating(name string) string {
	return "{apiVersion: v1, kind: A, metadata: {name: " + name + "}, spec: [&a " + strings.Repeat("x", 100_000) + strings.Repeat(", *a", 100) + "]}\n"
}

func TestTheFilesOfABuildShareTheRoomForAliases(t *testing.T) {
	for _, given := range []struct {
		tool          tool
		start, folder string
	}{{toolKustomize, "", "app"}, {toolHelm, bareChart, "app/templates"}} {
		files := given.start + "-- " + given.folder + "/a.yaml --\n" + repeating("a")
		if found := told(t, folderOf(t, files), request{Tool: given.tool}); strings.Contains(found, tooManyValues) {
			t.Errorf("%s refuses one file: %.200s", given.tool, found)
		}
		found := told(t, folderOf(t, files+"-- "+given.folder+"/b.yaml --\n"+repeating("b")), request{Tool: given.tool})
		if !strings.Contains(found, given.folder+"/b.yaml:") || !strings.Contains(found, tooManyValues+": together with") {
			t.Errorf("%s: %.200s", given.tool, found)
		}
	}
}

func TestATemplateCannotParseAnAliasBomb(t *testing.T) {
	bomb := "[&a " + strings.Repeat("x", 100_000) + strings.Repeat(", *a", 1000) + "]"
	for function, text := range map[string]string{"fromYaml": "a: " + bomb, "fromYamlArray": bomb} {
		files := bareChart + "-- app/templates/a.yaml --\nkind: A\nsize: {{ " + function + " `" + text + "` | len }}"
		contains(t, told(t, folderOf(t, files), request{Tool: toolHelm}), "app/templates/a.yaml:2:", tooManyValues)
	}
	files := bareChart + "-- app/templates/a.yaml --\napiVersion: v1\nkind: A\nmetadata: {name: a}\nb: {{ (fromYaml `{a: &a 7, b: *a}`).b }}\nc: {{ hasKey (fromYaml `[`) `Error` }}"
	contains(t, told(t, folderOf(t, files), request{Tool: toolHelm}), `"b":7`, `"c":true`)
}

func TestObjectsThatWouldFillTheMemoryOfRegraftAreRefused(t *testing.T) {
	// Each takes 2 MB here, and 170 MB as parsed maps.
	maps := []byte(`{"spec":[` + strings.Repeat(`{"a":1},`, 250_000) + `{}]}`)
	objects := []object{{Object: maps, Origin: place{File: "a.yaml"}}, {Object: maps, Origin: place{File: "b.yaml"}}}
	if problems := checkObjects(objects[:1]); len(problems) > 0 {
		t.Errorf("one object is refused: %v", problems)
	}
	if problems := checkObjects(objects); len(problems) != 1 || problems[0].Place.File != "b.yaml" {
		t.Errorf("two objects: %v", problems)
	}
}
