package main

import (
	"bytes"
	chance "math/rand/v2"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// commonYAML has the forms that generators and people write. Declining one of them would make large charts slow.
var commonYAML = []string{
	"# head\n\nb: 1\na:   x y  # note\nc:\nd: -2\n",
	"a:\n- b: 1\n  a:\n  - x\n  -\n  - - y\n    - --flag=1\n-\n  c: d\nb:\n    - e\n",
	"a: one\n  two\n\n  - three\n  'four'\nb:\n  http://c/#d\n",
	"a: 'it''s\n  long  \n\n  '\n'b c': \"<\\\"\\n\\u00e9\\\\ \\\n  \\ d&>\" # note\n\"y\": é😀\n",
	"a: |\n\n  one\n   \ttwo\n\n  # three\n\n# note\nb: |-\n x\nc: |+\n x\n\n",
	"a:\n- >-\n  one\n  two\n\n  three\n    four\n  five\n- >\n  x\n",
	"a: {}\nb: []\nc: [\"*\", {d: e}] # note\n",
	"a:\n- yes\n- Off\n- ~\n- null\n- true\n- 0644\n- 0x1f\n- 1_000\n- 1e3\n- 1.50\n- -0\n- 2001-02-03\n- 100m\n- 18446744073709551616\n",
}

// rareYAML is invalid, or has a form that only the library reads.
var rareYAML = []string{
	"", "\n", "a\n", "- a\n", "a: b", "a: 1\na: 2\n", "a: &x 1\nb: *x\n", "a: [&x 1, *x]\n", "a: !!str 1\n", "<<: {a: b}\n",
	"on: 1\n", "1: a\n", "? a\n: b\n", "a: b\n---\nc: d\n", "a: b\n...\n", "a: b\r\n", "a: [b,\n c]\n", "a: |2\n   b\n",
	"a: b: c\n", "a: b\n c: d\n", "a:\n\tb: c\n", "a: 'b\n", "a: \"\\q\"\n", "a: - b\n", " a: b\nc: d\n", "a: .nan\n",
	"a: \xff\n", "a: b\u2028c\n", "a: |\n   \n  b\n", strings.Repeat("k", 1100) + ": b\n",
	"a:\n" + strings.Repeat("- 0.5\n", 100),
	"a:\n" + strings.Repeat("- ", maxDepth) + "b\n", "a: " + strings.Repeat("[", maxDepth) + strings.Repeat("]", maxDepth) + "\n",
}

// checkBlockYAML fails if the block reader accepts a text and the library gives anything else.
func checkBlockYAML(t *testing.T, text string) (isRead bool) {
	t.Helper()
	converted, isRead := blockToJSON(text)
	if !isRead {
		return false
	}
	if expected, err := yaml.YAMLToJSON([]byte(text)); err != nil || !bytes.Equal(converted, expected) {
		t.Fatalf("%q gives\n%s\nand the library gives\n%s (%v)", text, converted, expected, err)
	}
	if measureJSON(converted).depth >= maxDepth {
		t.Fatalf("%q is too deep", text)
	}
	return true
}

func TestCommonYAMLNeedsNoLibrary(t *testing.T) {
	for _, text := range commonYAML {
		if !checkBlockYAML(t, text) {
			t.Errorf("%q is declined", text)
		}
	}
}

func TestRareYAMLIsLeftToTheLibrary(t *testing.T) {
	for _, text := range rareYAML {
		if checkBlockYAML(t, text) {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestEditedYAMLGivesWhatTheLibraryGives(t *testing.T) {
	const texts = 100_000
	pieces := strings.Split("|| |  |\n|\n |\n  |\n\n|\t|- |-|: |:|k: |#| #|'|\"|\\|>|>+|[|]|{|}|,|?|&|*|!|%|0|.|n|é|---|...", "|")
	pieces = append(pieces, "|", "|-")
	draws, accepted := chance.New(chance.NewPCG(1, 2)), 0
	for range texts {
		text := commonYAML[draws.IntN(len(commonYAML))]
		for range 1 + draws.IntN(4) {
			at := draws.IntN(len(text))
			text = text[:at] + pieces[draws.IntN(len(pieces))] + text[min(at+draws.IntN(3), len(text)-1):]
		}
		if checkBlockYAML(t, text) {
			accepted++
		}
	}
	if accepted < texts/10 {
		t.Errorf("only %d of %d texts were compared", accepted, texts)
	}
}

func FuzzBlockYAML(f *testing.F) {
	for _, text := range append(commonYAML, rareYAML...) {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) { checkBlockYAML(t, text) })
}
