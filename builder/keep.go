package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A database keeps its password, whoever generated it and wherever the chart draws it now. So regraft builds a chart once more
// before it writes to a cluster, with the live objects:
//
//  1. The fields of the first build show where each draw ends up. The text at that place in the live field pins the draw.
//  2. The templates run again with the pins, and derive everything else from them.
//  3. A further pass varies the draws that no field shows as they are, such as `randAlphaNum 32 | sha256sum`. The words that
//     change with them get their live text.
//
// Guarantees: only strings that depend on the seed change, so a live value cannot add an object or a field. A new value never
// repeats a kept one.

// existing is what one cluster has of a chart.
type existing struct {
	Objects []record `json:"objects"`
	// NowS tells which live certificates are about to end, in seconds since 1970.
	NowS int64 `json:"nowS"`
}

const (
	generatedValueDiffers = "GeneratedValueDiffers"
	// keptMark begins the fingerprint of a field whose value is not that of the seed.
	keptMark = "kept:"
	// installationAnnotation is on every object that regraft applied.
	installationAnnotation = "regraft.dev/installation"
)

// field is a string of a built object that depends on the seed.
type field struct {
	object  int
	pointer string
	// seeded is its text in the first build, and live its text in the cluster, if any.
	seeded, live string
	// built is its text in the answer. It differs from the seeded text only in a further alias of a subchart.
	built string
	// mayHoldPassword is true if the live text may have been generated.
	mayHoldPassword bool
	isSecret        bool
	// shown are the draws in the seeded text.
	shown []occurrence
	// isRecognised is true once the counterpart of a generated value was found in the live text.
	isRecognised bool
}

type occurrence struct {
	draw     *draw
	at       span
	encoding encoding
}

// isState is false for checksums and restart markers: they follow other fields.
func (f *field) isState() bool {
	return !strings.Contains(f.pointer, "/metadata/") || f.isSecret
}

func (f *field) isWhole() bool {
	return len(f.shown) == 1 && f.shown[0].at == span{0, len(f.seeded)}
}

// keeper keeps the generated values of one cluster.
type keeper struct {
	first   *pass
	newPass func() *pass
	objects []object
	decoded []record
	live    []record
	fields  []*field
	// ledger holds the pins and salts for further passes.
	ledger ledger
	// names are the names of all objects. A draw in a name is never pinned: the engine knows objects by their names.
	names string
}

// keepExisting returns the objects of `answer` with the generated values that the cluster has.
func (p *pass) keepExisting(answer, reseeded built, newPass func() *pass) built {
	k := &keeper{first: p, newPass: newPass, objects: answer.Objects, live: p.asked.Existing.Objects}
	k.ledger = ledger{
		pins: map[string]pin{}, salts: map[string]string{}, stored: map[string]bool{}, now: time.Unix(p.asked.Existing.NowS, 0),
	}
	for _, built := range k.objects {
		k.decoded = append(k.decoded, built.decoded())
		k.names += k.decoded[len(k.decoded)-1].name() + "\n"
	}
	k.findFields(k.paired(reseeded))
	k.separateAliases()
	k.findMovedValues()
	k.pinDraws()
	pinned := k.render(nil)
	if hasError(pinned.Problems) {
		return built{Problems: []problem{{
			Place: pinned.Problems[0].Place, Reason: generatedValueDiffers,
			Message: "the chart fails with the generated values that the cluster has",
			Action:  "quote them in the template, set them in the chart's values, or delete their objects to get new ones",
		}}}
	}
	texts := k.pinnedTexts(k.paired(pinned))
	k.keepTransformed(texts)
	if lost := k.lostValues(texts); len(lost) > 0 {
		return built{Problems: lost}
	}
	answer.Objects, answer.Problems = k.write(texts), append(answer.Problems, k.addedAuthorities(texts)...)
	return answer
}

// paired returns the strings that another pass gave each object. An object with a random name goes by its position.
func (k *keeper) paired(other built) []map[string]string {
	byIdentity, all := map[string]record{}, make([]record, len(other.Objects))
	for i, built := range other.Objects {
		all[i] = built.decoded()
		byIdentity[all[i].identityAsHook()] = all[i]
	}
	texts := make([]map[string]string, len(k.objects))
	for i, own := range k.decoded {
		found := byIdentity[own.identityAsHook()]
		if found == nil && len(all) == len(k.objects) && all[i].text("kind") == own.text("kind") {
			found = all[i]
		}
		texts[i] = allTextsOf(found)
	}
	return texts
}

