package main

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"helm.sh/helm/v4/pkg/chart/v2/loader"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// element holds the parameters of one Application, and the files that they come from.
type element struct {
	parameters record
	files      []string
	// isPartial says that it stands for elements with more parameters.
	isPartial bool
}

// with lets another element override this one.
func (e element) with(other element) element {
	return element{loader.MergeMaps(e.parameters, other.parameters), slices.Concat(e.files, other.files), e.isPartial || other.isPartial}
}

// generate runs one generator of an ApplicationSet. In a matrix, it may use the outer parameters.
func (s *set) generate(generator, outer record) (all []element) {
	for kind := range generator {
		given := generator.at(kind)
		switch {
		case kind == "selector":
			continue
		case kind == "list":
			if outer != nil {
				given = s.fill(map[string]any{"elements": given["elements"], "elementsYaml": given["elementsYaml"]}, outer).(map[string]any)
			}
			for _, parameters := range append(given.records("elements"), mustDecode[[]record](given.text("elementsYaml"))...) {
				all = append(all, element{parameters: parameters})
			}
		case kind == "matrix":
			pair := given.records("generators")
			for _, first := range s.generate(pair[0], outer) {
				for _, second := range s.generate(pair[1], loader.MergeMaps(outer, first.parameters)) {
					all = append(all, second.with(first))
				}
			}
		case kind == "merge":
			all = s.merge(given, outer)
		// The request marks the generators that read this branch.
		case kind == "git" && given["isHere"] == true && !s.readsOtherBranch(given, outer):
			all = s.git(given, outer)
		default:
			s.isPartial, all = true, []element{{parameters: record{}, isPartial: true}}
		}
		for i := 0; i < len(all) && given["values"] != nil; i++ {
			values := s.fill(given["values"], loader.MergeMaps(outer, all[i].parameters))
			all[i] = all[i].with(element{parameters: record{"values": values}})
		}
	}
	written := mustDecode[metav1.LabelSelector](string(generator.at("selector").encoded()))
	selector, err := metav1.LabelSelectorAsSelector(&written)
	return slices.DeleteFunc(all, func(found element) bool {
		return err == nil && !found.isPartial && !selector.Matches(labels.Set(flat(found.parameters)))
	})
}

// readsOtherBranch says whether the outer parameters lead a Git generator away from the request's `branch`.
func (s *set) readsOtherBranch(given, outer record) bool {
	branch, read := s.spec.text("branch"), strings.TrimPrefix(s.text(given.text("revision"), outer), "refs/heads/")
	return branch != "HEAD" && !slices.Contains([]string{"", "HEAD", branch}, read) && !strings.Contains(read, unknown)
}

// merge overrides the elements of the first generator with those of the others. An unknown key may equal any other.
func (s *set) merge(given, outer record) []element {
	keyOf := func(found element) (key string) {
		parameters := flat(found.parameters)
		for _, name := range given["mergeKeys"].([]any) {
			value, isSet := parameters[name.(string)]
			if !isSet && found.isPartial {
				return unknown
			}
			key += value + "\n"
		}
		return key
	}
	generators := given.records("generators")
	all := s.generate(generators[0], outer)
	for _, generator := range generators[1:] {
		overrides, byKey := s.generate(generator, outer), map[string]element{}
		for _, override := range overrides {
			byKey[keyOf(override)] = override
		}
		for i, base := range all {
			if key := keyOf(base); key != unknown {
				all[i] = base.with(byKey[key])
				continue
			}
			for _, override := range overrides {
				all = append(all, base.with(override))
			}
		}
	}
	return all
}

func (s *set) git(given, outer record) (all []element) {
	for _, found := range s.paths(given.records("directories"), outer, false) {
		if found.isFolder && !strings.HasPrefix(path.Base(found.path), ".") {
			all = append(all, element{parameters: s.pathParameters(given, found, found.path)})
		}
	}
	for _, found := range s.paths(given.records("files"), outer, true) {
		if found.isFolder {
			continue
		}
		content := mustDecode[any](string(plainText(found.path, s.files.look(found.path).bytes())))
		several, isList := content.([]any)
		if !isList {
			several = []any{content}
		}
		own := element{parameters: s.pathParameters(given, found, path.Dir(found.path)), files: []string{found.path}}
		for _, written := range several {
			parameters, _ := written.(map[string]any)
			all = append(all, element{parameters: parameters}.with(own))
		}
	}
	return all
}

// paths lists the matches of `directories` or `files`. An action with an unknown value matches any name.
func (s *set) paths(patterns []record, outer record, isDeep bool) (all []match) {
	isLeftOut := map[string]bool{}
	for _, pattern := range patterns {
		filled := s.text(pattern.text("path"), outer)
		if strings.Contains(filled, unknown) {
			filled = action.ReplaceAllStringFunc(pattern.text("path"), func(written string) string {
				return strings.ReplaceAll(s.text(written, outer), unknown, written)
			})
		}
		for _, found := range s.files.glob(fromRoot(filled), isDeep) {
			if _, isKnown := isLeftOut[found.path]; !isKnown {
				all = append(all, found)
			}
			isLeftOut[found.path] = isLeftOut[found.path] || pattern["exclude"] == true
		}
	}
	return slices.DeleteFunc(all, func(found match) bool { return isLeftOut[found.path] })
}

// pathParameters describe a match. It also reveals the unknown parameters of its pattern, such as the name of a cluster.
func (s *set) pathParameters(given record, found match, folder string) record {
	name, file, segments := path.Base(folder), path.Base(found.path), strings.Split(folder, "/")
	names := map[string]any{
		"path": folder, "segments": segments,
		"basename": name, "basenameNormalized": normalize(name), "filename": file, "filenameNormalized": normalize(file),
	}
	parameters := map[string]any{"path": names}
	if !s.isGo() {
		parameters["path"] = folder
		for key, value := range names {
			parameters["path."+key] = value
		}
		for i, segment := range segments {
			parameters[fmt.Sprintf("path[%d]", i)] = segment
		}
	}
	if prefix := given.text("pathParamPrefix"); prefix != "" {
		parameters = map[string]any{prefix: parameters}
	}
	for written, text := range found.actions {
		if name := plainAction.FindStringSubmatch(written); name != nil {
			var value any = text
			for _, key := range slices.Backward(strings.Split(name[2], ".")) {
				value = map[string]any{key: value}
			}
			parameters = loader.MergeMaps(parameters, value.(map[string]any))
		}
	}
	return parameters
}
