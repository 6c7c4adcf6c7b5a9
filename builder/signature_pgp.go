package main

import (
	"bytes"
	"crypto"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	pgperrors "github.com/ProtonMail/go-crypto/openpgp/errors"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
)

const pgpArmor = "-----BEGIN PGP "

// pgpClockSkew is how far a signer's clock may run ahead. The library calls a signature from the future expired.
const pgpClockSkew = 5 * time.Minute

// strongHashes leaves SHA-1 out, because its collisions can be computed.
var strongHashes = []crypto.Hash{crypto.SHA224, crypto.SHA256, crypto.SHA384, crypto.SHA512, crypto.SHA3_256, crypto.SHA3_512}

// armoredPublicKeys reads all blocks of a file. The library stops after the first.
func armoredPublicKeys(text []byte) (openpgp.EntityList, error) {
	var all openpgp.EntityList
	for _, block := range strings.Split(string(text), pgpArmor)[1:] {
		keys, err := openpgp.ReadArmoredKeyRing(strings.NewReader(pgpArmor + block))
		if err != nil {
			return nil, err
		}
		all = append(all, keys...)
	}
	return all, nil
}

// verifyPGP judges expiry by the current time, because a signer can put any date into a signature.
func verifyPGP(trusted openpgp.EntityList, payload, armored []byte) (string, error) {
	packets, issuer, err := pgpSignature(armored)
	if err != nil {
		return "", errors.New("the PGP signature is malformed")
	}
	now := time.Now().Add(pgpClockSkew)
	config := &packet.Config{Time: func() time.Time { return now }}
	made, signer, err := openpgp.VerifyDetachedSignature(newestFirst(trusted), bytes.NewReader(payload), bytes.NewReader(packets), config)
	switch {
	case errors.Is(err, pgperrors.ErrUnknownIssuer):
		return "", fmt.Errorf("the PGP key %016X is not trusted", issuer)
	case err != nil:
		return "", fmt.Errorf("the signature of the PGP key %016X is invalid: %w", issuer, err)
	case !slices.Contains(strongHashes, made.Hash):
		return "", fmt.Errorf("the signature uses the weak hash %v", made.Hash)
	}
	// The library asks only the first copy of a key. A later export may carry its revocation, also without the subkey.
	for _, key := range slices.Concat(trusted.KeysById(*made.IssuerKeyId), trusted.KeysById(signer.PrimaryKey.KeyId)) {
		if key.Revoked(now) || key.Entity.Revoked(now) {
			return "", fmt.Errorf("the PGP key %016X is revoked", *made.IssuerKeyId)
		}
	}
	return fmt.Sprintf("%X", signer.PrimaryKey.Fingerprint), nil
}

// newestFirst lets the latest export of a key decide when the key expires.
func newestFirst(keys openpgp.EntityList) openpgp.EntityList {
	sorted := slices.Clone(keys)
	slices.SortStableFunc(sorted, func(one, other *openpgp.Entity) int { return lastChange(other).Compare(lastChange(one)) })
	return sorted
}

// lastChange is the time at which the owner last signed the key or one of its subkeys.
func lastChange(key *openpgp.Entity) (last time.Time) {
	primary, _ := key.PrimarySelfSignature()
	signatures := []*packet.Signature{primary}
	for _, subkey := range key.Subkeys {
		signatures = append(signatures, subkey.Sig)
	}
	for _, it := range signatures {
		if it != nil && it.CreationTime.After(last) {
			last = it.CreationTime
		}
	}
	return last
}

// pgpSignature removes the armor, and finds the id of the key that claims to have signed.
func pgpSignature(armored []byte) (packets []byte, issuer uint64, err error) {
	block, err := armor.Decode(bytes.NewReader(armored))
	if err != nil {
		return nil, 0, err
	}
	if packets, err = io.ReadAll(block.Body); err != nil {
		return nil, 0, err
	}
	first, err := packet.Read(bytes.NewReader(packets))
	if made, ok := first.(*packet.Signature); err == nil && ok && made.IssuerKeyId != nil {
		return packets, *made.IssuerKeyId, nil
	}
	return nil, 0, errors.New("no signature with an issuer")
}

func signPGP(key, passphrase, payload []byte) (string, error) {
	keys, err := openpgp.ReadArmoredKeyRing(bytes.NewReader(key))
	if err != nil || len(keys) != 1 || keys[0].PrivateKey == nil {
		return "", errors.New("the file must hold exactly one private key, as `gpg --export-secret-keys --armor ID` writes it")
	}
	if err := keys[0].DecryptPrivateKeys(passphrase); err != nil {
		return "", errors.New("the passphrase of the key is missing or wrong")
	}
	var signature strings.Builder
	err = openpgp.ArmoredDetachSign(&signature, keys[0], bytes.NewReader(payload), nil)
	return signature.String(), err
}
