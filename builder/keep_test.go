package main

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"path"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"
	"helm.sh/helm/v4/pkg/chart/common"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/engine"
	"sigs.k8s.io/yaml"
)

// liveCluster holds the live objects of a chart with one template.
type liveCluster struct {
	t       *testing.T
	objects []record
	now     time.Time
	context chartContext
	// files are further files of the chart, and warnings the reasons of all warnings so far.
	files    string
	warnings []string
}

// installedByHelm renders with Helm's own functions, so the values are truly random.
func installedByHelm(t *testing.T, template string) *liveCluster {
	loaded := &chart.Chart{
		Metadata: &chart.Metadata{Name: "shop"}, Templates: []*common.File{{Name: "templates/a.yaml", Data: []byte(template)}},
	}
	rendered, err := engine.Engine{}.RenderWithContext(t.Context(), loaded, common.Values{"Values": map[string]any{}})
	if err != nil {
		t.Fatal(err)
	}
	c := &liveCluster{t: t, now: time.Now()}
	for _, document := range split(rendered["shop/templates/a.yaml"]) {
		var fields record
		if err := yaml.Unmarshal([]byte(document), &fields); err != nil {
			t.Fatal(err)
		}
		c.objects = append(c.objects, fields)
	}
	return c
}

func installedByRegraft(t *testing.T, template string) *liveCluster {
	c := &liveCluster{t: t, now: time.Now()}
	c.release("a.yaml", template)
	return c
}

var installers = map[string]func(*testing.T, string) *liveCluster{"Helm": installedByHelm, "regraft": installedByRegraft}

func (c *liveCluster) build(file, template string) built {
	root := folderOf(c.t, cmp.Or(c.files, bareChart)+"-- "+path.Join("app/templates", file)+" --\n"+template)
	asked := seeded(c.t, root, "a")
	asked.Helm.Context = c.context
	if len(c.objects) > 0 {
		asked.Existing = &existing{Objects: c.objects, NowS: c.now.Unix()}
	}
	return build(asked, onDisk(root), func(string) {})
}

// release applies a chart version twice: the second time must change nothing.
func (c *liveCluster) release(file, template string) map[string]string {
	c.t.Helper()
	var first map[string]string
	for range 2 {
		first = c.texts()
		answer := c.build(file, template)
		for _, found := range answer.Problems {
			if found.Reason != authorityAdded && found.Reason != upgradeNotRendered {
				c.t.Fatal(answer.Problems)
			}
			c.warnings = append(c.warnings, found.Reason)
		}
		c.objects = nil
		for _, applied := range answer.Objects {
			applied.annotate(installationAnnotation, "test")
			c.objects = append(c.objects, applied.decoded())
		}
	}
	if !maps.Equal(first, c.texts()) {
		c.t.Errorf("a second sync changes\n%v\nto\n%v", first, c.texts())
	}
	return first
}

// texts returns all strings by the name of their object and their pointer, without regraft's marks.
func (c *liveCluster) texts() map[string]string {
	texts := map[string]string{}
	for _, fields := range c.objects {
		for pointer, text := range allTextsOf(fields) {
			if !strings.Contains(pointer, "regraft.dev") {
				texts[fields.name()+pointer] = text
			}
		}
	}
	return texts
}

func secretOf(entries ...string) string {
	return "kind: Secret\nmetadata: {name: db}\nstringData:\n  " + strings.Join(entries, "\n  ") + "\n"
}

func TestAPasswordStaysWhenItsCallIsAddedToMovedOrChanged(t *testing.T) {
	for installer, install := range installers {
		for _, call := range []string{"randAlphaNum 16", "randAscii 16", "uuidv4", "randAlpha 16 | lower", "randAlphaNum 9 | sha256sum | trunc 20", "randBytes 16", "randNumeric 4"} {
			entry := func(key string) string { return key + ": {{ " + call + " | quote }}" }
			c := install(t, secretOf(entry("password")))
			password := c.texts()["db/data/password"]
			added := c.release("a.yaml", secretOf(entry("admin"), entry("password")))
			third := c.release("a.yaml", secretOf(entry("token"), entry("admin"), entry("password")))
			moved := c.release("b.yaml", secretOf(entry("password"), entry("admin")))
			changed := c.release("b.yaml", secretOf("password: {{ randAlphaNum 40 | quote }}"))
			for step, texts := range []map[string]string{added, third, moved, changed} {
				if texts["db/data/password"] != password {
					t.Errorf("%s, %s, step %d: %q became %q", installer, call, step, password, texts["db/data/password"])
				}
			}
			admin, token := added["db/data/admin"], third["db/data/token"]
			if admin == password || token == password || token == admin || moved["db/data/admin"] != admin {
				t.Errorf("%s, %s: %q, %v, %v", installer, call, password, third, moved)
			}
		}
	}
}

const derived = `{{ $password := randAlphaNum 16 }}
kind: Secret
metadata: {name: db}
stringData:
  password: {{ $password | quote }}
  users: {{ htpasswd "me" $password | quote }}
  settings: |
    host = old
    token = {{ randAlphaNum 24 }}
---
kind: Pod
metadata: {name: web, annotations: {sum: "{{ sha256sum $password }}"}}
env: [{name: URL, value: "db://me:{{ $password }}@old/shop"}]
`

