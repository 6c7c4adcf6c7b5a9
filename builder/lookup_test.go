package main

import (
	"strings"
	"testing"
)

func TestATemplateThatCallsLookupSeesTheUpgrade(t *testing.T) {
	const value = `{{ dig "data" "d" "local" (lookup "v1" "ConfigMap" "default" "dns") }} {{ .Release.IsInstall }} {{ .Release.IsUpgrade }}`
	found, _ := buildFor(t, secondRelease, value, "")
	check(t, found, "local false true")
}

func TestAChartThatLooksUpItsPasswordSeesTheUpgradeAndKeepsIt(t *testing.T) {
	const old = `(lookup "v1" "Secret" .Release.Namespace "db")`
	const pod = "---\nkind: Pod\nmetadata: {name: web}\ndemo: '{{ .Release.IsInstall }}'\n"
	password := func(value string) string { return secretOf("password: " + value) }
	for _, template := range []string{
		password(`{{ with ` + old + ` }}{{ b64dec .data.password }}{{ else }}{{ if $.Release.IsUpgrade }}{{ fail "no password" }}{{ end }}{{ randAlpha 16 }}{{ end }}`),
		password(`{{ if .Release.IsInstall }}{{ randAlpha 16 }}{{ else }}{{ dig "data" "password" "" ` + old + ` | b64dec }}{{ end }}`),
		password(`{{ if eq .Release.Revision 1 }}{{ randAlpha 16 }}{{ else }}{{ index ` + old + `.data "password" | b64dec }}{{ end }}`),
		`{{ if not ` + old + ` }}` + password("{{ randAlpha 16 }}") + "{{ end }}\n",
	} {
		for _, c := range []*liveCluster{installedByHelm(t, password("{{ randAlpha 16 }}")), installedByRegraft(t, template+pod)} {
			before := c.texts()["db/data/password"]
			c.context.Release.Occasion, c.context.Release.Revision = "upgrade", 2
			after := c.release("a.yaml", template+pod)
			if before == "" || after["db/data/password"] != before || after["web/demo"] != "false" || len(c.warnings) > 0 {
				t.Errorf("%s: %q became %v, %v", template, before, after, c.warnings)
			}
		}
	}
}

func TestOnlyATemplateThatCannotRenderAnUpgradeSeesAnInstall(t *testing.T) {
	const foreign = `(lookup "v1" "Secret" "other" "s")`
	for _, atUpgrade := range []string{`index ` + foreign + `.data "a"`, `dig "data" "a" "" ` + foreign} {
		secret := "-- app/templates/secret.yaml --\n" + secretOf(`a: {{ if .Release.IsInstall }}first{{ randAlpha 9 }}{{ else }}{{ `+atUpgrade+` }}{{ end }}`)
		value := `{{ len ` + foreign + ` }} {{ include (print .Template.BasePath "/secret.yaml") . | contains "first" }} {{ .Release.IsUpgrade }}`
		found, answer := buildFor(t, secondRelease, value, secret)
		check(t, found, "0 true true")
		var named []string
		for _, warning := range answer.Problems {
			if warning.Reason == upgradeNotRendered {
				named = append(named, warning.Place.File)
			}
		}
		check(t, strings.Join(named, " "), "app/templates/secret.yaml")
	}
}
