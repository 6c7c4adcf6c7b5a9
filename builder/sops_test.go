package main

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"regraft.dev/builder/sopstest"
)

var (
	memberKey = sopstest.Must(age.GenerateX25519Identity())
	otherKey  = sopstest.Must(age.GenerateX25519Identity())
	member    = &decryption{Keys: []keyFile{{Text: "# a comment\n" + memberKey.String()}}}
)

const login = "apiVersion: v1\nkind: Secret\nmetadata: {name: login}\nstringData:\n  password: hunter2\n"

// encryptedFolderOf writes files as folderOf does, and encrypts those named `*.enc.yaml`.
func encryptedFolderOf(t *testing.T, text string) string {
	root := folderOf(t, text)
	for _, file := range sopstest.Must(filepath.Glob(root + "/*/*.enc.yaml")) {
		write(t, file, []byte(sopstest.YAML(memberKey, string(sopstest.Must(os.ReadFile(file))))))
	}
	return root
}

// marked shortens the annotation of confidential objects to a star.
func marked(told string) string {
	return regexp.MustCompile(`"annotations":\{"regraft.dev/confidential":"\w{32}"\},`).ReplaceAllString(told, "*")
}

func plainOf(with *decryption, name, content string) string {
	plain, wrong := newDecrypter(with).open(name, name, []byte(content))
	if wrong != nil {
		return fmt.Sprintf("%s:%d: %s", wrong.Place.File, wrong.Place.Line, wrong.Message)
	}
	return string(plain)
}

func contains(t *testing.T, found string, expected ...string) {
	t.Helper()
	for _, it := range expected {
		if !strings.Contains(found, it) {
			t.Errorf("%s\nis not in\n%s", it, found)
		}
	}
}

func flatEnvelope(f *sopstest.File, prefix string) string {
	key := strings.ReplaceAll(sopstest.Wrapped(memberKey, f.Key), "\n", `\n`)
	return fmt.Sprintf("%[1]sage__list_0__map_enc=%[2]s\n%[1]slastmodified=%[3]s\n%[1]smac=%[4]s\n", prefix, key, sopstest.Modified, f.MAC())
}

func encryptedDotenv() string {
	f := sopstest.New()
	return "#" + f.Value(":", "comment", " note") + "\nTOKEN=" + f.Value("TOKEN:", "str", "a=b") + "\n" + flatEnvelope(f, "sops_")
}

func encryptedBinary(content string, recipients func(key []byte) string) string {
	f := sopstest.New()
	return fmt.Sprintf(`{"data": %q, "sops": %s}`, f.Value("data:", "str", content), f.Envelope(recipients(f.Key)))
}

func toMember(key []byte) string { return sopstest.Age(memberKey, key) }

func TestEachFormatDecryptsAsEditorsSaveIt(t *testing.T) {
	f := sopstest.New()
	ini := "[db]\nuser = " + f.Value("db:user:", "str", "me") + "\n[sops]\n" + flatEnvelope(f, "")
	joined := sopstest.YAML(memberKey, "a: 1\n---\nb: 'no'\n") + "---\nc: plain\n---\n" + sopstest.YAML(memberKey, "d: True\n")
	for _, it := range [][3]string{
		{"a.yaml", joined, "a: 1\n---\nb: \"no\"\n---\nc: plain\n---\nd: true\n"},
		{"a.env", encryptedDotenv(), "# note\nTOKEN=a=b\n"},
		{"a.ini", ini, "[db]\nuser = me\n"},
		{"a.json", encryptedBinary("x", toMember), "{\n\t\"data\": \"x\"\n}\n"},
		{"a.der", encryptedBinary("\xff\x00\r\n", toMember), "\xff\x00\r\n"},
	} {
		for _, saved := range []string{it[1], "\ufeff" + strings.ReplaceAll(strings.TrimSpace(it[1]), "\n", "\r\n")} {
			if found := plainOf(member, it[0], saved); found != it[2] {
				t.Errorf("%s gives %q", it[0], found)
			}
		}
	}
}

