package main

import (
	"os"
	"testing"

	"sigs.k8s.io/kustomize/api/types"
)

func TestAPlainFolderGetsAKustomization(t *testing.T) {
	root := folderOf(t, `
-- app/deep/a.yml --
{apiVersion: v1, kind: Pod, metadata: {name: a}}
-- app/own/kustomization.yaml --
resources: [b.yaml]
-- app/own/b.yaml --
{apiVersion: v1, kind: Pod, metadata: {name: b}}
-- app/own/unused.yaml --
no: manifest
-- app/.sops.yaml --
creation_rules: []
-- app/renovate.json --
{}
-- app/LICENSE --
text`)
	if err := os.Symlink("..", root+"/app/deep/circle"); err != nil {
		t.Fatal(err)
	}
	asked := request{Tool: toolKustomize, Kustomize: kustomizeOptions{TargetNamespace: "eu"}}
	check(t, told(t, root, asked), `
app/deep/a.yml:1:1 {"apiVersion":"v1","kind":"Pod","metadata":{"name":"a","namespace":"eu"}}
app/own/b.yaml:1:1 {"apiVersion":"v1","kind":"Pod","metadata":{"name":"b","namespace":"eu"}}`)
	write(t, root+"/app/values.yaml", []byte("replicas: 3"))
	contains(t, told(t, root, asked), "app:0:0: BuildFailed", "values.yaml", "`exclude`")
}

func TestKustomizeOptionsChangeTheObjectsOfAChart(t *testing.T) {
	root := folderOf(t, bareChart+`-- app/templates/a.yaml --
{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{image: web}]}}`)
	options := kustomizeOptions{Images: []types.Image{{Name: "web", NewTag: "2"}}}
	check(t, told(t, root, request{Tool: toolHelm, Kustomize: options}), `
app/templates/a.yaml:1:1 {"apiVersion":"v1","kind":"Pod","metadata":{"name":"a"},"spec":{"containers":[{"image":"web:2"}]}}`)
}
