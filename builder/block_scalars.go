package main

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"sigs.k8s.io/yaml"
)

// scalar reads a value that is no block map or block list, and moves to the next line with content.
func (r *blockReader) scalar(parent, depth int) {
	r.scratch = r.scratch[:0]
	switch line := r.line(); {
	case line[0] == '|' || line[0] == '>':
		r.blockScalar(parent)
	case line[0] == '"' || line[0] == '\'':
		r.quoted(parent)
	case line[0] == '[' || line[0] == '{':
		r.flow(depth)
	case startsPlain(line):
		r.plain(parent)
	default:
		r.decline()
	}
}

func (r *blockReader) expectLineEnd() {
	if !r.hasDeclined && !r.skipLineEnd() {
		r.decline()
	}
}

// flow reads brackets that close in the same line.
func (r *blockReader) flow(depth int) {
	line := r.line()
	r.rest = r.rest[len(line):]
	// `[a: b]` has two levels.
	levels := 2*strings.Count(line, "[") + strings.Count(line, "{")
	switch {
	case depth+levels >= maxDepth || strings.Contains(line, "&"):
		r.decline()
	case line == "{}" || line == "[]":
		r.out = append(r.out, line...)
	default:
		r.delegate(line)
	}
	r.expectLineEnd()
}

// Each delegation starts a parser. If a text needs more of them than this, one parser for all of it is cheaper.
const (
	minDelegations     = 16
	bytesPerDelegation = 256
)

// delegate lets the library convert a value of one line.
func (r *blockReader) delegate(value string) {
	r.delegationsLeft--
	converted, err := yaml.YAMLToJSON([]byte("k: " + value + "\n"))
	if err != nil || strings.Contains(value, "\n") || r.delegationsLeft < 0 {
		r.decline()
		return
	}
	r.out = append(r.out, converted[len(`{"k":`):len(converted)-len("}")]...)
}

func (r *blockReader) plain(parent int) {
	for {
		line := r.line()
		length := plainLength(line)
		words := strings.TrimRight(line[:length], " ")
		r.scratch, r.rest = append(r.scratch, words...), r.rest[len(words):]
		breaks, column, next := gap(r.rest)
		if length < len(line) || column <= parent || next == "" || next[0] == '#' {
			break
		}
		r.scratch, r.rest = appendFold(r.scratch, breaks), next
	}
	switch text := string(r.scratch); {
	case isPlainString(text):
		r.out = appendJSONString(r.out, text)
	case text == "true" || text == "false" || text == "null" || isDecimal(text):
		r.out = append(r.out, text...)
	default:
		r.delegate(text)
	}
	r.expectLineEnd()
}

func startsPlain(line string) bool {
	if line[0] == '-' {
		return len(line) > 1 && line[1] != ' ' && line[1] != '\t'
	}
	return strings.IndexByte("?:,[]{}#&*!|>'\"%@`\t", line[0]) < 0
}

// plainLength returns the bytes before the colon of a key, a comment or a tab. The reader declines at a tab.
func plainLength(line string) int {
	for i := range len(line) {
		if char := line[i]; char == '\t' || char == ':' && isAtColon(line[i:]) || char == '#' && i > 0 && line[i-1] == ' ' {
			return i
		}
	}
	return len(line)
}

func isAtColon(line string) bool { return line == ":" || strings.HasPrefix(line, ": ") }

// isPlainString is false for each text without quotes that YAML 1.1 may read as another type, or as a merge key.
func isPlainString(text string) bool {
	switch text {
	case "", "~", "<<", "null", "Null", "NULL", "y", "Y", "yes", "Yes", "YES", "n", "N", "no", "No", "NO",
		"true", "True", "TRUE", "false", "False", "FALSE", "on", "On", "ON", "off", "Off", "OFF":
		return false
	}
	return strings.IndexByte("+-.0123456789", text[0]) < 0
}

// isDecimal reports whether JSON writes an integer the same way.
func isDecimal(text string) bool {
	number, err := strconv.Atoi(text)
	return err == nil && strconv.Itoa(number) == text
}

// gap measures the spaces and line breaks at the start of a text. The column counts the spaces after the last break.
func gap(text string) (breaks, column int, next string) {
	for {
		column = leadingSpaces(text)
		if text = text[column:]; text == "" || text[0] != '\n' {
			return breaks, column, text
		}
		breaks, text = breaks+1, text[1:]
	}
}

// appendFold joins two lines: one break becomes a space, and further breaks stay.
func appendFold(text []byte, breaks int) []byte {
	if breaks == 1 {
		return append(text, ' ')
	}
	return appendBreaks(text, breaks-1)
}

