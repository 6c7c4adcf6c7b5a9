package main

import (
	"fmt"
	"slices"
	"strings"
)

// Flux pastes a value into YAML, so quotes around it and its line breaks go. Repositories rely on that: `PORT: '"8080"'`. A value
// from a Secret never changes here. Any other value changes only with a warning.

// ambiguousValue is the reason of a warning about quotes or a line break. It names the variable, and never its value.
const ambiguousValue = "AmbiguousValue"

func (s *substitution) warnOfValue(name, effect, action string) {
	if key := [2]string{s.origin.File, name + " " + effect}; !s.warned[key] {
		s.warned[key] = true
		s.problems = append(s.problems, problem{
			Place: s.placeOf(name), Warning: true, Reason: ambiguousValue, Message: fmt.Sprintf("`${%s}` %s", name, effect), Action: action,
		})
	}
}

// valueIn returns the value of a variable for one string. A file or a YAML block ends a single line with a line break.
func (s *substitution) valueIn(template, name string) string {
	value := s.values[name]
	line, hasBreak := strings.CutSuffix(value, "\n")
	switch {
	case !hasBreak || strings.Contains(line, "\n"):
		return value
	case s.secret[name] || s.isQuoted(template):
		s.warnOfValue(name, "keeps its final line break, which Flux drops", "remove the line break if it is not part of the value")
		return value
	}
	s.warnOfValue(name, "loses its final line break, as in Flux", "remove the line break, or move the value to a Secret to keep it")
	return line
}

// unquoted removes the quotes with which users of Flux keep a value a string: `'"8080"'`, `${N:="1"}`, `${q}${N}${q}`.
func (s *substitution) unquoted(template, filled string) string {
	hasQuotes := len(filled) >= 2 && strings.ContainsAny(filled[:1], `"'`) && strings.HasSuffix(filled, filled[:1])
	if !hasQuotes && !strings.HasPrefix(filled, "!!str ") || filled == template || !isPlainScalar(template) {
		return filled
	}
	first := slices.IndexFunc(s.used, func(name string) bool {
		value := strings.TrimSuffix(s.values[name], "\n")
		return len(value) > 1 && strings.HasPrefix(filled, value)
	})
	if first < 0 && hasQuotes {
		// The manifest wrote the quotes, and the values between them stay as they are.
		return filled[1 : len(filled)-1]
	} else if first < 0 {
		return strings.TrimPrefix(filled, "!!str ")
	}
	parsed, _ := parseValue(filled)
	inner, isString := parsed.(string)
	if !isString {
		return filled
	}
	// kustomize drops the quotes of the manifest, so Flux needs those of the value even in `"${NAME}"`.
	bare, _ := parseValue(inner)
	_, isText := bare.(string)
	forcesString := !isText && bareWord.MatchString(inner)
	hasSecret := slices.ContainsFunc(s.used, func(name string) bool { return s.secret[name] })
	switch name := s.used[first]; {
	case hasSecret && forcesString:
		s.warnOfValue(name, "keeps its quotes, which Flux drops", "remove the quotes if they are not part of the value")
	case !hasSecret && (forcesString || !s.isQuoted(template)):
		s.warnOfValue(name, "loses its quotes, as in Flux", "remove the quotes, or move the value to a Secret to keep them")
		return inner
	}
	return filled
}