func TestValuesThatDeriveFromAKeptPasswordMatchIt(t *testing.T) {
	next := strings.NewReplacer("old", "new", "    token", "    cookie = {{ randAlphaNum 24 }}\n    token").Replace(derived) +
		"---\nkind: Secret\nmetadata: {name: client}\nstringData: {login: {{ printf \"me:%s\" $password | b64enc | quote }} }\n"
	for installer, install := range installers {
		c := install(t, derived)
		before := c.texts()
		after := c.release("moved.yaml", next)
		password := before["db/data/password"]
		_, token, _ := strings.Cut(before["db/data/settings"], "token = ")
		for field, expected := range map[string]string{
			"db/data/password": password, "db/data/users": before["db/data/users"],
			"web/env/URL/value": "db://me:" + password + "@new/shop", "client/data/login": toBase64("me:" + password),
			"web/metadata/annotations/sum": fmt.Sprintf("%x", sha256.Sum256([]byte(password))),
		} {
			if after[field] != expected {
				t.Errorf("%s: %s is %q, not %q", installer, field, after[field], expected)
			}
		}
		if settings := after["db/data/settings"]; !strings.HasPrefix(settings, "host = new\n") || !strings.HasSuffix(settings, "token = "+token) || strings.Count(settings, token) != 1 {
			t.Errorf("%s: %s", installer, settings)
		}
		if bcrypt.CompareHashAndPassword([]byte(strings.TrimPrefix(after["db/data/users"], "me:")), []byte(password)) != nil {
			t.Errorf("%s: the hash is not that of the password", installer)
		}
	}
}

const webhook = `{{ $ca := genCA "shop" 365 }}{{ $leaf := genSignedCert "web" nil (list "web.svc") 365 $ca }}
kind: Secret
metadata: {name: tls}
data:
  tls.crt: {{ b64enc $leaf.Cert }}
  tls.key: {{ b64enc $leaf.Key }}
  # key
---
kind: ValidatingWebhookConfiguration
metadata: {name: hook}
caBundle: {{ b64enc $ca.Cert }}
`

func verifyCertificate(t *testing.T, texts map[string]string, name string, now time.Time) {
	t.Helper()
	pair, err := tls.X509KeyPair([]byte(texts["tls/data/tls.crt"]), []byte(texts["tls/data/tls.key"]))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(fromBase64(texts["hook/caBundle"])))
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: name, CurrentTime: now}); err != nil {
		t.Error(err)
	}
}

func TestAnAuthorityStaysAndSignsNewNames(t *testing.T) {
	withKey := strings.Replace(webhook, "# key", "ca.key: {{ b64enc $ca.Key }}", 1)
	for installer, install := range installers {
		for _, template := range []string{webhook, withKey} {
			c := install(t, template)
			before := c.texts()
			if !maps.Equal(before, c.release("moved.yaml", template)) {
				t.Errorf("%s: moving the calls changed a certificate", installer)
			}
			after := c.release("moved.yaml", strings.Replace(template, "web.svc", "api.svc", 1))
			verifyCertificate(t, after, "api.svc", c.now)
			// Without its key, an authority cannot sign.
			if after["tls/data/tls.key"] != before["tls/data/tls.key"] || template == withKey && after["hook/caBundle"] != before["hook/caBundle"] {
				t.Errorf("%s: a new name replaced a key or the authority", installer)
			}
		}
	}
}

func TestAnAuthorityWithoutAStoredKeyStaysWhenItsCallMovesAndItMustSign(t *testing.T) {
	const second = "---\nkind: Secret\nmetadata: {name: other}\nstringData: {ca: {{ quote $other.Cert }}, crt: {{ (genSignedCert `NAME` nil nil 9 $other).Cert | quote }} }\n"
	version := func(name string) string {
		return `{{ $other := genCA "other" 9 }}` + strings.NewReplacer("web.svc", name, "NAME", name).Replace(webhook+second)
	}
	for installer, install := range installers {
		c := install(t, webhook)
		old := fromBase64(c.texts()["hook/caBundle"])
		added := c.release("a.yaml", version("api.svc"))
		verifyCertificate(t, added, "api.svc", c.now)
		bundle := fromBase64(added["hook/caBundle"])
		if installer == "Helm" {
			// Helm threw the key away.
			contains(t, bundle, old)
			check(t, strings.Join(c.warnings, " "), authorityAdded)
		} else if bundle != old || len(c.warnings) > 0 {
			t.Errorf("the authority changed: %v", c.warnings)
		}
		later := c.release("a.yaml", `{{ $_ := genCA "third" 9 }}`+version("shop.svc"))
		verifyCertificate(t, later, "shop.svc", c.now)
		if later["hook/caBundle"] != added["hook/caBundle"] || later["other/data/ca"] != added["other/data/ca"] {
			t.Errorf("%s: a further name changed an authority", installer)
		}
	}
}