func (k *keeper) liveObject(kind, namespace, name string) record {
	namespace = cmp.Or(namespace, k.first.asked.Helm.Namespace, defaultNamespace)
	for _, live := range k.live {
		if live.text("kind") == kind && live.name() == name && cmp.Or(live.at("metadata").text("namespace"), namespace) == namespace {
			return live
		}
	}
	return nil
}

func (k *keeper) liveOf(own record) record {
	return k.liveObject(own.text("kind"), own.at("metadata").text("namespace"), own.name())
}

func marksOf(fields record) map[string]string {
	marks := map[string]string{}
	// Without a readable annotation there are no marks.
	_ = json.Unmarshal([]byte(fields.at("metadata").at("annotations").text(generatedAnnotation)), &marks)
	return marks
}

func (k *keeper) findFields(reseeded []map[string]string) {
	for i, own := range k.decoded {
		texts, live := allTextsOf(own), k.liveOf(own)
		liveTexts, marks, liveMarks := allTextsOf(live), marksOf(own), marksOf(live)
		isOurs := live.at("metadata").at("annotations").text(installationAnnotation) != ""
		for _, pointer := range slices.Sorted(maps.Keys(texts)) {
			if other, isPaired := reseeded[i][pointer]; !isPaired || other == texts[pointer] {
				continue
			}
			found := &field{
				object: i, pointer: pointer, seeded: texts[pointer], built: texts[pointer], live: liveTexts[pointer],
				isSecret: own.text("kind") == "Secret" && strings.HasPrefix(pointer, "/data/"), mayHoldPassword: !isOurs || liveMarks[pointer] != "",
			}
			isMissing := func(part string) bool {
				return !strings.Contains(found.live, part) && !strings.Contains(found.live, toBase64(part))
			}
			if marks[pointer] != "" && marks[pointer] == liveMarks[pointer] && slices.ContainsFunc(k.first.generatedIn(found.seeded), isMissing) {
				// regraft wrote the value of the seed here, and somebody has edited it: that is drift.
				found.live = found.seeded
			}
			k.fields = append(k.fields, found)
		}
	}
}

// separateAliases gives each alias of a subchart draws of its own. The seed gives all the same values, but a cluster may not.
func (k *keeper) separateAliases() {
	for _, drawn := range k.first.ledger.draws {
		if drawn.isOfFurtherAlias && !k.isInName(drawn.text) {
			k.ledger.salts[drawn.id] = drawn.id
		}
	}
	if len(k.ledger.salts) == 0 {
		return
	}
	k.first = k.newPass()
	k.first.ledger.salts = maps.Clone(k.ledger.salts)
	separate := k.paired(k.first.run())
	for _, f := range k.fields {
		f.seeded = cmp.Or(separate[f.object][f.pointer], f.seeded)
	}
}

// minNameBytes keeps very short draws from matching a name by chance.
const minNameBytes = 4

func (k *keeper) isInName(text string) bool {
	return len(text) >= minNameBytes && strings.Contains(k.names, strings.ToLower(text))
}

// pinDraws finds the live value of each draw. A key of a Secret that holds just this value is the best evidence.
func (k *keeper) pinDraws() {
	var state []*field
	for _, f := range k.fields {
		if f.isState() {
			k.findOccurrences(f)
			state = append(state, f)
		}
	}
	rank := func(f *field) int {
		return slices.Index([]bool{f.isSecret && f.isWhole(), f.isSecret, true}, true)
	}
	slices.SortStableFunc(state, func(a, b *field) int { return cmp.Compare(rank(a), rank(b)) })
	storesKey := map[string]bool{}
	for _, f := range state {
		k.pinTexts(f)
		k.pinBlocks(f, storesKey)
	}
	k.findAuthorityKeys()
	kept := map[string]bool{}
	for id, pinned := range k.ledger.pins {
		if storesKey[id] && pinned.key == "" {
			// A certificate without its key is of no use.
			delete(k.ledger.pins, id)
		}
		kept[pinned.text], kept[pinned.key] = true, true
	}
	delete(kept, "")
	salt := fingerprint(nil, slices.Sorted(maps.Keys(kept))...)
	for _, drawn := range k.first.ledger.draws {
		_, isPinned := k.ledger.pins[drawn.id]
		isTaken := kept[drawn.key] || slices.ContainsFunc(encodings, func(e encoding) bool { return kept[e.decode(e.encode(drawn.text))] })
		if !isPinned && isTaken {
			// A new call took the place of an old one, and the seed gives it the old value.
			k.ledger.salts[drawn.id] = salt
		}
	}
}

