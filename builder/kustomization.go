package main

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/kustomize/api/konfig"
	"sigs.k8s.io/kustomize/kyaml/yaml"
)

// kustomization is a kustomization file as somebody wrote it: what it names, and where.
type kustomization struct {
	file string
	// names are the files, folders and addresses in it.
	names []reference
	// generated are the ConfigMaps and Secrets that it makes.
	generated []document
	// broken is why it cannot be read.
	broken error
	root   *yaml.Node
	// hasSchema says that it sets an OpenAPI schema, which kustomize keeps for later builds.
	hasSchema bool
}

type reference struct {
	place place
	field string
	value string
	// key is the name that a generator gives the file, if not its own.
	key string
}

// How the fields of a kustomization name files.
var (
	listsOfPaths = []string{"resources", "bases", "components", "crds", "configurations"}
	// These may hold the text itself.
	listsOfPathsOrText = []string{"generators", "transformers", "validators", "patchesStrategicMerge"}
	listsWithPath      = []string{"patches", "patchesJson6902", "replacements"}
	generators         = []string{"configMapGenerator", "secretGenerator"}
)

var kustomizationNames = konfig.RecognizedKustomizationFileNames()

// isKustomization tells the files that kustomize begins with, by their names.
func isKustomization(file string) bool {
	return slices.Contains(kustomizationNames, path.Base(file))
}

// readKustomization reads what a kustomization names. A file that is no YAML names nothing: kustomize says why.
func (p *pass) readKustomization(file string, content []byte) (*kustomization, []problem) {
	k := &kustomization{file: file}
	if wrong := p.limits.checkFile(file, content); wrong != nil {
		return k, []problem{*wrong}
	}
	var document yaml.Node
	if k.broken = yaml.Unmarshal(content, &document); k.broken != nil {
		return k, nil
	}
	if len(document.Content) == 0 {
		return k, []problem{{
			Place: place{File: file}, Reason: "InvalidKustomization", Message: "is empty", Action: "list its manifests under `resources`",
		}}
	}
	k.root = document.Content[0]
	var problems []problem
	if wrong := p.limits.checkKustomization(k); wrong != nil {
		problems = append(problems, *wrong)
	}
	for field, value := range fields(k.root) {
		k.field(field.Value, value)
	}
	return k, problems
}

func (k *kustomization) field(name string, value *yaml.Node) {
	switch {
	case slices.Contains(listsOfPaths, name):
		k.list(name, value)
	case slices.Contains(listsOfPathsOrText, name):
		for _, item := range value.Content {
			if !strings.Contains(item.Value, "\n") && !strings.Contains(item.Value, ": ") {
				k.name(name, item)
			}
		}
	case slices.Contains(listsWithPath, name):
		for _, item := range value.Content {
			k.name(name, get(item, "path"))
		}
	case slices.Contains(generators, name):
		for _, item := range value.Content {
			k.generator(name, item)
		}
	case name == "openapi":
		k.hasSchema = true
		k.name(name, get(value, "path"))
	}
}

func (k *kustomization) generator(field string, item *yaml.Node) {
	// What changes one of a base is not where that comes from.
	if behavior := text(get(item, "behavior")); behavior == "" || behavior == "create" {
		kind := strings.ToUpper(field[:1]) + strings.TrimSuffix(field[1:], "Generator")
		k.generated = append(k.generated, document{place: k.at(item), kind: kind, name: text(get(item, "name"))})
	}
	k.name(field, get(item, "env"))
	k.list(field, get(item, "envs"))
	if files := get(item, "files"); files != nil {
		for _, file := range files.Content {
			if key, value, hasKey := strings.Cut(file.Value, "="); hasKey {
				k.names = append(k.names, reference{place: k.at(file), field: field, value: value, key: key})
			} else {
				k.name(field, file)
			}
		}
	}
}

func (k *kustomization) list(field string, value *yaml.Node) {
	if value == nil {
		return
	}
	for _, item := range value.Content {
		k.name(field, item)
	}
}

func (k *kustomization) name(field string, value *yaml.Node) {
	if value != nil && value.Kind == yaml.ScalarNode && value.Value != "" {
		k.names = append(k.names, reference{place: k.at(value), field: field, value: value.Value})
	}
}

func (k *kustomization) at(node *yaml.Node) place {
	return place{File: k.file, Line: node.Line, Column: node.Column}
}

// folder is where the names in the file start from.
func (k *kustomization) folder() string { return path.Dir(k.file) }

// values are all files and folders that it names.
func (k *kustomization) values() []string {
	values := make([]string, len(k.names))
	for i, name := range k.names {
		values[i] = name.value
	}
	return values
}

// key is where a field is written, however deep.
func (k *kustomization) key(name string) place {
	var find func(node *yaml.Node) *yaml.Node
	find = func(node *yaml.Node) *yaml.Node {
		for key := range fields(node) {
			if key.Value == name {
				return key
			}
		}
		for _, inner := range node.Content {
			if found := find(inner); found != nil {
				return found
			}
		}
		return nil
	}
	if k.root != nil {
		if found := find(k.root); found != nil {
			return k.at(found)
		}
	}
	return place{File: k.file}
}

// An address of another repository or server, as kustomize tells it: a scheme, `user@host:`, or GitHub.
var address = regexp.MustCompile(`(?i)^(git::|[a-z][a-z0-9+.-]*://|[^/:]+@[^/:]+:|gh:|github\.com[/:])`)

func isRemote(value string) bool { return address.MatchString(value) }

func remote(name reference) problem {
	return problem{
		Place:   name.place,
		Reason:  "RemoteBase",
		Message: fmt.Sprintf("`%s` names `%s`, which is not in this repository", name.field, withoutPassword(name.value)),
		Action:  "commit a copy, and name that: regraft pins addresses only in `resources`, `bases` and `components`",
	}
}

var password = regexp.MustCompile(`://[^/@]*@`)

func withoutPassword(address string) string { return password.ReplaceAllString(address, "://") }

// fields goes through the entries of a map.
func fields(node *yaml.Node) func(func(key, value *yaml.Node) bool) {
	return func(yield func(key, value *yaml.Node) bool) {
		if node == nil || node.Kind != yaml.MappingNode {
			return
		}
		for i := 0; i+1 < len(node.Content); i += 2 {
			if !yield(node.Content[i], node.Content[i+1]) {
				return
			}
		}
	}
}

func get(node *yaml.Node, name string) *yaml.Node {
	for key, value := range fields(node) {
		if key.Value == name {
			return value
		}
	}
	return nil
}
