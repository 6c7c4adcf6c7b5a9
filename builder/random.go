package main

import (
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"math/big"
	chance "math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/Masterminds/sprig/v3"
)

// random gives templates what they ask chance, the clock and key generators for. All of it follows from a seed, the
// template and the place in it, so that one commit always gives the same objects. A new place changes no other value.
//
// Assumption: one build at a time in this process, because libraries take their chance from a variable.
type random struct {
	seed []byte
	// prefix begins the id of each draw.
	prefix string
	// runs are the files whose templates run, the innermost last. One that is included for its checksum gives the same values
	// as by itself.
	runs []run
	// drawn are the files that got a secret from the seed, each with the function that gave it.
	drawn map[string]string
	// texts are all random texts that templates got.
	texts  []string
	ledger *ledger
	// firstAlias gives the file whose values a template of a further alias has.
	firstAlias map[string]string
	// files have run, and authorityTemplates have called `genCA`.
	files, authorityTemplates map[string]bool
	// isProbe is that of the pass.
	isProbe bool
}

// run is one run of a file's template.
type run struct {
	file string
	// uses counts how often each place asked: a loop wants another value each time.
	uses map[string]uint64
}

// epoch is the time of certificates, and of a build without a release. A real clock would change the objects at every build.
var epoch = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// placed ends the names of functions that get their place as the first argument; places writes them.
const placed = "__at"

func newRandom(seed ...string) *random {
	key := sha256.New()
	for _, part := range seed {
		fmt.Fprintf(key, "%d:%s", len(part), part)
	}
	r := &random{seed: key.Sum(nil), drawn: map[string]string{}, ledger: &ledger{}}
	r.files, r.authorityTemplates = map[string]bool{}, map[string]bool{}
	r.ledger.random = r
	r.begin("")
	return r
}

func (r *random) begin(file string) {
	r.files[file] = true
	r.runs = append(r.runs, run{file: file, uses: map[string]uint64{}})
}

func (r *random) end() { r.runs = r.runs[:len(r.runs)-1] }

func (r *random) isInFurtherAlias() bool {
	file := r.runs[len(r.runs)-1].file
	return cmp.Or(r.firstAlias[file], file) != file
}

// isSecret tells the functions whose values nobody else may know.
func isSecret(function string) bool {
	return strings.HasPrefix(function, "rand") && function != "randInt" || strings.HasPrefix(function, "gen") || function == "uuidv4"
}

// functions replace Helm's functions of the same names.
func (r *random) functions() template.FuncMap {
	all := template.FuncMap{}
	for name, function := range r.chances() {
		all[name], all[name+placed] = r.seeded(name, function)
	}
	// Helm gives these in the order of a Go map: another one each time.
	all["keys"] = sortedKeys
	all["values"] = func(of map[string]any) []any {
		values := make([]any, 0, len(of))
		for _, key := range sortedKeys(of) {
			values = append(values, of[key])
		}
		return values
	}
	return all
}

// chances are the functions that differ from call to call, by their names.
func (r *random) chances() map[string]any {
	all := certificates()
	all["randInt"] = func(from, to int) (int, error) {
		if to <= from {
			return 0, fmt.Errorf("randInt needs a smaller and a larger number, not %d and %d", from, to)
		}
		drawn, err := rand.Int(rand.Reader, big.NewInt(int64(to-from)))
		return from + int(drawn.Int64()), err
	}
	all["shuffle"] = func(text string) string {
		letters := []rune(text)
		chance.New(source{}).Shuffle(len(letters), func(i, j int) { letters[i], letters[j] = letters[j], letters[i] })
		return string(letters)
	}
	all["uuidv4"] = func() (string, error) {
		var id [16]byte
		_, err := io.ReadFull(rand.Reader, id[:])
		id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
		return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:]), err
	}
	sprigs := sprig.TxtFuncMap()
	for _, name := range []string{
		"randAlpha", "randAlphaNum", "randAscii", "randNumeric", "randBytes", "bcrypt", "htpasswd", "encryptAES",
	} {
		all[name] = sprigs[name]
	}
	return all
}

// isRandom tells the functions that get a place.
var isRandom = func() map[string]bool {
	names := map[string]bool{}
	for name := range newRandom().chances() {
		names[name] = true
	}
	return names
}()