func TestSopsFloatsKeepTheirExponent(t *testing.T) {
	f := sopstest.New()
	encrypted := "a: " + f.Value("a:", "float", "1000000000000000000000") + "\nsops: " + f.Envelope(toMember(f.Key))
	if found := plainOf(member, "a.yaml", encrypted); found != "a: 1e+21\n" {
		t.Errorf("gives %q", found)
	}
}

func TestSopsDocumentsWithOnlyACommentAreKept(t *testing.T) {
	f := sopstest.New()
	value := "a: " + f.Value("a:", "str", "b") + "\n"
	envelope := "sops: " + f.Envelope(toMember(f.Key)) + "\n"
	for second, expected := range map[string]string{
		"#" + f.Value(":", "comment", " note") + "\n" + envelope: "a: b\n---\n# note\n{}\n",
		// The parser gives a comment at the end of the file to the document before it.
		"# note\n": "a: b\n# note\n---\n{}\n",
	} {
		if found := plainOf(member, "a.yaml", value+envelope+"---\n"+second); found != expected {
			t.Errorf("gives %q", found)
		}
	}
}

func TestSopsJSONMayHoldCharactersThatYAMLForbids(t *testing.T) {
	const odd = "\x7f \u0085 \u009f \uffff"
	f := sopstest.New()
	// The MAC covers the plain value too.
	f.Value("a:", "str", odd)
	encrypted := `{"a": "` + odd + `", "sops": ` + f.Envelope(toMember(f.Key)) + "}"
	if found := plainOf(member, "a.json", encrypted); found != "{\n\t\"a\": \""+odd+"\"\n}\n" {
		t.Errorf("gives %q", found)
	}
}

func TestAnUndecryptableSecretIsNamedWithItsLine(t *testing.T) {
	good := sopstest.YAML(memberKey, login)
	withoutEnvelope, _, _ := strings.Cut(good, "sops:")
	for _, it := range [][2]string{
		{good + "---\n" + sopstest.YAML(otherKey, login), "8:1: Undecryptable: this member has no key for " + otherKey.Recipient().String()},
		{strings.Replace(good, "login", "stolen", 1), "1:1: Undecryptable: the MAC does not match"},
		{strings.Replace(good, "password:", "# password:", 1), "1:1: Undecryptable: the MAC does not match"},
		{strings.Replace(good, "password:", "token:", 1), "5:1: Undecryptable: `stringData.token` does not decrypt"},
		{strings.Replace(good, ",iv:", "", 1), "5:1: Undecryptable: has an encrypted value that is damaged"},
		{strings.Replace(good, `"age"`, `"kms"`, 1), "1:1: Undecryptable: needs a KMS"},
		{strings.Replace(good, "Secret", sopstest.New().Value("kind:", "str", "Secret"), 1), "1:1: Undecryptable: the kind or the name"},
		{withoutEnvelope, "5:1: Undecryptable: has an encrypted value, but no field `sops`"},
	} {
		found := told(t, folderOf(t, "-- app/a.yaml --\n"+it[0]), request{Tool: toolKustomize, Decryption: member})
		if !strings.HasPrefix(found, "app/a.yaml:"+it[1]) || strings.Contains(found, "hunter2") {
			t.Errorf("found %s\nexpected %s", found, it[1])
		}
	}
	contains(t, plainOf(&decryption{}, "a.yaml", good), "has no key")
}

// newPGPKey returns a key, and a function that exports its private part.
func newPGPKey() (*openpgp.Entity, func() *decryption) {
	key := sopstest.Must(openpgp.NewEntity("test", "", "test@example.com", &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA}))
	return key, func() *decryption {
		var out bytes.Buffer
		armored := sopstest.Must(armor.Encode(&out, openpgp.PrivateKeyType, nil))
		sopstest.Must(0, key.SerializePrivateWithoutSigning(armored, nil))
		armored.Close()
		return &decryption{Keys: []keyFile{{Name: "key.asc", Text: out.String()}}}
	}
}

