package main

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// decryption is present in the requests of members. Without it, placeholders stand for encrypted values.
type decryption struct {
	Keys []keyFile `json:"keys,omitempty"`
}

// decrypter opens the encrypted files of one pass of a build.
type decrypter struct {
	// keys is nil in a pass with placeholders.
	keys   func() *keyring
	opened map[string]openedFile
}

type openedFile struct {
	dataKey []byte
	values  []string
}

func newDecrypter(with *decryption) *decrypter {
	d := &decrypter{opened: map[string]openedFile{}}
	if with != nil {
		d.keys = sync.OnceValue(func() *keyring { return newKeyring(with.Keys) })
	}
	return d
}

func (d *decrypter) files() []string { return slices.Sorted(maps.Keys(d.opened)) }

// open returns the plaintext of a file. A file that SOPS did not encrypt stays as it is. `name` tells its format.
func (d *decrypter) open(file, name string, content []byte) (plain []byte, wrong *problem) {
	encrypted := plainText(file, content)
	if !bytes.Contains(encrypted, []byte(cipherMark)) {
		return content, nil
	}
	defer func() {
		if wrong != nil {
			wrong.Place.File = file
		}
	}()
	encrypted = escapeJSON(bytes.ReplaceAll(encrypted, []byte("\r\n"), []byte("\n")))
	format := formatOf(name, encrypted)
	if wrong := new(limits).checkFile(file, encrypted); wrong != nil && !dotenvMark.Match(encrypted) && !iniMark.Match(encrypted) {
		return nil, wrong
	}
	documents, err := format.read(encrypted)
	if err != nil {
		invalid := invalidYAML(file, err)
		return nil, damaged(invalid.Place.Line, invalid.Message)
	}
	parts, wrong := sealedParts(documents)
	if len(parts) == 0 {
		return content, wrong
	}
	var opened openedFile
	for _, part := range parts {
		if d.keys != nil {
			if opened.dataKey, wrong = d.keys().dataKey(part); wrong != nil {
				return nil, wrong
			}
		}
		values, wrong := part.unseal(opened.dataKey)
		if wrong != nil {
			return nil, wrong
		}
		opened.values = append(opened.values, values...)
	}
	d.opened[file] = opened
	if plain, err = format.write(documents); err != nil {
		return nil, damaged(parts[0].line(), "the decrypted values do not fit the format of the file")
	}
	return plain, nil
}

// keepEncrypted is Flux's annotation, with the value `disabled`, for objects that something in the cluster decrypts.
const keepEncrypted = "kustomize.toolkit.fluxcd.io/decrypt"

// openManifest opens a file of objects. Statuses name objects, so kinds and names must be plain.
func (d *decrypter) openManifest(file string, content []byte) ([]byte, *problem) {
	if encrypted := plainText(file, content); bytes.Contains(encrypted, []byte(cipherMark)) {
		// `open` reports invalid YAML.
		documents, _ := readYAML(escapeJSON(encrypted))
		for _, document := range documents {
			root := document.Content[0]
			metadata := get(root, "metadata")
			wrong := &problem{Place: place{File: file, Line: root.Line, Column: root.Column}, Reason: undecryptable}
			if strings.Contains(text(get(root, "kind"))+text(get(metadata, "name"))+text(get(metadata, "namespace")), cipherMark) {
				wrong.Message = "the kind or the name of the object is encrypted"
				wrong.Action = "encrypt only its values: `sops encrypt --encrypted-regex '^(data|stringData)$'`"
				return nil, wrong
			}
			if get(root, "sops") != nil && strings.EqualFold(text(get(get(metadata, "annotations"), keepEncrypted)), "disabled") {
				wrong.Message = fmt.Sprintf("`%s` forbids decryption, and regraft applies no encrypted object", keepEncrypted)
				wrong.Action = "remove the annotation, or let another tool apply the object"
				return nil, wrong
			}
		}
	}
	return d.open(file, file, content)
}

// openEmbedded decrypts whole files in the `data` of Secrets, as Flux does.
func (d *decrypter) openEmbedded(objects []object) []problem {
	for i, it := range objects {
		if !bytes.Contains(it.Object, []byte(`"kind":"Secret"`)) {
			continue
		}
		secret := it.decoded()
		if secret.text("kind") != "Secret" || secret.staysEncrypted() {
			continue
		}
		data := secret.at("data")
		for _, key := range slices.Sorted(maps.Keys(data)) {
			// The cluster refuses invalid base64.
			content, _ := base64.StdEncoding.DecodeString(data.text(key))
			plain, wrong := d.open(it.Origin.File, key, content)
			if wrong != nil {
				wrong.Place, wrong.Message = it.Origin, fmt.Sprintf("`data.%s`: %s", oneLine(key), wrong.Message)
				return []problem{*wrong}
			}
			if !bytes.Equal(plain, content) {
				data[key] = base64.StdEncoding.EncodeToString(plain)
				objects[i].Object = secret.encoded()
			}
		}
	}
	return nil
}

func (r record) staysEncrypted() bool {
	return strings.EqualFold(r.at("metadata").at("annotations").text(keepEncrypted), "disabled")
}

// wholeCiphertext finds an encrypted value anywhere in a text. A script that only names the format does not match.
var wholeCiphertext = regexp.MustCompile(`ENC\[AES256_GCM,data:[\w+/=]*,iv:[\w+/=]+,tag:[\w+/=]+,type:\w+\]`)

// leftEncrypted refuses the objects that still hold ciphertext after a build. A workload would take it for its password.
func leftEncrypted(objects []object) []problem {
	var suspects []object
	for _, it := range objects {
		has := func(mark string) bool { return bytes.Contains(it.Object, []byte(mark)) }
		if has(cipherMark) || has(`"Secret"`) || has(`"binaryData"`) {
			suspects = append(suspects, it)
		}
	}
	var problems []problem
	for _, it := range withoutLists(suspects) {
		found, isEncrypted := it.decoded(), wholeCiphertext.Match(it.Object)
		for _, data := range []record{found.at("data"), found.at("binaryData")} {
			for key := range data {
				// Text that is not base64 was searched above.
				content, _ := base64.StdEncoding.DecodeString(data.text(key))
				isEncrypted = isEncrypted || wholeCiphertext.Match(content)
			}
		}
		if isEncrypted && !found.staysEncrypted() {
			problems = append(problems, problem{
				Place: it.Origin, Reason: undecryptable, Message: "the built object still holds a value that SOPS encrypted",
				Action: fmt.Sprintf("move it to an encrypted manifest or values file; if the workload decrypts it, add the annotation `%s: disabled`", keepEncrypted),
			})
		}
	}
	return problems
}
