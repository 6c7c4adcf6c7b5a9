package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/ProtonMail/go-crypto/openpgp"
	"golang.org/x/crypto/ssh"
)

// signatureCommand is the argument that makes this program answer one question about a Git signature, and end.
const signatureCommand = "signature"

// signatureRequestMax bounds a request, in bytes: a commit and all trusted keys.
const signatureRequestMax = 32 << 20

type signatureRequest struct {
	// Action is `sign`, `verify` or `read`; the last one only reads the trusted keys.
	Action     string
	Payload    []byte
	Signature  []byte
	Trusted    []trustedFile
	PrivateKey string
	Passphrase string
}

type trustedFile struct {
	Name    string
	Content []byte
}

// signatureAnswer has exactly one field. Done holds the signature that was made, or the signer's fingerprint.
type signatureAnswer struct {
	Done    string `json:"done,omitempty"`
	Refused string `json:"refused,omitempty"`
}

type trustedKeys struct {
	ssh []ssh.PublicKey
	pgp openpgp.EntityList
}

// serveSignature gives up its rights before it reads anything: whoever can push chooses the bytes of a signature.
func serveSignature(in io.Reader, out io.Writer) error {
	if _, err := confine(allowedMemory()); err != nil {
		return err
	}
	var asked signatureRequest
	if err := json.NewDecoder(io.LimitReader(in, signatureRequestMax)).Decode(&asked); err != nil {
		return err
	}
	done, err := asked.perform()
	if err != nil {
		return json.NewEncoder(out).Encode(signatureAnswer{Refused: err.Error()})
	}
	return json.NewEncoder(out).Encode(signatureAnswer{Done: done})
}

func (r signatureRequest) perform() (string, error) {
	if r.Action == "sign" {
		key := withoutEditorMarks([]byte(r.PrivateKey))
		if bytes.Contains(key, []byte(pgpArmor)) {
			return signPGP(key, []byte(r.Passphrase), r.Payload)
		}
		return signSSH(key, []byte(r.Passphrase), r.Payload)
	}
	var keys trustedKeys
	for _, file := range r.Trusted {
		if err := keys.add(file.Content); err != nil {
			return "", fmt.Errorf("%s: %w", file.Name, err)
		}
	}
	switch {
	case r.Action == "read":
		return "read", nil
	case bytes.HasPrefix(r.Signature, []byte("-----BEGIN "+sshArmor)):
		return verifySSH(keys.ssh, r.Payload, r.Signature)
	case bytes.HasPrefix(r.Signature, []byte(pgpArmor)):
		return verifyPGP(keys.pgp, r.Payload, r.Signature)
	}
	return "", errors.New("the signature is neither SSH nor PGP")
}

func (k *trustedKeys) add(content []byte) error {
	var found trustedKeys
	var err error
	text := withoutEditorMarks(content)
	switch {
	case bytes.Contains(text, []byte("PRIVATE KEY")):
		return errors.New("the file holds a private key instead of a public one")
	case bytes.Contains(text, []byte(pgpArmor)):
		found.pgp, err = armoredPublicKeys(text)
	case bytes.IndexByte(content, 0) >= 0:
		found.pgp, err = openpgp.ReadKeyRing(bytes.NewReader(content))
	default:
		found.ssh, err = sshPublicKeys(string(text))
	}
	if err == nil && len(found.ssh)+len(found.pgp) == 0 {
		return errors.New("the file holds no key")
	}
	k.ssh, k.pgp = append(k.ssh, found.ssh...), append(k.pgp, found.pgp...)
	return err
}

func withoutEditorMarks(text []byte) []byte {
	return bytes.ReplaceAll(bytes.TrimPrefix(text, []byte("\ufeff")), []byte("\r\n"), []byte("\n"))
}
