package main

import (
	"regexp"
	"strings"
)

// match is a path that fits a pattern, with the text behind each of its `{{ }}`.
type match struct {
	path     string
	isFolder bool
	actions  map[string]string
}

var wildcards = regexp.MustCompile(`\{\{.*?\}\}|\*\*/?|\{[^{}]*\}|\[[^\]]+\]|.`)

// glob lists the files and folders that fit a pattern. With isDeep, `*` also matches `/`.
func (f *files) glob(pattern string, isDeep bool) []match {
	var actions []string
	expression, err := regexp.Compile("^" + wildcards.ReplaceAllStringFunc(pattern, func(part string) string {
		switch {
		case strings.HasPrefix(part, "{{"):
			actions = append(actions, part)
			return "([^/]+)"
		case part == "**/":
			return "(?:.*/)?"
		case part == "**" || part == "*" && isDeep:
			return ".*"
		case part == "*":
			return "[^/]*"
		case part == "?":
			return "[^/]"
		case len(part) > 1 && part[0] == '{':
			return "(?:" + strings.ReplaceAll(regexp.QuoteMeta(part[1:len(part)-1]), ",", "|") + ")"
		case len(part) > 1 && part[0] == '[':
			return part
		}
		return regexp.QuoteMeta(part)
	}) + "$")
	if err != nil {
		return nil
	}
	hasAnyDepth := strings.Contains(pattern, "**") || isDeep && strings.Contains(pattern, "*")
	var found []match
	var walk func(folder string)
	walk = func(folder string) {
		listed := f.list(folder)
		// A link may lead in a circle.
		if listed.At != folder {
			return
		}
		for _, entry := range listed.Names {
			at := below(folder, entry.Name)
			if texts := expression.FindStringSubmatch(at); texts != nil {
				found = append(found, match{at, entry.Folder, map[string]string{}})
				for i, action := range actions {
					found[len(found)-1].actions[action] = texts[i+1]
				}
			}
			if entry.Folder && (hasAnyDepth || strings.Count(at, "/") < strings.Count(pattern, "/")) {
				walk(at)
			}
		}
	}
	plain := pattern[:strings.IndexAny(pattern+"*", "*?[{")]
	walk(fromRoot(plain[:strings.LastIndex(plain, "/")+1]))
	return found
}
