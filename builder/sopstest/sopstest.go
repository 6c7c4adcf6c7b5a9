// Package sopstest encrypts files for tests in the format of SOPS, so that no private key is committed.
package sopstest

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"hash"
	"io"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"
	yaml "go.yaml.in/yaml/v3"
)

// Modified is the `lastmodified` of all files.
const Modified = "2026-01-01T00:00:00Z"

// File encrypts the values of one file, in their order.
type File struct {
	Key []byte
	sum hash.Hash
}

// New returns a file with a new data key.
func New() *File {
	f := &File{Key: make([]byte, 32), sum: sha512.New()}
	Must(rand.Read(f.Key))
	return f
}

// Value encrypts a value at a path such as `data:password:`.
func (f *File) Value(path, kind, value string) string {
	if kind != "comment" {
		f.sum.Write([]byte(value))
	}
	nonce := make([]byte, 32)
	Must(rand.Read(nonce))
	gcm := Must(cipher.NewGCMWithNonceSize(Must(aes.NewCipher(f.Key)), len(nonce)))
	out, text := gcm.Seal(nil, nonce, []byte(value), []byte(path)), base64.StdEncoding.EncodeToString
	return fmt.Sprintf("ENC[AES256_GCM,data:%s,iv:%s,tag:%s,type:%s]", text(out[:len(value)]), text(nonce), text(out[len(value):]), kind)
}

// MAC ends the file.
func (f *File) MAC() string { return f.Value(Modified, "str", fmt.Sprintf("%X", f.sum.Sum(nil))) }

// Envelope ends the file, and returns its field `sops` as JSON.
func (f *File) Envelope(recipients string) string {
	return fmt.Sprintf(`{"lastmodified": %q, "mac": %q, %s}`, Modified, f.MAC(), recipients)
}

// Wrapped encrypts a data key, or a share of it.
func Wrapped(to *age.X25519Identity, key []byte) string {
	var out bytes.Buffer
	armored := armor.NewWriter(&out)
	plain := Must(age.Encrypt(armored, to.Recipient()))
	Must(plain.Write(key))
	Must(0, plain.Close())
	Must(0, armored.Close())
	return out.String()
}

// Age returns the field `age` of an envelope.
func Age(to *age.X25519Identity, key []byte) string {
	return fmt.Sprintf(`"age": [{"recipient": %q, "enc": %q}]`, to.Recipient(), Wrapped(to, key))
}

// YAML encrypts documents in block style, except for `apiVersion`, `kind` and `metadata`.
func YAML(to *age.X25519Identity, text string) string {
	f, decoder := New(), yaml.NewDecoder(strings.NewReader(text))
	var documents []string
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if err == io.EOF {
			envelope := "sops: " + f.Envelope(Age(to, f.Key)) + "\n"
			return strings.Join(documents, envelope+"---\n") + envelope
		}
		f.walk(Must(&document, err), "")
		documents = append(documents, string(Must(yaml.Marshal(&document))))
	}
}

func (f *File) walk(node *yaml.Node, path string) {
	for i, inner := range node.Content {
		if node.Kind != yaml.MappingNode {
			f.walk(inner, path)
		} else if i%2 == 1 {
			f.walk(inner, path+node.Content[i-1].Value+":")
		}
	}
	switch first, _, _ := strings.Cut(path, ":"); {
	case node.Kind != yaml.ScalarNode:
	case first == "apiVersion" || first == "kind" || first == "metadata":
		f.sum.Write([]byte(node.Value))
	default:
		node.Value, node.Tag, node.Style = f.Value(path, node.Tag[2:], node.Value), "!!str", 0
	}
}

// Must panics on an error.
func Must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