func appendBreaks(text []byte, count int) []byte {
	for range count {
		text = append(text, '\n')
	}
	return text
}

func (r *blockReader) quoted(parent int) {
	quote := r.rest[0]
	for r.rest = r.rest[1:]; r.rest != ""; {
		switch char := r.rest[0]; {
		case quote == '\'' && strings.HasPrefix(r.rest, "''"):
			r.scratch, r.rest = append(r.scratch, quote), r.rest[2:]
		case char == quote:
			r.out, r.rest = appendJSONString(r.out, r.scratch), r.rest[1:]
			r.expectLineEnd()
			return
		case char == '\\' && quote == '"':
			r.escape(parent)
		case char == ' ' || char == '\n':
			if breaks, spaces := r.skipQuotedGap(parent); breaks > 0 {
				r.scratch = appendFold(r.scratch, breaks)
			} else {
				r.scratch = append(r.scratch, spaces...)
			}
		case char == '\t':
			r.decline()
		default:
			r.scratch, r.rest = append(r.scratch, char), r.rest[1:]
		}
	}
	r.decline()
}

func (r *blockReader) skipQuotedGap(parent int) (breaks int, skipped string) {
	breaks, column, next := gap(r.rest)
	skipped, r.rest = r.rest[:len(r.rest)-len(next)], next
	if breaks > 0 && column <= parent {
		r.decline()
	}
	return breaks, skipped
}

// escape reads a backslash and its argument.
func (r *blockReader) escape(parent int) {
	const written, meant = `nrt"\ `, "\n\r\t\"\\ "
	r.rest = r.rest[1:]
	if at := strings.IndexByte(written, r.rest[0]); at >= 0 {
		r.scratch, r.rest = append(r.scratch, meant[at]), r.rest[1:]
		return
	}
	if r.rest[0] == '\n' {
		breaks, _ := r.skipQuotedGap(parent)
		r.scratch = appendBreaks(r.scratch, breaks-1)
		return
	}
	if end := len("u0000"); r.rest[0] == 'u' && len(r.rest) > end {
		if code, err := strconv.ParseUint(r.rest[1:end], 16, 16); err == nil && isOrdinaryRune(rune(code)) {
			r.scratch, r.rest = utf8.AppendRune(r.scratch, rune(code)), r.rest[end:]
			return
		}
	}
	r.decline()
}

// blockScalar reads the lines below `|` or `>`.
func (r *blockReader) blockScalar(parent int) {
	header := r.line()
	r.rest = r.rest[len(header)+1:]
	chomping := strings.TrimRight(header[1:], " ")
	_, indent, first := gap(r.rest)
	isFirstPlaced := indent > parent && first != "" && first[0] != '\t'
	if !isFirstPlaced || chomping != "" && chomping != "-" && chomping != "+" {
		r.decline()
		return
	}
	breaks, mayFold := 0, false
	for ; r.rest != ""; breaks++ {
		line := r.line()
		spaces := leadingSpaces(line)
		if spaces < min(indent, len(line)) {
			break
		}
		r.rest = r.rest[len(line)+1:]
		if len(line) <= indent {
			continue
		}
		if spaces == len(line) && len(r.scratch) == 0 {
			// An empty line before the first one is indented further.
			r.decline()
			return
		}
		folds := header[0] == '>' && spaces == indent && line[indent] != '\t'
		if folds && mayFold {
			r.scratch = appendFold(r.scratch, breaks)
		} else {
			r.scratch = appendBreaks(r.scratch, breaks)
		}
		r.scratch, breaks, mayFold = append(r.scratch, line[indent:]...), 0, folds
	}
	switch chomping {
	case "":
		r.scratch = appendBreaks(r.scratch, 1)
	case "+":
		r.scratch = appendBreaks(r.scratch, breaks)
	}
	r.out = appendJSONString(r.out, r.scratch)
	r.skipEmptyLines()
}

// jsonEscapes are those that encoding/json writes for the characters that a blockReader accepts.
var jsonEscapes = [256]string{
	'"': `\"`, '\\': `\\`, '\n': `\n`, '\r': `\r`, '\t': `\t`, '<': `\u003c`, '>': `\u003e`, '&': `\u0026`,
}

func appendJSONString[Text string | []byte](out []byte, text Text) []byte {
	out = append(out, '"')
	start := 0
	for i := range len(text) {
		if escaped := jsonEscapes[text[i]]; escaped != "" {
			out, start = append(append(out, text[start:i]...), escaped...), i+1
		}
	}
	return append(append(out, text[start:]...), '"')
}
