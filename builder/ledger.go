package main

import (
	"crypto"
	"crypto/x509"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"text/template"
	"time"

	"golang.org/x/crypto/bcrypt"
)

// draw is one call of a random function in a template.
type draw struct {
	// id names the file, the place and the repetition. It is the same in all passes of a build.
	id, function string
	// text is the result, or the certificate in it; key is the private key of that certificate.
	text, key string
	// isSigner is true for an authority that signed a certificate.
	isSigner bool
	// isOfFurtherAlias is true if another alias of the same subchart has the same value.
	isOfFurtherAlias bool
}

func (d *draw) isHash() bool { return d.function == "bcrypt" || d.function == "htpasswd" }

func (d *draw) isCertificate() bool {
	return strings.HasPrefix(d.function, "gen") && d.function != "genPrivateKey"
}

// pin is the value that a cluster has for a draw.
type pin struct {
	text, key string
	// hashes may be those of the password that the template hashes.
	hashes []string
	// needsSuccessor is true for an authority that must sign and has no key.
	needsSuccessor bool
}

// ledger records the draws of one pass. It answers a pinned draw with the value of the cluster, so that the templates derive
// URLs, hashes, checksums and certificates from that value.
type ledger struct {
	random *random
	draws  []*draw
	byID   map[string]*draw
	pins   map[string]pin
	// salts give draws another value than the seed alone does.
	salts map[string]string
	// stored holds the draws that some field shows.
	stored map[string]bool
	now    time.Time
	// lookup finds a live object; nil finds none.
	lookup     func(kind, namespace, name string) record
	usesLookup bool
	// unusable are pinned authorities that must sign a certificate, although the cluster lacks their key.
	unusable []string
}

// attach connects the ledger to the functions of a chart.
func (l *ledger) attach(r *random, functions template.FuncMap) {
	r.ledger, l.random = l, r
	findNothing := functions["lookup"].(func(_, _, _, _ string) map[string]any)
	functions["lookup"] = func(apiVersion, kind, namespace, name string) map[string]any {
		l.usesLookup = true
		if l.lookup != nil {
			if found := l.lookup(kind, namespace, name); found != nil {
				return cloned(map[string]any(found)).(map[string]any)
			}
		}
		return findNothing(apiVersion, kind, namespace, name)
	}
}

// call runs a random function, unless its draw is pinned.
func (l *ledger) call(id, name string, function reflect.Value, arguments []reflect.Value) []reflect.Value {
	current := l.byID[id]
	if current == nil {
		current = &draw{id: id, function: name, isOfFurtherAlias: l.random.isInFurtherAlias()}
		if l.byID == nil {
			l.byID = map[string]*draw{}
		}
		l.byID[id], l.draws = current, append(l.draws, current)
	}
	var results []reflect.Value
	if value, isKept := l.kept(current, arguments); isKept {
		results = []reflect.Value{reflect.ValueOf(value), reflect.Zero(reflect.TypeFor[error]())}[:function.Type().NumOut()]
	} else {
		results = function.Call(arguments)
	}
	switch value := results[0].Interface().(type) {
	case string:
		current.text = value
	case certificate:
		current.text = value.Cert
		if !strings.HasSuffix(name, "WithKey") {
			current.key = value.Key
		}
	}
	return results
}

func (l *ledger) kept(current *draw, arguments []reflect.Value) (value any, isKept bool) {
	pinned, isPinned := l.pins[current.id]
	switch {
	case current.function == "genCA" && pinned.text == "" && pinned.key == "" && l.salts[current.id] != "":
		return l.random.addedAuthority(arguments[0].String())
	case current.isCertificate():
		return l.keptCertificate(l.certificateRequest(current.function, arguments), pinned)
	case current.isHash():
		password := []byte(arguments[len(arguments)-1].String())
		for _, hash := range pinned.hashes {
			if bcrypt.CompareHashAndPassword([]byte(hash), password) != nil {
				continue
			}
			if current.function == "htpasswd" {
				hash = arguments[0].String() + ":" + hash
			}
			return hash, true
		}
		return nil, false
	}
	return pinned.text, isPinned
}

