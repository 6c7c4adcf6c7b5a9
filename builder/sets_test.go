package main

import (
	"strings"
	"testing"
)

// generated gives the name and the files of each object of a set.
func generated(t *testing.T, files, spec string) string {
	t.Helper()
	asked := request{Tool: toolSet, Deployer: deployerOptions{Set: mustDecode[record](spec)}}
	answer := build(asked, onDisk(folderOf(t, files)), func(string) {})
	var lines []string
	for _, made := range answer.Objects {
		read := strings.Fields(made.decoded().at("metadata").at("annotations").text(filesAnnotation))
		lines = append(lines, strings.Join(append([]string{made.decoded().name()}, read...), " "))
	}
	for _, wrong := range answer.Problems {
		lines = append(lines, wrong.Reason)
	}
	return strings.Join(lines, "\n")
}

const stages = `
-- stages/prod/web.yaml --
tag: "2"
-- stages/test/web.yaml --
- tag: "3"
-- stages/old/web.yaml --
tag: "1"
-- apps/web/app.yaml --
tag: "0"`

func TestAnInnerGeneratorUsesTheOuterParameters(t *testing.T) {
	check(t, generated(t, stages, `
goTemplate: true
generators:
- matrix:
    generators:
    - git: {isHere: true, files: [{path: "*/app.yaml"}], pathParamPrefix: app}
    - git:
        isHere: true
        files: [{path: "stages/*/{{ .app.path.basename }}.yaml"}, {path: "stages/old/*", exclude: true}]
  selector: {matchExpressions: [{key: path.basename, operator: NotIn, values: [test]}]}
template: {metadata: {name: "{{ index .path.segments 1 | upper }}-{{ .tag }}"}}`), `
PROD-0 stages/prod/web.yaml apps/web/app.yaml`)
}

func TestAPathRevealsTheNameOfACluster(t *testing.T) {
	for syntax, dot := range map[string]string{"true": ".", "false": ""} {
		spec := strings.ReplaceAll(`
generators: [{matrix: {generators: [{clusters: {}}, {git: {isHere: true, files: [{path: "stages/{{@name}}/web.yaml"}]}}]}}]
template: {metadata: {name: "{{@name}}-{{@tag}}-{{@metadata.labels.zone}}"}}
goTemplate: `, "@", dot)
		check(t, generated(t, stages, spec+syntax), `
old-1-${unknown} stages/old/web.yaml
prod-2-${unknown} stages/prod/web.yaml
test-3-${unknown} stages/test/web.yaml`)
	}
}

func TestAMergeAndAPatchOverrideTheTemplate(t *testing.T) {
	check(t, generated(t, stages, `
goTemplate: true
generators:
- merge:
    mergeKeys: [values.stage]
    generators:
    - git: {isHere: true, directories: [{path: "stages/{prod,test}"}], values: {stage: "{{ .path.basename }}"}}
    - list: {elements: [{values: {stage: prod}, alias: live}]}
template: {metadata: {name: "{{ .values.stage }}"}}
templatePatch: "{{ if .alias }}metadata: {name: {{ .alias }} }{{ end }}"`), "live\ntest")
}

func TestAnUnknownParameterGetsNoDefault(t *testing.T) {
	check(t, generated(t, stages, `
goTemplate: true
generators: [{clusters: {}}]
template: {metadata: {name: '{{ default "a" .name }}-{{ dig "metadata" "zone" "b" . }}'}}`), "${unknown}-${unknown}")
}

func TestAGeneratorReadsOnlyThisBranch(t *testing.T) {
	check(t, generated(t, stages, `
branch: main
generators:
- matrix:
    generators:
    - list: {elements: [{at: main}, {at: live}]}
    - git: {isHere: true, revision: "{{at}}", files: [{path: apps/web/app.yaml}]}
template: {metadata: {name: "{{at}}-{{tag}}"}}`), "main-0 apps/web/app.yaml\nlive-${unknown}")
}

func TestAResourceSetGivesEachObjectOnce(t *testing.T) {
	check(t, generated(t, stages, `
inputs: [{team: A b}, {team: c}]
resources: [{kind: Namespace, metadata: {name: shared}}]
resourcesTemplate: "kind: Role\nmetadata: {name: << inputs.team | slugify >>}\n---\n"`), "shared\na-b\nc")
}

func TestAMalformedSetIsAProblem(t *testing.T) {
	check(t, generated(t, stages, "generators: [{matrix: {}}]"), "InvalidSet")
}

func TestADeployerAddsValuesInHelmsOrder(t *testing.T) {
	root := folderOf(t, bareChart+`-- app/values.yaml --
default: 1
-- env/1.yaml --
{file: 1, text: 1}
-- env/2.yaml --
{file: 2, text: 1}
-- app/templates/a.yaml --
{{ toJson .Values }}`)
	asked := request{Tool: toolHelm, Helm: helmOptions{ValuesFiles: []string{"/env/*.yaml", "absent.yaml"}, Values: record{"inline": 2, "set": 1}}}
	asked.Deployer = deployerOptions{
		HasPatterns: true, IgnoresMissing: true, ReplacesDefaults: true,
		Values:     []string{"{text: 2, inline: 1}"},
		Parameters: []parameter{{"set-string", "set", "2"}, {"set", `list[0].a\.b`, "true"}},
	}
	check(t, told(t, root, asked), `app/templates/a.yaml:1:1 {"file":2,"inline":2,"list":[{"a.b":true}],"set":"2","text":2}`)
}