func (k *keeper) findOccurrences(f *field) {
	for _, drawn := range k.first.ledger.draws {
		if drawn.isHash() || strings.HasPrefix(drawn.function, "gen") || drawn.function == "encryptAES" || k.isInName(drawn.text) {
			continue
		}
		for _, encoding := range encodings {
			written := encoding.encode(drawn.text)
			if written == "" || len(written) < minGeneratedBytes && written != f.seeded {
				continue
			}
			for offset := 0; strings.Contains(f.seeded[offset:], written); {
				start := offset + strings.Index(f.seeded[offset:], written)
				at := span{start, start + len(written)}
				if !slices.ContainsFunc(f.shown, func(other occurrence) bool { return other.at.overlaps(at) }) {
					f.shown = append(f.shown, occurrence{drawn, at, encoding})
				}
				offset, k.ledger.stored[drawn.id] = at.end, true
			}
		}
	}
	slices.SortFunc(f.shown, func(a, b occurrence) int { return cmp.Compare(a.at.start, b.at.start) })
}

// maxHashes bounds the hashes that one draw tries: each takes some 60 ms.
const maxHashes = 16

func (k *keeper) pinTexts(f *field) {
	if f.live == "" {
		return
	}
	spans := make([]span, len(f.shown))
	for i, shown := range f.shown {
		spans[i] = shown.at
	}
	for i, found := range counterparts(f.seeded, spans, f.live) {
		shown := f.shown[i]
		if value := shown.encoding.decode(found); value != "" {
			f.isRecognised = true
			if _, isPinned := k.ledger.pins[shown.draw.id]; !isPinned {
				k.ledger.pins[shown.draw.id] = pin{text: value}
			}
		}
	}
	for _, drawn := range k.first.ledger.draws {
		if drawn.isHash() && (strings.Contains(f.seeded, drawn.text) || strings.Contains(fromBase64(f.seeded), drawn.text)) {
			hashes := bcryptHash.FindAllString(f.live+" "+fromBase64(f.live), maxHashes)
			k.ledger.pins[drawn.id], f.isRecognised = pin{hashes: hashes}, true
		}
	}
}

// pinBlocks pairs the certificates and keys of a field with the live ones, in their order.
func (k *keeper) pinBlocks(f *field, storesKey map[string]bool) {
	for _, isKey := range []bool{false, true} {
		live := joinSuccessors(pemBlocks(f.live, isKey))
		for i, block := range pemBlocks(f.seeded, isKey) {
			for _, drawn := range k.first.ledger.draws {
				if block != drawn.text && block != drawn.key {
					continue
				}
				k.ledger.stored[drawn.id] = true
				storesKey[drawn.id] = storesKey[drawn.id] || block == drawn.key
				if i >= len(live) {
					continue
				}
				pinned := k.ledger.pins[drawn.id]
				if block == drawn.key {
					pinned.key = cmp.Or(pinned.key, live[i])
				} else {
					pinned.text = cmp.Or(pinned.text, live[i])
				}
				k.ledger.pins[drawn.id], f.isRecognised = pinned, true
			}
		}
	}
}

// render runs the templates with the pins. An authority that cannot sign gets a successor in the next round.
func (k *keeper) render(salts map[string]string) built {
	for {
		again := k.newPass()
		again.ledger = k.ledger
		again.ledger.salts = maps.Clone(k.ledger.salts)
		maps.Copy(again.ledger.salts, salts)
		answer, isFinal := again.run(), true
		for _, id := range again.ledger.unusable {
			pinned := k.ledger.pins[id]
			isFinal = isFinal && pinned.needsSuccessor
			pinned.needsSuccessor = true
			k.ledger.pins[id] = pinned
		}
		if isFinal {
			return answer
		}
	}
}

