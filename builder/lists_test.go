package main

import (
	"strings"
	"testing"
)

func TestTheItemsOfATypedListGetItsKind(t *testing.T) {
	const list = `{"apiVersion": "v1", "kind": "ConfigMapList", "items": [{"metadata": {"name": "a"}}, {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "b"}}]}`
	patched := kustomizeOptions{TargetNamespace: "shop"}
	for files, asked := range map[string]request{
		"-- app/kustomization.yaml --\nresources: [a.yaml]\n-- app/a.yaml --\n" + list:                                           {Tool: toolKustomize},
		"-- app/kustomization.yaml --\nresources: [a.yaml]\n-- app/a.yaml --\nkind: List\napiVersion: v1\nitems: [" + list + "]": {Tool: toolKustomize},
		"-- app/a.json --\n" + list:                             {Tool: toolKustomize, Kustomize: patched},
		bareChart + "-- app/templates/a.yaml --\n" + list:       {Tool: toolHelm},
		bareChart + "-- app/templates/patched.yaml --\n" + list: {Tool: toolHelm, Kustomize: patched},
	} {
		found := told(t, folderOf(t, files), asked)
		contains(t, found, `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"`, `"kind":"Secret"`)
		if strings.Contains(found, "kustomization.yaml") {
			t.Errorf("an item lost its place: %s", found)
		}
	}
}

func TestAListInAGeneratedConfigMapStaysAsItIs(t *testing.T) {
	found := told(t, folderOf(t, `
-- app/kustomization.yaml --
configMapGenerator: [{name: a, files: [a.yaml]}]
-- app/a.yaml --
{kind: PodList, items: [{a: b}]}`), request{Tool: toolKustomize})
	contains(t, found, `"{kind: PodList, items: [{a: b}]}\n"`)
}