// seeded lets a function draw from the seed: once as it is called in texts that a template makes itself, once as it is
// called with its place.
func (r *random) seeded(name string, function any) (plain, withPlace any) {
	what := reflect.ValueOf(function)
	kind := what.Type()
	call := func(at string, arguments []reflect.Value) []reflect.Value {
		if isSecret(name) {
			r.drawn[r.runs[len(r.runs)-1].file] = name
		}
		if template, isPlaced := strings.CutPrefix(at, " at "); isPlaced && name == "genCA" {
			r.authorityTemplates[strings.TrimSuffix(strings.TrimRight(template, "0123456789"), " ")] = true
		}
		id, restore := r.draw(name + at)
		defer restore()
		if kind.IsVariadic() {
			return what.CallSlice(arguments)
		}
		results := r.ledger.call(id, name, what, arguments)
		if results[0].Kind() == reflect.String {
			r.texts = append(r.texts, results[0].String())
		}
		return results
	}
	in := []reflect.Type{reflect.TypeFor[string]()}
	for i := range kind.NumIn() {
		in = append(in, kind.In(i))
	}
	out := make([]reflect.Type, kind.NumOut())
	for i := range out {
		out[i] = kind.Out(i)
	}
	plain = reflect.MakeFunc(kind, func(arguments []reflect.Value) []reflect.Value {
		return call("", arguments)
	}).Interface()
	withPlace = reflect.MakeFunc(reflect.FuncOf(in, out, kind.IsVariadic()), func(arguments []reflect.Value) []reflect.Value {
		return call(" at "+arguments[0].String(), arguments[1:])
	}).Interface()
	return plain, withPlace
}

// draw puts the numbers of a place where libraries take theirs, until the returned function is called.
func (r *random) draw(place string) (id string, restore func()) {
	now := r.runs[len(r.runs)-1]
	repetition := now.uses[place]
	now.uses[place]++
	id = fmt.Sprintf("%s%q %s #%d", r.prefix, now.file, place, repetition)
	return id, r.drawAt(cmp.Or(r.firstAlias[now.file], now.file), place, repetition, r.ledger.salts[id])
}

func (r *random) drawAt(file, place string, repetition uint64, salt string) (restore func()) {
	mac := hmac.New(sha256.New, r.seed)
	fmt.Fprintf(mac, "%q %s", file, place)
	mac.Write(binary.BigEndian.AppendUint64(nil, repetition))
	mac.Write([]byte(salt))
	before := rand.Reader
	rand.Reader = chance.NewChaCha8([sha256.Size]byte(mac.Sum(nil)))
	if r.isProbe {
		rand.Reader = probeReader{rand.Reader}
	}
	return func() { rand.Reader = before }
}

// probeReader gives the numbers of a probe. Its values only have to differ from those of the first pass.
type probeReader struct{ io.Reader }

// source gives the drawn numbers to math/rand.
type source struct{}

func (source) Uint64() uint64 {
	var drawn [8]byte
	// It never ends.
	_, _ = io.ReadFull(rand.Reader, drawn[:])
	return binary.BigEndian.Uint64(drawn[:])
}

// clocks are the functions that read the time.
func clocks(now time.Time) template.FuncMap {
	sprigs := sprig.TxtFuncMap()
	inZone := sprigs["dateInZone"].(func(string, any, string) string)
	// Without a time they take the present one.
	format := func(layout string, date any, zone string) string { return inZone(layout, orNow(date, now), zone) }
	round := sprigs["durationRound"].(func(any) string)
	return template.FuncMap{
		"now":            func() time.Time { return now },
		"date":           func(layout string, date any) string { return format(layout, date, "UTC") },
		"dateInZone":     format,
		"date_in_zone":   format,
		"htmlDate":       func(date any) string { return format(time.DateOnly, date, "UTC") },
		"htmlDateInZone": func(date any, zone string) string { return format(time.DateOnly, date, zone) },
		"ago":            func(date any) string { return now.Sub(moment(date, now)).Round(time.Second).String() },
		"durationRound": func(duration any) string {
			if since, ok := duration.(time.Time); ok {
				duration = int64(now.Sub(since))
			}
			return round(duration)
		},
	}
}

func orNow(date any, now time.Time) any {
	switch date.(type) {
	case time.Time, *time.Time, int64, int, int32:
		return date
	}
	return now
}

func moment(date any, now time.Time) time.Time {
	switch date := date.(type) {
	case time.Time:
		return date
	case int64:
		return time.Unix(date, 0)
	case int:
		return time.Unix(int64(date), 0)
	}
	return now
}

func sortedKeys(of ...map[string]any) []string {
	keys := []string{}
	for _, it := range of {
		keys = append(keys, slices.Sorted(maps.Keys(it))...)
	}
	return keys
}
