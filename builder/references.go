package main

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/strvals"
)

// dataReference names a ConfigMap or a Secret in Git.
type dataReference struct {
	Kind      string `json:"kind"`
	Name      string `json:"name"`
	Namespace string `json:"namespace,omitempty"`
	// Path is a manifest or a folder, from the repository's root.
	Path       string `json:"path"`
	ValuesKey  string `json:"valuesKey,omitempty"`
	TargetPath string `json:"targetPath,omitempty"`
	Optional   bool   `json:"optional,omitempty"`
}

const invalidReference = "InvalidReference"

func (r dataReference) wrong(at place, message, action string) []problem {
	return []problem{{Place: at, Reason: invalidReference, Message: fmt.Sprintf("%s `%s` %s", r.Kind, r.Name, message), Action: action}}
}

var nameHash = regexp.MustCompile(`-[a-z0-9]{10}$`)

func (r dataReference) names(it object) bool {
	found := it.decoded()
	isNamed := found.name() == r.Name || isKustomization(it.Origin.File) && nameHash.ReplaceAllString(found.name(), "") == r.Name
	namespace := found.at("metadata").text("namespace")
	return found.text("kind") == r.Kind && isNamed && (r.Namespace == "" || namespace == "" || namespace == r.Namespace)
}

// data returns the entries of the named object, and its place.
func (p *pass) data(r dataReference) (map[string]string, place, []problem) {
	at := place{File: fromRoot(r.Path)}
	var objects []object
	var problems []problem
	switch found := p.files.look(at.File); {
	case found.Lost != "":
		problems = r.wrong(at, "has a `path` that "+found.Lost, "correct `path`")
	case found.isFile():
		objects, problems = p.manifest(at.File)
	case found.isFolder():
		objects, problems = p.folder(at.File, kustomizeOptions{})
	}
	objects = slices.DeleteFunc(withoutLists(objects), func(it object) bool { return !r.names(it) })
	problems = append(problems, p.decrypter.openEmbedded(objects)...)
	switch {
	case len(problems) > 0 || len(objects) == 0 && r.Optional:
		return nil, at, problems
	case len(objects) == 0:
		return nil, at, r.wrong(at, "is not there", "commit it, correct `name` or `path`, or set `optional: true`")
	case len(objects) > 1:
		return nil, at, r.wrong(objects[1].Origin, "is there twice", "add `namespace` to the reference")
	}
	at = objects[0].Origin
	data, invalid := dataOf(objects[0].decoded())
	if len(invalid) > 0 {
		return nil, at, r.wrong(at, fmt.Sprintf("has an invalid value at `%s`", slices.Min(invalid)), "quote it; the `data` of a Secret needs base64")
	}
	return data, at, nil
}

// dataOf returns the entries of a ConfigMap or a Secret, and the fields that a cluster would refuse.
func dataOf(it record) (data map[string]string, invalid []string) {
	data = map[string]string{}
	for _, field := range []string{"data", "stringData"} {
		for key, written := range it.at(field) {
			value, isValid := written.(string)
			if isValid && field == "data" && it.text("kind") == "Secret" {
				decoded, err := base64.StdEncoding.DecodeString(value)
				value, isValid = string(decoded), err == nil
			}
			if !isValid && written != nil {
				invalid = append(invalid, field+"."+key)
			}
			data[key] = value
		}
	}
	return data, invalid
}

// variables merges `substituteFrom` and the inline variables.
func (p *pass) variables() (substituteOptions, []problem) {
	merged := substituteOptions{Variables: map[string]string{}, From: p.asked.Substitute.From, Strict: p.asked.Substitute.Strict}
	merged.secret = map[string]bool{}
	for _, reference := range p.asked.Substitute.From {
		data, _, problems := p.data(reference)
		if len(problems) > 0 {
			return merged, problems
		}
		for name, value := range data {
			merged.Variables[name], merged.secret[name] = value, reference.Kind == "Secret"
		}
	}
	for name, value := range p.asked.Substitute.Variables {
		merged.Variables[name], merged.secret[name] = value, false
	}
	return merged, nil
}

// referencedValues merges `valuesFrom` and the inline values in Flux's order. Like Flux, it lets a `targetPath` write into
// the maps and lists of the inline values.
func (p *pass) referencedValues() (map[string]any, []problem) {
	merged, inline := map[string]any{}, cloned(p.asked.Helm.Values).(map[string]any)
	for _, r := range p.asked.Helm.ValuesFrom {
		data, at, problems := p.data(r)
		key := cmp.Or(r.ValuesKey, valuesFile)
		switch value, isThere := data[key]; {
		case len(problems) > 0:
			return nil, problems
		case !isThere && r.Optional:
		case !isThere:
			return nil, r.wrong(at, fmt.Sprintf("has no key `%s`", key), "add it, or correct `valuesKey`")
		case r.TargetPath != "":
			merged = loader.MergeMaps(merged, inline)
			if setValue(merged, r.TargetPath, value) != nil {
				message := fmt.Sprintf("cannot set `%s` from `%s`", r.TargetPath, key)
				return nil, r.wrong(at, message, "write both as for `helm --set`: a comma needs a backslash before it")
			}
		case value == placeholder && p.decrypter.keys == nil:
		default:
			if wrong := p.limits.checkEmbedded(at, value); wrong != nil {
				return nil, []problem{*wrong}
			}
			values, err := common.ReadValues([]byte(value))
			if err != nil {
				return nil, r.wrong(at, fmt.Sprintf("has no YAML map in `%s`", key), "correct it, or add `targetPath` for a single value")
			}
			merged = loader.MergeMaps(merged, values)
		}
	}
	return loader.MergeMaps(merged, inline), nil
}

// setValue acts as `helm --set`, or as `--set-string` for a value in quotes.
func setValue(values map[string]any, path, value string) error {
	const quotes = `"'`
	if value != "" && strings.Contains(quotes, value[:1]) && strings.HasSuffix(value, value[:1]) {
		return strvals.ParseIntoString(path+"="+strings.Trim(value, quotes), values)
	}
	return strvals.ParseInto(path+"="+value, values)
}

// cloned keeps the secrets of one pass out of the request, which the next pass reads.
func cloned(value any) any {
	switch value := value.(type) {
	case map[string]any:
		all := make(map[string]any, len(value))
		for name, inner := range value {
			all[name] = cloned(inner)
		}
		return all
	case []any:
		all := make([]any, len(value))
		for i, item := range value {
			all[i] = cloned(item)
		}
		return all
	}
	return value
}
