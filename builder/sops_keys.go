package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"
	ageArmor "filippo.io/age/armor"
	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
)

// dataKeyBytes is the size of an AES-256 key. A share of it has one more byte.
const dataKeyBytes = 32

// keyFile holds private keys of a member: age identities, or an armored PGP key.
type keyFile struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// recipients each have a copy of the data key, or of one share of it.
type recipients struct {
	Age []struct{ Recipient, Enc string } `yaml:"age"`
	PGP []struct{ Fp, Enc string }        `yaml:"pgp"`
}

type keyring struct {
	age []age.Identity
	pgp openpgp.EntityList
	// unusable says why a file gave no key. Errors of the parsers may quote a key, so it never holds those.
	unusable []string
}

func newKeyring(files []keyFile) *keyring {
	k := &keyring{}
	for _, file := range files {
		if identities, err := age.ParseIdentities(strings.NewReader(file.Text)); err == nil {
			k.age = append(k.age, identities...)
			continue
		}
		entities, err := openpgp.ReadArmoredKeyRing(strings.NewReader(file.Text))
		if err != nil {
			k.unusable = append(k.unusable, fmt.Sprintf("; the key in %s is damaged", file.Name))
		}
		if slices.ContainsFunc(entities.DecryptionKeys(), func(it openpgp.Key) bool { return it.PrivateKey.Encrypted }) {
			k.unusable = append(k.unusable, fmt.Sprintf("; the key in %s needs a passphrase", file.Name))
		}
		k.pgp = append(k.pgp, entities...)
	}
	return k
}

// dataKey returns the key that encrypts the values.
func (k *keyring) dataKey(of *sealed) ([]byte, *problem) {
	groups := of.envelope.Groups
	if len(groups) == 0 {
		groups = []recipients{of.envelope.Recipients}
	}
	var shares [][]byte
	var missing []string
	for _, group := range groups {
		switch found := k.open(group); {
		case len(groups) == 1 && len(found) == dataKeyBytes:
			return found, nil
		case len(found) == dataKeyBytes+1:
			shares = append(shares, found)
		default:
			missing = append(missing, group.names()...)
		}
	}
	if len(shares) >= max(of.envelope.Threshold, 2) {
		return combine(shares), nil
	}
	message := "this member has no key for " + strings.Join(missing, " or ")
	if len(missing) == 0 {
		message = "needs a KMS or Vault to decrypt, and regraft supports only age and PGP"
	}
	wrong := damaged(of.line(), oneLine(message+strings.Join(k.unusable, "")))
	wrong.Action = "add the key to `decryption` in regraft.yaml, or this repository to the key's `repositories`, and restart the member, or add the member as a recipient with `sops updatekeys`"
	return nil, wrong
}

func (r recipients) names() []string {
	var names []string
	for _, it := range r.Age {
		names = append(names, it.Recipient)
	}
	for _, it := range r.PGP {
		names = append(names, "PGP "+it.Fp)
	}
	return names
}

// open returns nil if no key fits.
func (k *keyring) open(group recipients) []byte {
	var opened []io.Reader
	for _, it := range group.Age {
		if plain, err := age.Decrypt(ageArmor.NewReader(strings.NewReader(it.Enc)), k.age...); err == nil {
			opened = append(opened, plain)
		}
	}
	for _, it := range group.PGP {
		if block, err := armor.Decode(strings.NewReader(it.Enc)); err == nil {
			if message, err := openpgp.ReadMessage(block.Body, k.pgp, nil, nil); err == nil {
				opened = append(opened, message.UnverifiedBody)
			}
		}
	}
	for _, plain := range opened {
		if key, err := io.ReadAll(io.LimitReader(plain, 2*dataKeyBytes)); err == nil {
			return key
		}
	}
	return nil
}

// combine recovers a key from Shamir shares by Lagrange interpolation at 0. The last byte of a share is its x.
func combine(shares [][]byte) []byte {
	key := make([]byte, dataKeyBytes)
	for i, share := range shares {
		weight := byte(1)
		for j, other := range shares {
			if i == j {
				continue
			}
			weight = times(weight, other[dataKeyBytes])
			// The 254th power is the inverse.
			for range 254 {
				weight = times(weight, other[dataKeyBytes]^share[dataKeyBytes])
			}
		}
		for at := range key {
			key[at] ^= times(weight, share[at])
		}
	}
	return key
}

// times multiplies in the field GF(2^8) of AES, in constant time.
func times(a, b byte) (product byte) {
	for range 8 {
		product ^= a & -(b & 1)
		a, b = a<<1^0x1b&-(a>>7), b>>1
	}
	return product
}