func TestAPGPKeyDecryptsUnlessItNeedsAPassphrase(t *testing.T) {
	key, exported := newPGPKey()
	file := encryptedBinary("hunter2", func(dataKey []byte) string {
		var out bytes.Buffer
		armored := sopstest.Must(armor.Encode(&out, "PGP MESSAGE", nil))
		plain := sopstest.Must(openpgp.Encrypt(armored, []*openpgp.Entity{key}, nil, nil, nil))
		sopstest.Must(plain.Write(dataKey))
		plain.Close()
		armored.Close()
		return fmt.Sprintf(`"pgp": [{"fp": "AB", "enc": %q}]`, out.String())
	})
	check(t, plainOf(exported(), "a", file), "hunter2")
	sopstest.Must(0, key.EncryptPrivateKeys([]byte("phrase"), nil))
	check(t, plainOf(exported(), "a", file), "a:1: this member has no key for PGP AB; the key in key.asc needs a passphrase")
}

func TestKeyGroupsNeedAKeyOfEachGroup(t *testing.T) {
	file := encryptedBinary("hunter2", func(key []byte) string {
		// Points on the line y = key + x.
		share := func(x byte) (ys []byte) {
			for _, it := range key {
				ys = append(ys, it^x)
			}
			return append(ys, x)
		}
		return fmt.Sprintf(`"shamir_threshold": 2, "key_groups": [{%s}, {%s}]`, toMember(share(7)), sopstest.Age(otherKey, share(200)))
	})
	contains(t, plainOf(member, "a", file), "no key for "+otherKey.Recipient().String())
	check(t, plainOf(&decryption{Keys: []keyFile{member.Keys[0], {Text: otherKey.String()}}}, "a", file), "hunter2")
}

func TestAKustomizationDecryptsResourcesPatchesAndGenerators(t *testing.T) {
	binary := encryptedBinary("key", toMember)
	root := encryptedFolderOf(t, `
-- app/kustomization.yaml --
namePrefix: eu-
resources: [login.enc.yaml, rest.yaml]
patches: [{path: patch.enc.yaml}]
secretGenerator: [{name: made, envs: [a.env], files: [tls.key=key.json]}]
-- app/rest.yaml --
apiVersion: v1
kind: Pod
metadata: {name: reads}
spec: {volumes: [{secret: {secretName: made}}]}
---
{apiVersion: v1, kind: Pod, metadata: {name: patched}}
---
{apiVersion: v1, kind: Secret, metadata: {name: whole}, data: {a: `+base64.StdEncoding.EncodeToString([]byte(binary))+`}}
-- app/patch.enc.yaml --
apiVersion: v1
kind: Pod
metadata: {name: patched}
spec: {hostname: private}
-- app/login.enc.yaml --
`+login+"-- app/a.env --\n"+encryptedDotenv()+"-- app/key.json --\n"+binary)
	contains(t, marked(told(t, root, request{Tool: toolKustomize, Decryption: member})),
		`app/login.enc.yaml:1:1 {"apiVersion":"v1","kind":"Secret","metadata":{*"name":"eu-login"},"stringData":{"password":"hunter2"}}`,
		`"data":{"TOKEN":"YT1i","tls.key":"a2V5"},"kind":"Secret","metadata":{*"name":"eu-made-`,
		`"data":{"a":"a2V5"},"kind":"Secret","metadata":{*"name":"eu-whole"}`,
		`{*"name":"eu-patched"},"spec":{"hostname":"private"}`,
		`{"name":"eu-reads"}`)
	contains(t, told(t, root, request{Tool: toolKustomize}), `{"password":"encrypted"}`, "app/a.env:0:0: NotDecrypted")
	write(t, root+"/app/kustomization.yaml", []byte("configMapGenerator: [{name: a, envs: [a.env]}]"))
	contains(t, told(t, root, request{Tool: toolKustomize, Decryption: member}), "kustomization.yaml:1:39: Undecryptable: `a.env` is encrypted")
}

const bareChart = `
-- app/Chart.yaml --
{apiVersion: v2, name: shop, version: 1.0.0}
`

