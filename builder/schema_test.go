package main

import (
	"strings"
	"testing"
)

const remoteSchema = `{
  "$schema": "https://json-schema.org/draft/2020-12/schema",
  "$defs": {"probe": {"$ref": "https://schemas.invalid/all.json#/definitions/Probe"}, "port": {"$id": "https://schemas.invalid/port", "type": "integer"}},
  "properties": {
    "default": {"$ref": "http://schemas.invalid/default.json"},
    "probe": {"oneOf": [{"$ref": "#/$defs/probe"}, {"type": "string"}], "not": {"$ref": "https://schemas.invalid/never.json"}},
    "pod": {"allOf": [{"$ref": "https://schemas.invalid/pod.json"}], "unevaluatedProperties": false},
    "port": {"$ref": "https://schemas.invalid/port"},
    "replicas": {"type": "integer"}
  }
}`

func TestASchemaWithRemoteReferencesChecksTheRest(t *testing.T) {
	root := folderOf(t, bareChart+`-- app/values.schema.json --
`+remoteSchema+`
-- app/values.yaml --
{default: 1, probe: none, pod: {a: b}, port: 80, replicas: 1}
-- app/templates/a.yaml --
{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}
-- app/charts/db/Chart.yaml --
{apiVersion: v2, name: db, version: 1.0.0}
-- app/charts/db/values.yaml --
{pod: {}, size: 1}
-- app/charts/db/values.schema.json --
{"$schema": "http://json-schema.org/draft-04/schema#", "id": "https://schemas.invalid/db.json",
 "properties": {"pod": {"$ref": "pod.json#/a", "type": "string"}, "size": {"type": "integer"}}}`)
	with := func(values map[string]any) string {
		return told(t, root, request{Tool: toolHelm, Helm: helmOptions{Values: values}})
	}
	contains(t, with(nil), `"kind":"ConfigMap"`, "app/values.schema.json:0:0: SchemaNotChecked",
		"app/charts/db/values.schema.json:0:0: SchemaNotChecked: refers to `https://schemas.invalid/pod.json`")
	for field, values := range map[string]map[string]any{
		"replicas": {"replicas": "two"}, "port": {"port": "http"}, "size": {"db": map[string]any{"size": "large"}},
	} {
		if found := with(values); !strings.Contains(found, "InvalidValues") || !strings.Contains(found, field) {
			t.Errorf("%s: %s", field, found)
		}
	}
}
