package main

import (
	"cmp"
	"encoding/base64"
	"regexp"
	"slices"
	"strings"
)

// This file finds the live counterpart of a generated value: the text that stands at the same place in the live field.

// span is a part of a text, in bytes.
type span struct{ start, end int }

func (s span) of(text string) string    { return text[s.start:s.end] }
func (s span) overlaps(other span) bool { return s.start < other.end && other.start < s.end }

const (
	// maxContextBytes bounds how far the text around two values is compared.
	maxContextBytes = 200
	// literalContextBytes is how much text before a word shows that the chart still writes that word itself.
	literalContextBytes = 8
	// maxEnds bounds the ends that are tried for one value. A password may contain the character that follows it.
	maxEnds = 4
)

// counterparts returns the live text for each span of `built`, or "" if there is none. The text around a value may have
// changed, so the candidate with the most similar surroundings wins. Each live value counts once.
func counterparts(built string, spans []span, live string) []string {
	type candidate struct {
		index, score int
		at           span
	}
	literal := []byte(built)
	for _, at := range spans {
		clear(literal[at.start:at.end])
	}
	literals := string(literal)
	var candidates []candidate
	for index, at := range spans {
		for _, other := range delimitedLike(built, at, live) {
			score, isPlausible := similarity(built, at, live, other)
			from := max(other.start-literalContextBytes, strings.LastIndexByte(live[:other.start], '\n')+1)
			if isPlausible && !(other.start > 0 && strings.Contains(literals, live[from:min(other.end+1, len(live))])) {
				candidates = append(candidates, candidate{index, score, other})
			}
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(b.score, a.score) })
	found := make([]string, len(spans))
	var taken []span
	for _, best := range candidates {
		if found[best.index] == "" && !slices.ContainsFunc(taken, best.at.overlaps) {
			found[best.index], taken = best.at.of(live), append(taken, best.at)
		}
	}
	return found
}

// delimitedLike lists the spans of `live` that have the same characters around them as the span of `built`.
func delimitedLike(built string, at span, live string) []span {
	if at == (span{0, len(built)}) {
		return []span{{0, len(live)}}
	}
	before, after := byte('\n'), byte('\n')
	if at.start > 0 {
		before = built[at.start-1]
	}
	if at.end < len(built) {
		after = built[at.end]
	}
	var spans []span
	for start := range len(live) {
		if start > 0 && live[start-1] != before || start == 0 && before != '\n' {
			continue
		}
		for end, ends := start+1, 0; end <= len(live) && ends < maxEnds && live[end-1] != '\n'; end++ {
			if end == len(live) && after == '\n' || end < len(live) && live[end] == after {
				spans, ends = append(spans, span{start, end}), ends+1
			}
		}
	}
	return spans
}

var (
	// lastWord is the name before a value, such as `password` in `password = "`.
	lastWord     = regexp.MustCompile(`([\w-]*)[^\w\n-]*$`)
	alphanumeric = regexp.MustCompile(`^[[:alnum:]]+$`)
)

// similarity counts the equal bytes around two spans. A candidate is plausible if it has the same name before it, or if it
// looks like the generated value.
func similarity(built string, at span, live string, other span) (score int, isPlausible bool) {
	own, theirs := built[max(0, at.start-maxContextBytes):at.start], live[max(0, other.start-maxContextBytes):other.start]
	score = commonSuffix(own, theirs) + min(commonPrefix(built[at.end:], live[other.end:]), maxContextBytes)
	value, candidate := at.of(built), other.of(live)
	if len(value) >= minGeneratedBytes && len(value) == len(candidate) && alphanumeric.MatchString(value) == alphanumeric.MatchString(candidate) {
		return score + 1, true
	}
	if commonSuffix(own, theirs) == 0 {
		return score, own == theirs && (score > 0 || at.end == len(built) && other.end == len(live))
	}
	name := lastWord.FindStringSubmatch(own)[1]
	return score, own == theirs || name != "" && name == lastWord.FindStringSubmatch(theirs)[1]
}

func commonPrefix(a, b string) (count int) {
	for count < len(a) && count < len(b) && a[count] == b[count] {
		count++
	}
	return count
}

func commonSuffix(a, b string) (count int) {
	for count < len(a) && count < len(b) && a[len(a)-1-count] == b[len(b)-1-count] {
		count++
	}
	return count
}

// differingSpans returns the words in which two renderings of a field differ, one span for each line.
func differingSpans(text, other string) (own, others []span) {
	lines, otherLines := strings.SplitAfter(text, "\n"), strings.SplitAfter(other, "\n")
	if len(lines) != len(otherLines) || strings.ToValidUTF8(text, "") != text {
		return []span{{0, len(text)}}, []span{{0, len(other)}}
	}
	isOfWord := func(char byte) bool { return alphanumeric.Match([]byte{char}) || strings.IndexByte("+/.", char) >= 0 }
	offset, otherOffset := 0, 0
	for i, line := range lines {
		if otherLine := otherLines[i]; line != otherLine {
			prefix := commonPrefix(line, otherLine)
			suffix := commonSuffix(line[prefix:], otherLine[prefix:])
			for prefix > 0 && isOfWord(line[prefix-1]) {
				prefix--
			}
			for suffix > 0 && isOfWord(line[len(line)-suffix]) {
				suffix--
			}
			own = append(own, span{offset + prefix, offset + len(line) - suffix})
			others = append(others, span{otherOffset + prefix, otherOffset + len(otherLine) - suffix})
		}
		offset, otherOffset = offset+len(line), otherOffset+len(otherLines[i])
	}
	return own, others
}

// encoding is a way in which templates commonly write a generated text.
type encoding struct{ encode, decode func(string) string }

var encodings = []encoding{
	{unchanged, unchanged},
	{toBase64, fromBase64},
	// The `data` of a Secret decodes the result of `randBytes`.
	{fromBase64, toBase64},
	{strings.ToLower, unchanged},
	{strings.ToUpper, unchanged},
}

func unchanged(text string) string { return text }
func toBase64(text string) string  { return base64.StdEncoding.EncodeToString([]byte(text)) }

// fromBase64 is empty for a text that is no base64.
func fromBase64(text string) string {
	decoded, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return ""
	}
	return string(decoded)
}

var (
	pemBlock   = regexp.MustCompile(`(?s)-----BEGIN [A-Z ]+-----.*?-----END [A-Z ]+-----|LS0tLS1CRUdJTi[\w+/]+=*`)
	bcryptHash = regexp.MustCompile(`\$2[aby]\$(0\d|1[0-2])\$[./[:alnum:]]{53}`)
)

// pemBlocks returns the certificates or the private keys in a text, also indented ones and those in base64.
func pemBlocks(text string, isKey bool) []string {
	var blocks []string
	for _, found := range pemBlock.FindAllString(text, -1) {
		if !strings.HasPrefix(found, "-") {
			blocks = append(blocks, pemBlocks(fromBase64(found), isKey)...)
			continue
		}
		var block strings.Builder
		for line := range strings.Lines(strings.ReplaceAll(found, `\n`, "\n")) {
			block.WriteString(strings.TrimSpace(line) + "\n")
		}
		if isPrivateKey(found) == isKey {
			blocks = append(blocks, block.String())
		}
	}
	return blocks
}

func isPrivateKey(block string) bool { return strings.Contains(block, "PRIVATE KEY-----") }