func TestEachAliasOfASubchartKeepsItsOwnPassword(t *testing.T) {
	const template = "{{ $p := randAlpha 16 }}kind: Secret\nmetadata: {name: NAME}\nstringData: {password: {{ $p }}, url: 'db://me:{{ $p }}@host'}\n"
	named := func(name string) string { return strings.Replace(template, "NAME", name, 1) }
	c := installedByHelm(t, named("one")+"---\n"+named("two")+"---\n"+named("three"))
	c.files = `
-- app/Chart.yaml --
{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [{name: db, version: 1.0.0, alias: one}, {name: db, version: 1.0.0, alias: two}, {name: db, version: 1.0.0, alias: three}]}
-- app/charts/db/Chart.yaml --
{apiVersion: v2, name: db, version: 1.0.0}
`
	if before, after := c.texts(), c.release("../charts/db/templates/a.yaml", named("{{ .Chart.Name }}")); !maps.Equal(before, after) {
		t.Errorf("%v became %v", before, after)
	}
}

func TestACertificateOfHelmIsRenewedBeforeItEnds(t *testing.T) {
	c := installedByHelm(t, webhook)
	c.now = c.now.AddDate(0, 0, 350)
	verifyCertificate(t, c.release("a.yaml", webhook), "web.svc", c.now.AddDate(1, 0, 0))
}

func TestAPasswordFollowsItsRenamedKeyOrSecret(t *testing.T) {
	first := "kind: Secret\nmetadata: {name: db}\ndata: {password: {{ randAlphaNum 16 | b64enc }} }\n"
	const migration = `{{ $old := (lookup "v1" "Secret" "default" "db").data | default dict }}
kind: Secret
metadata: {name: db}
data: {root: {{ get $old "password" | default (randAlphaNum 32 | b64enc) }} }`
	for _, row := range [][3]string{
		{"a.yaml", strings.Replace(first, "password", "root", 1), "db/data/root"},
		{"b.yaml", strings.Replace(first, "name: db", "name: auth", 1), "auth/data/password"},
		{"b.yaml", strings.Replace(first, "password", "root", 1), "db/data/root"},
		{"b.yaml", secretOf("user: me") + "---\nkind: Pod\nmetadata: {name: web}\nenv: [{name: PASSWORD, value: {{ randAlpha 9 }} }]", "web/env/PASSWORD/value"},
		{"b.yaml", migration, "db/data/root"},
	} {
		c := installedByHelm(t, first)
		password := c.release("a.yaml", first)["db/data/password"]
		if found := c.release(row[0], row[1])[row[2]]; found != password {
			t.Errorf("%s is %q, not %q", row[2], found, password)
		}
	}
}

func TestAnEditOfAPasswordFromTheSeedIsDrift(t *testing.T) {
	template := secretOf("password: {{ randAlphaNum 16 | quote }}")
	c := installedByRegraft(t, template)
	password := c.texts()["db/data/password"]
	c.objects[0].at("stringData")["password"] = "edited"
	check(t, c.release("a.yaml", template)["db/data/password"], password)
}

func TestALivePasswordStaysTextInATemplateWithoutQuotes(t *testing.T) {
	const template = "{{ $password := randAlpha 16 }}kind: Secret\nmetadata: {name: db}\ndata: {password: {{ b64enc $password }} }\n---\n" +
		"kind: Pod\nmetadata: {name: web}\nimage: web\npassword: {{ $password }}\n"
	for _, password := range []string{"#a", "1234", "a\nimage: other"} {
		c := installedByHelm(t, template)
		c.objects[0].at("data")["password"] = toBase64(password)
		if texts := c.release("a.yaml", template); texts["web/password"] != password || texts["web/image"] != "web" {
			t.Errorf("%q: %v", password, texts)
		}
	}
}

func TestAPasswordThatCannotBeFoundIsNotReplaced(t *testing.T) {
	c := installedByHelm(t, secretOf(`url: "db://me:{{ randAlphaNum 16 }}@host"`))
	answer := c.build("a.yaml", secretOf(`url: "host=db password={{ randAlphaNum 32 }}"`))
	if len(answer.Objects) > 0 || answer.Problems[0].Reason != generatedValueDiffers {
		t.Error(answer)
	}
}

func TestHooksOfOneNameEachGetTheKeptPassword(t *testing.T) {
	first := "{{ $password := randAlpha 16 }}" + secretOf("password: {{ $password }}")
	hook := func(occasion, args string) string {
		return "---\nkind: Job\nmetadata: {name: migrate, annotations: {helm.sh/hook: " + occasion + "}}\nargs: [" + args + "]\n"
	}
	c := installedByHelm(t, first)
	answer := c.build("a.yaml", first+hook("pre-install", "{{ $password }}, seed")+hook("pre-upgrade", "up, {{ $password }}"))
	password := c.texts()["db/data/password"]
	contains(t, string(answer.Objects[1].Object)+string(answer.Objects[2].Object), `["`+password+`","seed"]`, `["up","`+password+`"]`)
}
