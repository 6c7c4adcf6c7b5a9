package main

import (
	"slices"
	"strings"
	"unicode/utf8"

	"sigs.k8s.io/yaml"
)

// The YAML library builds tokens, events, nodes and two trees of maps before it writes JSON. For a chart with megabytes of
// CRDs that takes longer than all the rest. A blockReader writes JSON straight from the block style that generators print.
//
// Guarantees: it gives the bytes that the library gives, or it declines. It declines all invalid YAML, so each message is the
// library's. An accepted document has no aliases and fewer than maxDepth levels. FuzzBlockYAML compares the two.

// yamlToJSON converts the first document of a text, as Helm and kubectl do.
func yamlToJSON(text string) ([]byte, error) {
	if converted, isRead := blockToJSON(text); isRead {
		return converted, nil
	}
	return yaml.YAMLToJSON([]byte(text))
}

// blockToJSON converts one map in block style. It declines anchors, tags, repeated keys and other rare forms.
func blockToJSON(text string) (converted []byte, isRead bool) {
	if !strings.HasSuffix(text, "\n") || !isOrdinaryText(text) {
		return nil, false
	}
	r := blockReader{rest: text, delegationsLeft: minDelegations + len(text)/bytesPerDelegation}
	if r.skipEmptyLines(); r.column == atEnd {
		return nil, false
	}
	r.out = make([]byte, 0, len(text)/2)
	r.mapping(1)
	return r.out, !r.hasDeclined && r.column == atEnd
}

// isOrdinaryText reports whether YAML allows all characters, and `\n` ends all lines.
func isOrdinaryText(text string) bool {
	for i := 0; i < len(text); i++ {
		if char := text[i]; char-' ' <= '~'-' ' || char == '\n' || char == '\t' {
			continue
		}
		char, size := utf8.DecodeRuneInString(text[i:])
		if !isOrdinaryRune(char) {
			return false
		}
		i += size - 1
	}
	return true
}

// isOrdinaryRune excludes control characters, line separators, the byte order mark and invalid code points.
func isOrdinaryRune(char rune) bool {
	if char < 0xa0 {
		return ' ' <= char && char <= '~'
	}
	return utf8.ValidRune(char) && !slices.Contains([]rune{0x2028, 0x2029, 0xfeff, utf8.RuneError, 0xfffe, 0xffff}, char)
}

type blockReader struct {
	// rest is the unread text. It is empty or ends with a line break.
	rest string
	// column is that of the next key, dash or value, from 0.
	column int
	out    []byte
	// entries are those of all open maps, the innermost last.
	entries []mapEntry
	// scratch holds the scalar that is being unfolded, or the map that is being sorted.
	scratch []byte
	// delegationsLeft bounds the single values that the library converts.
	delegationsLeft int
	hasDeclined     bool
}

// atEnd is the column after the last line. It closes all maps and lists.
const atEnd = -1

// mapEntry is a key, and the place of the key with its value in the output.
type mapEntry struct {
	key        string
	start, end int
}

// decline drops the rest of the text, which ends all loops.
func (r *blockReader) decline() { r.rest, r.column, r.hasDeclined = "", atEnd, true }

// node reads a value that is the first in its line, or follows a dash. `parent` is the column of the enclosing map or list.
func (r *blockReader) node(parent, depth int) {
	if depth >= maxDepth {
		r.decline()
	} else if r.isAtDash() {
		r.sequence(depth)
	} else if _, length := r.peekKey(); length > 0 {
		r.mapping(depth)
	} else {
		r.scalar(parent, depth)
	}
}