// certificateRequest holds the arguments of `genCA`, `genSignedCert` and their relatives.
type certificateRequest struct {
	isAuthority bool
	name, key   string
	ips, dns    []any
	issuer      *certificate
	// issuerDraw is nil if the issuer comes from the chart's values.
	issuerDraw *draw
}

func (l *ledger) certificateRequest(function string, arguments []reflect.Value) certificateRequest {
	asked := certificateRequest{isAuthority: strings.HasPrefix(function, "genCA"), name: arguments[0].String()}
	if strings.HasSuffix(function, "WithKey") {
		asked.key = arguments[len(arguments)-1].String()
	}
	if !asked.isAuthority {
		asked.ips, asked.dns = arguments[1].Interface().([]any), arguments[2].Interface().([]any)
	}
	if strings.HasPrefix(function, "genSignedCert") {
		issuer := arguments[4].Interface().(certificate)
		asked.issuer = &issuer
		if i := slices.IndexFunc(l.draws, func(other *draw) bool { return other.text == issuer.Cert }); i >= 0 {
			asked.issuerDraw = l.draws[i]
			asked.issuerDraw.isSigner = true
		}
	}
	return asked
}

// keptCertificate returns the live certificate while it fits the request. Otherwise it issues a new one for the live key.
func (l *ledger) keptCertificate(asked certificateRequest, pinned pin) (certificate, bool) {
	live, unreadable := parseCertificate(pinned.text)
	isHidden := func(other *draw) bool { return other.text == asked.key && !l.stored[other.id] }
	if asked.isAuthority && unreadable == nil && !isKeyOf(live, asked.key) && slices.ContainsFunc(l.draws, isHidden) {
		// The chart generates a key that no field shows, so nothing depends on that key.
		asked.key = ""
	}
	key := asked.key
	if _, err := parseKey(pinned.key); key == "" && err == nil {
		key = pinned.key
	}
	if unreadable == nil && !pinned.needsSuccessor && l.fits(live, key, asked) {
		return certificate{Cert: pinned.text, Key: key}, true
	}
	if unreadable == nil && asked.isAuthority && key == "" {
		return l.successor(asked.name, live, pinned.text)
	}
	if asked.issuerDraw != nil && asked.issuer.Key == "" {
		l.unusable = append(l.unusable, asked.issuerDraw.id)
		return certificate{}, true
	}
	if key == "" || key == asked.key {
		return certificate{}, false
	}
	var issued certificate
	var err error
	if asked.isAuthority {
		issued, err = authority(asked.name, key)
	} else {
		issued, err = signed(asked.name, asked.ips, asked.dns, asked.issuer, key)
	}
	return issued, err == nil
}

// renewalShare renews a certificate in the last fifth of its life. Helm's certificates end; those from a seed do not.
const renewalShare = 5

func (l *ledger) fits(live *x509.Certificate, key string, asked certificateRequest) bool {
	renewAt := live.NotAfter.Add(-live.NotAfter.Sub(live.NotBefore) / renewalShare)
	if l.now.After(renewAt) || key != "" && !isKeyOf(live, key) {
		return false
	}
	if asked.isAuthority {
		return true
	}
	if live.Subject.CommonName != asked.name || !sameNames(live.DNSNames, asked.dns) || !sameNames(live.IPAddresses, asked.ips) {
		return false
	}
	// Nobody can trust an authority that no field shows.
	if asked.issuer == nil || asked.issuerDraw != nil && !l.stored[asked.issuerDraw.id] {
		return true
	}
	issuer, err := parseCertificate(asked.issuer.Cert)
	return err == nil && live.CheckSignatureFrom(issuer) == nil
}

func isKeyOf(live *x509.Certificate, key string) bool {
	signer, err := parseKey(key)
	public, canCompare := live.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return err == nil && canCompare && public.Equal(signer.Public())
}

func sameNames[T any](live []T, asked []any) bool {
	return slices.Equal(sortedNames(live), sortedNames(asked))
}

func sortedNames[T any](names []T) []string {
	texts := make([]string, len(names))
	for i, name := range names {
		texts[i] = fmt.Sprint(name)
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}
