package main

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
)

// seeded writes a seed file, and returns a member's request that uses it.
func seeded(t *testing.T, root, seed string) request {
	write(t, root+"/seed", []byte(encryptedBinary(strings.Repeat(seed, minSeedBytes), toMember)))
	return request{Path: "app", Tool: toolHelm, Decryption: member, Helm: helmOptions{SeedFile: "/seed"}}
}

const generating = bareChart + `-- app/templates/a.yaml --
{{ $password := randAlphaNum 16 }}
kind: Secret
metadata: {name: db}
stringData: {user: me, url: "db://me:{{ $password }}@{{ .Values.host }}"}
---
kind: Pod
metadata: {name: db, annotations: {sum: {{ sha256sum $password }} }}
env: [{name: PASSWORD, value: {{ $password }} }]
`

func TestGeneratedFieldsKeepTheirFingerprintUntilTheSeedChanges(t *testing.T) {
	root := folderOf(t, generating)
	marks := func(seed, host string) map[string]string {
		asked := seeded(t, root, seed)
		asked.Helm.Values = map[string]any{"host": host}
		all := map[string]string{}
		for _, it := range build(asked, onDisk(root), func(string) {}).Objects {
			annotations := it.decoded().at("metadata").at("annotations")
			if json.Unmarshal([]byte(annotations.text(generatedAnnotation)), &all) != nil || annotations.text(confidentialAnnotation) == "" {
				t.Fatalf("%s lacks a mark", it.Object)
			}
		}
		return all
	}
	first := marks("a", "east")
	check(t, strings.Join(slices.Sorted(maps.Keys(first)), " "), "/data/url /env/PASSWORD/value")
	if !maps.Equal(first, marks("a", "west")) {
		t.Error("a new data key or another host counts as a new password")
	}
	if first["/data/url"] == marks("b", "east")["/data/url"] {
		t.Error("another seed gives the same fingerprint")
	}
}

func TestAChartIsNotBuiltWithoutItsSecretSeed(t *testing.T) {
	root := folderOf(t, generating)
	asked := seeded(t, root, "a")
	refused := func(expected string) {
		if found := told(t, root, asked); !strings.HasPrefix(found, "seed:") || !strings.Contains(found, expected) {
			t.Error(found)
		}
	}
	asked.Decryption = &decryption{}
	refused("has no key")
	asked.Decryption = member
	write(t, root+"/seed", []byte(encryptedBinary("short", toMember)))
	refused("fewer than 32")
	write(t, root+"/seed", []byte(strings.Repeat("a", 64)))
	refused("is not encrypted")
}

func TestRandomNamesOfTestsAndRestartAnnotationsNeedNoSeed(t *testing.T) {
	found := told(t, folderOf(t, bareChart+`-- app/templates/a.yaml --
{kind: Pod, metadata: {name: test, annotations: {helm.sh/hook: test}}, spec: {hostname: {{ randAlpha 5 }} }}
---
{kind: Deployment, metadata: {name: web}, spec: {template: {metadata: {annotations: {roll: {{ randAlpha 16 }} }}}}}`), request{Tool: toolHelm})
	if !strings.Contains(found, "Deployment") || strings.Contains(found, predictableSecret) {
		t.Error(found)
	}
}

func TestAUUIDAsAPasswordNeedsASeedAndGetsTheMarks(t *testing.T) {
	root := folderOf(t, strings.Replace(generating, "randAlphaNum 16", "uuidv4", 1))
	contains(t, told(t, root, request{Tool: toolHelm}), predictableSecret)
	contains(t, told(t, root, seeded(t, root, "a")), generatedAnnotation, confidentialAnnotation)
}

func TestAPasswordInAnObjectNeedsNoSecondPassForItsWarning(t *testing.T) {
	for template, expectedRuns := range map[string]int{
		`{kind: Secret, data: {a: "{{ randAlphaNum 10 | b64enc }}"}}`:    1,
		`{kind: Secret, stringData: {a: "me:{{ randAlphaNum 10 }}"}}`:    1,
		`{kind: Secret, data: {a: "{{ randAlphaNum 10 | sha256sum }}"}}`: 2,
	} {
		runs := 0
		files := onDisk(folderOf(t, bareChart+"-- app/templates/a.yaml --\n"+template))
		answer := build(request{Path: "app", Tool: toolHelm}, files, func(string) { runs++ })
		if runs != expectedRuns || !slices.ContainsFunc(answer.Problems, isPredictable) {
			t.Errorf("%s ran %d times with the problems %v", template, runs, answer.Problems)
		}
	}
}

func TestTheRunThatLooksForUsedSecretsSearchesNoFullSizeKey(t *testing.T) {
	for data, isWarned := range map[string]bool{
		`none`: false, `{{ $ca.Key | sha256sum }}`: true, `{{ (genSignedCert "b" nil nil 1 $ca).Cert | sha256sum }}`: true,
	} {
		clear(known)
		chart := bareChart + "-- app/templates/a.yaml --\n{{ $ca := genCA \"a\" 1 }}{kind: Secret, stringData: {a: \"" + data + `"}}`
		found := told(t, folderOf(t, chart), request{Tool: toolHelm})
		if !strings.Contains(found, "stringData") || strings.Contains(found, predictableSecret) != isWarned {
			t.Errorf("%s: %s", data, found)
		}
		searches := map[int]int{}
		for searched := range known {
			searches[searched.bits]++
		}
		if searches[bitsOfCertificate] == 0 || searches[bitsOfProbe] != searches[bitsOfCertificate] {
			t.Errorf("%s: the searches by size are %v", data, searches)
		}
	}
}