func (r *blockReader) mapping(depth int) {
	column, first := r.column, len(r.entries)
	r.out = append(r.out, '{')
	for r.column == column {
		key, length := r.peekKey()
		if length == 0 {
			r.decline()
			break
		}
		if len(r.entries) > first {
			r.out = append(r.out, ',')
		}
		start := len(r.out)
		r.out = append(appendJSONString(r.out, key), ':')
		r.rest = r.rest[length:]
		switch {
		case !r.skipLineEnd():
			r.scalar(column, depth+1)
		case r.column > column || r.column == column && r.isAtDash():
			r.node(column, depth+1)
		default:
			r.out = append(r.out, "null"...)
		}
		r.entries = append(r.entries, mapEntry{key, start, len(r.out)})
	}
	if r.column > column {
		r.decline()
	}
	r.sortEntries(r.entries[first:])
	r.entries, r.out = r.entries[:first], append(r.out, '}')
}

// sortEntries orders the map at the end of the output by its keys.
func (r *blockReader) sortEntries(entries []mapEntry) {
	byKey := func(a, b mapEntry) int { return strings.Compare(a.key, b.key) }
	if !r.hasDeclined && !slices.IsSortedFunc(entries, byKey) {
		start := entries[0].start
		slices.SortFunc(entries, byKey)
		r.scratch, r.out = append(r.scratch[:0], r.out[start:]...), r.out[:start]
		for _, moved := range entries {
			r.out = append(append(r.out, r.scratch[moved.start-start:moved.end-start]...), ',')
		}
		r.out = r.out[:len(r.out)-1]
	}
	for i := 1; i < len(entries); i++ {
		if entries[i-1].key == entries[i].key {
			r.decline()
		}
	}
}

func (r *blockReader) sequence(depth int) {
	column := r.column
	for before := byte('['); r.column == column && r.isAtDash(); before = ',' {
		r.out, r.rest = append(r.out, before), r.rest[1:]
		r.column += 1 + leadingSpaces(r.rest)
		if r.skipLineEnd(); r.column > column {
			r.node(column, depth+1)
		} else {
			r.out = append(r.out, "null"...)
		}
	}
	if r.column > column {
		r.decline()
	}
	r.out = append(r.out, ']')
}

func (r *blockReader) isAtDash() bool {
	return strings.HasPrefix(r.rest, "- ") || strings.HasPrefix(r.rest, "-\n")
}

// maxKeyBytes is below the 1,024 characters that YAML allows before a colon.
const maxKeyBytes = 1000

// peekKey returns the next key and its length with the colon. The length is 0 unless the key is a string without escapes.
func (r *blockReader) peekKey() (key string, length int) {
	line := r.line()
	if quote := line[0]; quote == '"' || quote == '\'' {
		key, _, _ = strings.Cut(line[1:], line[:1])
		length = len(key) + len(`""`)
		if strings.Contains(key, `\`) {
			return "", 0
		}
	} else {
		length = plainLength(line)
		key = strings.TrimRight(line[:length], " ")
		if !startsPlain(line) || !isPlainString(key) {
			return "", 0
		}
	}
	if length > maxKeyBytes || length >= len(line) || !isAtColon(line[length:]) {
		return "", 0
	}
	return key, length + 1
}

// line returns the rest of the current line, without its break.
func (r *blockReader) line() string { return r.rest[:strings.IndexByte(r.rest, '\n')] }

// skipLineEnd skips spaces. If at most a comment follows them, it moves to the next line with content and reports that.
func (r *blockReader) skipLineEnd() bool {
	spaces := leadingSpaces(r.rest)
	r.rest = r.rest[spaces:]
	if r.rest[0] != '\n' && (r.rest[0] != '#' || spaces == 0) {
		return false
	}
	r.skipEmptyLines()
	return true
}

// skipEmptyLines moves past empty lines, comments and indentation.
func (r *blockReader) skipEmptyLines() {
	for r.rest != "" {
		r.column = leadingSpaces(r.rest)
		if r.rest = r.rest[r.column:]; r.rest[0] != '\n' && r.rest[0] != '#' {
			return
		}
		r.rest = r.rest[len(r.line())+1:]
	}
	r.column = atEnd
}

func leadingSpaces(text string) int {
	count := 0
	for count < len(text) && text[count] == ' ' {
		count++
	}
	return count
}