func withEncryptedValues(t *testing.T, template string, with *decryption) string {
	root := encryptedFolderOf(t, bareChart+"-- app/v.enc.yaml --\npassword: hunter2\n-- app/templates/a.yaml --\n"+template)
	return told(t, root, request{Tool: toolHelm, Decryption: with, Helm: helmOptions{ValuesFiles: []string{"v.enc.yaml"}}})
}

func TestEveryObjectThatDependsOnASecretIsMarkedAndSalted(t *testing.T) {
	const template = `{kind: A, metadata: {name: plain}}
---
{kind: List, items: [{kind: A, metadata: {name: hashed}, sum: {{ sha256sum .Values.password }} }]}`
	found := withEncryptedValues(t, template, member)
	contains(t, marked(found), `{"name":"plain"}`, `{*"name":"hashed"},"sum":"f52fbd32`)
	if found == withEncryptedValues(t, template, member) {
		t.Error("the object follows from the password alone")
	}
}

func TestOnlyReferencesThatDependOnASecretAreSecret(t *testing.T) {
	const files = bareChart + `-- app/v.enc.yaml --
password: hunter2-and-more
-- app/templates/a.yaml --
kind: Pod
metadata:
  name: web
  labels: {helm.sh/chart: shop-1.0.0}
  annotations: {checksum: "{{ sha256sum .Values.password }}"}
spec:
  containers:
    - {name: web, image: "acme/web:2"}
    - {name: private, image: "acme/private:{{ upper .Values.password }}"}
`
	const refusesPlaceholder = `-- app/values.schema.json --
{"properties": {"password": {"minLength": 12}}}
`
	for _, text := range []string{files, files + refusesPlaceholder} {
		asked := request{Path: "app", Tool: toolHelm, Decryption: member, Helm: helmOptions{ValuesFiles: []string{"v.enc.yaml"}}}
		answer := build(asked, onDisk(encryptedFolderOf(t, text)), func(string) {})
		if !slices.Equal(answer.SecretReferences, []string{"acme/private:HUNTER2-AND-MORE"}) {
			t.Error(answer.SecretReferences, answer.Problems)
		}
	}
}

func TestNoMessageQuotesADecryptedValue(t *testing.T) {
	for _, template := range []string{`{{ fail .Values.password }}`, `{{ fail (printf "a/%s:1" .Values.password) }}`, `a: *{{ .Values.password }}`} {
		if found := withEncryptedValues(t, template, member); strings.Contains(found, "hunter2") || !strings.Contains(found, "is hidden") {
			t.Error(found)
		}
	}
	contains(t, withEncryptedValues(t, `{{ fail "set a host" }}`, member), "TemplateFailed: set a host")
}

func TestWithoutKeysOnlyCertainMistakesAreErrors(t *testing.T) {
	contains(t, withEncryptedValues(t, `{{ mustFromJson .Values.password }}`, nil), "NotChecked")
	contains(t, withEncryptedValues(t, `{{ if }}`, nil), "TemplateFailed")
}

func TestABuiltObjectHoldsCiphertextOnlyOnRequest(t *testing.T) {
	const value = "ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]"
	asked := request{Tool: toolHelm, Decryption: member, Helm: helmOptions{Values: map[string]any{"a": value}}}
	built := func(annotation, body string) string {
		return told(t, folderOf(t, bareChart+"-- app/templates/a.yaml --\nmetadata: {name: a, annotations: {"+annotation+"}}\n"+body), asked)
	}
	for _, body := range []string{
		"kind: Secret\nstringData: {a.yaml: 'password: {{ .Values.a }}'}",
		"kind: Secret\ndata: {url: {{ print `db://` .Values.a | b64enc }} }",
		"kind: Pod\nenv: [{value: '{{ .Values.a }}'}]",
	} {
		contains(t, built("", body), "app/templates/a.yaml:", undecryptable)
		contains(t, built(keepEncrypted+": disabled", body), `"name":"a"`)
	}
	contains(t, built("", "kind: Pod\nargs: [grep, '"+cipherMark+"']"), `"name":"a"`)
}
