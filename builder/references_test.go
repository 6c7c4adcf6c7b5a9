package main

import "testing"

const referenced = bareChart + `-- app/templates/a.yaml --
{kind: A, metadata: {name: a}, values: {{ toJson .Values }} }
-- app/file.yaml --
{a: file, b: file, c: file}
-- config/kustomization.yaml --
configMapGenerator: [{name: values, files: [values.yaml], literals: [count=3, "list=a,b"]}]
-- config/values.yaml --
{b: map, c: map}
-- config/login.enc.yaml --
` + login

func TestValuesFromMergesInTheOrderOfFlux(t *testing.T) {
	options := helmOptions{
		ValuesFiles: []string{"file.yaml"},
		Values:      map[string]any{"c": "inline", "db": map[string]any{"password": "inline"}},
		ValuesFrom: []dataReference{
			{Kind: "ConfigMap", Name: "values", Path: "config"},
			{Kind: "Secret", Name: "login", Path: "/config/login.enc.yaml", ValuesKey: "password", TargetPath: "db.password"},
			{Kind: "ConfigMap", Name: "values", Path: "config", ValuesKey: "count", TargetPath: "count"},
			{Kind: "Secret", Name: "absent", Path: "nowhere", Optional: true},
		},
	}
	check(t, marked(told(t, encryptedFolderOf(t, referenced), request{Tool: toolHelm, Helm: options, Decryption: member})), `
app/templates/a.yaml:1:1 {"kind":"A","metadata":{*"name":"a"},"values":{"a":"file","b":"map","c":"inline","count":3,"db":{"password":"hunter2"}}}`)
}

func TestAWrongReferenceIsNamed(t *testing.T) {
	root := encryptedFolderOf(t, referenced)
	for expected, reference := range map[string]dataReference{
		"config:0:0: InvalidReference: Secret `values` is not there": {Kind: "Secret", Name: "values", Path: "config"},
		"has no key `x`":                    {Kind: "ConfigMap", Name: "values", Path: "config", ValuesKey: "x"},
		"has no YAML map":                   {Kind: "ConfigMap", Name: "values", Path: "config", ValuesKey: "count"},
		"cannot set `a`":                    {Kind: "ConfigMap", Name: "values", Path: "config", ValuesKey: "list", TargetPath: "a"},
		"leads out of the repository":       {Kind: "Secret", Name: "a", Path: "../a", Optional: true},
		"login.enc.yaml:1:1: Undecryptable": {Kind: "Secret", Name: "login", Path: "config/login.enc.yaml", Optional: true},
	} {
		contains(t, told(t, root, request{Tool: toolHelm, Decryption: &decryption{}, Helm: helmOptions{ValuesFrom: []dataReference{reference}}}), expected)
	}
}

func TestInlineVariablesWinOverSubstituteFrom(t *testing.T) {
	root := encryptedFolderOf(t, `
-- app/a.yaml --
apiVersion: v1
kind: A
metadata: {name: a}
url: ${user}:${password}
-- config/login.enc.yaml --
`+login+"  user: secret\n")
	variables := substituteOptions{Variables: map[string]string{"user": "me"}, From: []dataReference{{Kind: "Secret", Name: "login", Path: "config"}}}
	contains(t, marked(told(t, root, request{Tool: toolKustomize, Substitute: variables, Decryption: member})), `{*"name":"a"},"url":"me:hunter2"`)
}

func TestAStrictBuildNamesTheVariableOfAMissingOptionalObject(t *testing.T) {
	root := folderOf(t, "-- app/a.yaml --\n{apiVersion: v1, kind: A, metadata: {name: a}, url: '${host}'}")
	variables := substituteOptions{Strict: true, From: []dataReference{{Kind: "Secret", Name: "a", Path: "nowhere", Optional: true}}}
	contains(t, told(t, root, request{Tool: toolKustomize, Substitute: variables}), "InvalidVariable", `"host"`)
}