// pinnedTexts returns the text of each field with the pins.
func (k *keeper) pinnedTexts(rendered []map[string]string) map[*field]string {
	texts := map[*field]string{}
	for _, f := range k.fields {
		text, isIntact := rendered[f.object][f.pointer]
		pasted := f.seeded
		for _, shown := range slices.Backward(f.shown) {
			if pinned, isPinned := k.ledger.pins[shown.draw.id]; isPinned {
				value := shown.encoding.encode(pinned.text)
				pasted = pasted[:shown.at.start] + value + pasted[shown.at.end:]
				isIntact = isIntact && strings.Contains(text, value)
			}
		}
		switch {
		case f.isSecret && f.isWhole() && f.live != "":
			// Even if the chart now uses one draw for two keys.
			text = f.live
		case !isIntact:
			// The template does not quote the value, and YAML took it for a number or a comment.
			text = pasted
		}
		texts[f] = text
	}
	return texts
}

// keepTransformed keeps the values that a template hashes, cuts or encodes before any field shows them.
func (k *keeper) keepTransformed(texts map[*field]string) {
	var live []string
	for _, f := range k.fields {
		if f.isState() {
			live = append(live, f.live)
		}
	}
	salt, salts := fingerprint(nil, live...), map[string]string{}
	for _, drawn := range k.first.ledger.draws {
		isDerived := drawn.isHash() || drawn.isSigner || drawn.function == "encryptAES"
		if !k.ledger.stored[drawn.id] && !isDerived && !k.isInName(drawn.text) {
			salts[drawn.id] = salt
		}
	}
	if len(salts) == 0 {
		return
	}
	varied := k.pinnedTexts(k.paired(k.render(salts)))
	spans, others, kept := map[*field][]span{}, map[string]string{}, map[string]string{}
	for _, f := range k.fields {
		if !f.isState() || texts[f] == varied[f] {
			continue
		}
		own, other := differingSpans(texts[f], varied[f])
		spans[f] = own
		for i, found := range counterparts(texts[f], own, f.live) {
			word := own[i].of(texts[f])
			others[word] = other[i].of(varied[f])
			if found != "" && !k.isInName(word) {
				kept[word], f.isRecognised = cmp.Or(kept[word], found), true
			}
		}
	}
	taken := slices.Collect(maps.Values(kept))
	for f, own := range spans {
		for _, at := range slices.Backward(own) {
			word := at.of(texts[f])
			if kept[word] == "" && slices.Contains(taken, word) {
				word = others[word]
			} else {
				word = cmp.Or(kept[word], word)
			}
			texts[f] = texts[f][:at.start] + word + texts[f][at.end:]
		}
	}
}

// longWord may be a generated password.
var longWord = regexp.MustCompile(`[[:alnum:]]{12,}`)

// lostValues names the fields in which a new value would replace a password that was not found.
func (k *keeper) lostValues(texts map[*field]string) []problem {
	var problems []problem
	for _, f := range k.fields {
		isNew := func(shown occurrence) bool { return k.ledger.pins[shown.draw.id].text == "" }
		isGone := func(word string) bool { return !strings.Contains(texts[f], word) }
		if f.isRecognised || !f.mayHoldPassword || !slices.ContainsFunc(f.shown, isNew) {
			continue
		}
		if slices.ContainsFunc(longWord.FindAllString(f.live, -1), isGone) {
			problems = append(problems, problem{
				Place: k.objects[f.object].Origin, Reason: generatedValueDiffers,
				Message: fmt.Sprintf("the chart would replace %s of %s, and regraft cannot find the current password in it", f.pointer, k.decoded[f.object].identity()),
				Action:  "set the current value in the chart's values, or delete the object to accept a new one",
			})
		}
	}
	return problems
}

// write returns the objects with the new texts. Their marks say which values are not those of the seed.
func (k *keeper) write(texts map[*field]string) []object {
	objects := slices.Clone(k.objects)
	for _, f := range k.fields {
		if texts[f] == f.built {
			continue
		}
		fields := objects[f.object].decoded()
		rewriteTexts(fields, func(pointer, text string) string {
			if pointer == f.pointer && text == f.built {
				return texts[f]
			}
			return text
		})
		objects[f.object].Object = fields.encoded()
		if marks := marksOf(fields); marks[f.pointer] != "" {
			marks[f.pointer] = keptMark + marks[f.pointer]
			// A map of strings is always JSON.
			written, _ := json.Marshal(marks)
			objects[f.object].annotate(generatedAnnotation, string(written))
		}
	}
	return objects
}
