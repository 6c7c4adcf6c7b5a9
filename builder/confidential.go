package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// confidentialAnnotation tells regraft to show no value of an object. Its value salts regraft's digests of the object.
const confidentialAnnotation = "regraft.dev/confidential"

// markConfidential compares an answer with that of a pass without keys. Any difference depends on a secret, however a
// template encoded or hashed it. Such objects get a mark, and such messages are withheld.
func (p *pass) markConfidential(answer, public built) built {
	for i, it := range answer.Problems {
		if !slices.Contains(neverQuoteValues, it.Reason) && !slices.Contains(public.Problems, it) && !p.isInPlainFile(it) {
			answer.Problems[i] = p.withheld(it)
		}
	}
	known := map[string]bool{}
	names := generatedNames(public.Objects, answer.Objects)
	for _, it := range public.Objects {
		known[names.Replace(string(it.Object))] = true
	}
	first := p.decrypter.opened[p.decrypter.files()[0]]
	for i, it := range answer.Objects {
		if known[string(it.Object)] {
			continue
		}
		// The key of the object's own file keeps the salt stable while other files come and go.
		source, isOwn := p.decrypter.opened[it.Origin.File]
		if !isOwn {
			source = first
		}
		answer.Objects[i].annotate(confidentialAnnotation, fingerprint(source.dataKey, "salt", it.decoded().identity()))
	}
	return answer
}

// secretReferences returns the images and the chart labels that a pass without keys does not give. They are no part of the
// mark, because another annotation would change the digests of objects, and so run their hooks again.
func secretReferences(objects, public []object) []string {
	secret := referencesIn(objects)
	for reference := range referencesIn(public) {
		delete(secret, reference)
	}
	return slices.Sorted(maps.Keys(secret))
}

// referenceFields end the pointers of the texts from which regraft reads versions.
var referenceFields = []string{"/image", "/imageName", "/labels/helm.sh~1chart"}

func referencesIn(objects []object) map[string]bool {
	found := map[string]bool{}
	for _, it := range objects {
		rewriteTexts(it.decoded(), func(pointer, text string) string {
			if slices.ContainsFunc(referenceFields, func(field string) bool { return strings.HasSuffix(pointer, field) }) {
				found[text] = true
			}
			return text
		})
	}
	return found
}

// neverQuoteValues are the reasons whose messages hold no text of a library.
var neverQuoteValues = []string{
	undecryptable, invalidSeed, invalidReference, predictableSecret, schemaNotChecked, tooDeep, tooManyValues,
	ambiguousValue, upgradeNotRendered,
}

// isInPlainFile reports whether a warning names a variable at its place in a committed file. A chart may fail without keys,
// and then the pass with placeholders repeats no warning.
func (p *pass) isInPlainFile(warning problem) bool {
	name, _, _ := strings.Cut(strings.TrimPrefix(warning.Message, "`"), "`")
	file := p.files.known[ask{Path: warning.Place.File}]
	return warning.Reason == unsetVariable && file != nil && file.Text != nil && strings.Contains(*file.Text, name)
}

func (p *pass) withheld(it problem) problem {
	if it.Reason == unsetVariable {
		it.Message = "a variable has no value; its name is hidden, because it may be part of a decrypted value"
		it.Action = "set it in `postBuild`, or write each `$` of the encrypted value as `$$`"
		return it
	}
	// The place comes from the same text as the message.
	if found := p.files.known[ask{Path: it.Place.File}]; found == nil || !found.isFile() {
		it.Place = place{File: p.asked.Path}
	}
	it.Message = "the build fails with the decrypted values; the message is hidden, because it may quote them"
	it.Action = "decrypt a copy of the files, and run `regraft render` on it"
	return it
}

// generatedNames maps the names of generated Secrets between two passes. An object that only refers to one holds no secret.
func generatedNames(from, to []object) *strings.Replacer {
	names := map[place]string{}
	for _, it := range to {
		if isKustomization(it.Origin.File) {
			names[it.Origin] = it.decoded().name()
		}
	}
	var pairs []string
	for _, it := range from {
		if name, isGenerated := names[it.Origin]; isGenerated {
			pairs = append(pairs, strconv.Quote(it.decoded().name()), strconv.Quote(name))
		}
	}
	return strings.NewReplacer(pairs...)
}

// fingerprint identifies texts, and reveals nothing about them without the key.
func fingerprint(key []byte, texts ...string) string {
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "regraft %q", texts)
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// notDecrypted completes the answer of a build without keys. An error that a placeholder may have caused is a warning.
func (p *pass) notDecrypted(answer built) built {
	files := p.decrypter.files()
	hasValues := slices.ContainsFunc(files, func(it string) bool { return it != fromRoot(p.asked.Helm.SeedFile) })
	for i, it := range answer.Problems {
		isOfChart := it.Reason == "TemplateFailed" || it.Reason == "InvalidValues"
		isOfVariable := it.Reason == "InvalidVariable" && len(p.asked.Substitute.From) > 0
		if hasValues && (isOfChart || isOfVariable) && !it.isCertain {
			answer.Problems[i] = problem{
				Place: it.Place, Warning: true, Reason: "NotChecked",
				Message: "the build fails with placeholders for the encrypted values: " + it.Message,
				Action:  "ignore this if the real values fit; a member checks them",
			}
		}
	}
	for _, file := range files {
		answer.Problems = append(answer.Problems, problem{
			Place: place{File: file}, Warning: true, Reason: "NotDecrypted",
			Message: "is encrypted: placeholders stand for its values",
			Action:  "do not apply this output; only members decrypt",
		})
	}
	return answer
}
