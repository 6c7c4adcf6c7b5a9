package main

// The envelope is that of PROTOCOL.sshsig in OpenSSH. The library does all cryptography.

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
)

const (
	sshArmor   = "SSH SIGNATURE"
	sshMagic   = "SSHSIG"
	sshVersion = 1
	// sshNamespace keeps a signature of a file or a mail from counting for Git.
	sshNamespace = "git"
)

var sshHashes = map[string]crypto.Hash{"sha256": crypto.SHA256, "sha512": crypto.SHA512}

// weakSSHFormats sign with SHA-1.
var weakSSHFormats = []string{"ssh-rsa", "ssh-dss"}

type sshEnvelope struct {
	Version   uint32
	PublicKey []byte
	Namespace string
	Reserved  string
	Hash      string
	Signature []byte
}

// sshSigned gives the bytes that the key signs.
func sshSigned(hash string, payload []byte) []byte {
	digest := sshHashes[hash].New()
	digest.Write(payload)
	fields := struct{ Namespace, Reserved, Hash, Digest string }{sshNamespace, "", hash, string(digest.Sum(nil))}
	return append([]byte(sshMagic), ssh.Marshal(fields)...)
}

// sshPublicKeys reads lines of `.pub` files and of Git's allowed signers.
func sshPublicKeys(text string) ([]ssh.PublicKey, error) {
	var keys []ssh.PublicKey
	for index, row := range strings.Split(text, "\n") {
		words := strings.Fields(row)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		key, err := sshPublicKey(words)
		if err != nil {
			return nil, fmt.Errorf("line %d %w", index+1, err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func sshPublicKey(words []string) (ssh.PublicKey, error) {
	for index, word := range words {
		blob, _ := base64.StdEncoding.DecodeString(word)
		key, err := ssh.ParsePublicKey(blob)
		if err != nil || index == 0 || words[index-1] != key.Type() {
			continue
		}
		// Ignoring a restriction would trust the key more than its line does.
		_, restricted := key.(*ssh.Certificate)
		for place, before := range words[:index-1] {
			principal := place == 0 && !strings.Contains(before, "=") && !strings.Contains(before, "cert-authority")
			restricted = restricted || !principal && before != `namespaces="git"`
		}
		if restricted {
			return nil, errors.New(`has a certificate or an option; regraft supports only namespaces="git"`)
		}
		return key, nil
	}
	return nil, errors.New("is not an SSH public key")
}

func verifySSH(trusted []ssh.PublicKey, payload, armored []byte) (string, error) {
	malformed := errors.New("the SSH signature is malformed")
	block, _ := pem.Decode(armored)
	if block == nil {
		return "", malformed
	}
	var envelope sshEnvelope
	var signature ssh.Signature
	body, found := bytes.CutPrefix(block.Bytes, []byte(sshMagic))
	if !found || ssh.Unmarshal(body, &envelope) != nil || ssh.Unmarshal(envelope.Signature, &signature) != nil {
		return "", malformed
	}
	key, err := ssh.ParsePublicKey(envelope.PublicKey)
	if _, known := sshHashes[envelope.Hash]; err != nil || !known || envelope.Version != sshVersion {
		return "", malformed
	}
	fingerprint := ssh.FingerprintSHA256(key)
	switch {
	case !slices.ContainsFunc(trusted, func(it ssh.PublicKey) bool { return bytes.Equal(it.Marshal(), key.Marshal()) }):
		return "", fmt.Errorf("the SSH key %s is not trusted", fingerprint)
	case envelope.Namespace != sshNamespace:
		return "", errors.New("the SSH signature was not made for Git")
	case slices.Contains(weakSSHFormats, signature.Format):
		return "", errors.New("the signature uses the weak hash SHA-1")
	case key.Verify(sshSigned(envelope.Hash, payload), &signature) != nil:
		return "", fmt.Errorf("the signature of the SSH key %s is invalid", fingerprint)
	}
	return fingerprint, nil
}

func signSSH(key, passphrase, payload []byte) (string, error) {
	parsed, err := ssh.ParsePrivateKey(key)
	if locked := new(ssh.PassphraseMissingError); errors.As(err, &locked) {
		parsed, err = ssh.ParsePrivateKeyWithPassphrase(key, passphrase)
		if len(passphrase) == 0 || errors.Is(err, x509.IncorrectPasswordError) {
			return "", errors.New("the passphrase of the key is missing or wrong")
		}
	}
	signer, ok := parsed.(ssh.AlgorithmSigner)
	if err != nil || !ok {
		return "", errors.New("the file holds neither a private SSH key (Ed25519, ECDSA, RSA) nor an armored private PGP key")
	}
	algorithm := signer.PublicKey().Type()
	if algorithm == ssh.KeyAlgoRSA {
		algorithm = ssh.KeyAlgoRSASHA512
	}
	envelope := sshEnvelope{Version: sshVersion, PublicKey: signer.PublicKey().Marshal(), Namespace: sshNamespace, Hash: "sha512"}
	signature, err := signer.SignWithAlgorithm(rand.Reader, sshSigned(envelope.Hash, payload), algorithm)
	if err != nil {
		return "", err
	}
	envelope.Signature = ssh.Marshal(signature)
	block := pem.Block{Type: sshArmor, Bytes: append([]byte(sshMagic), ssh.Marshal(envelope)...)}
	return string(pem.EncodeToMemory(&block)), nil
}
