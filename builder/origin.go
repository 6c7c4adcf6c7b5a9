package main

import (
	"bytes"
	"slices"
	"strings"

	"sigs.k8s.io/kustomize/api/resource"
	"sigs.k8s.io/kustomize/kyaml/yaml"
)

// sources knows where the objects of an overlay are written.
type sources struct {
	overlay *overlay
	// written are the objects in the files that kustomizations name, and what their generators make, by kind and name.
	written map[string]map[string][]document
	// around are the texts that the build has put around names.
	around [][2]string
	// origins are those of the objects that come out, as kustomize tells them; asked for only when names do not tell.
	origins func() []*resource.Origin
}

// document is one object as it is written.
type document struct {
	place      place
	kind, name string
}

func newSources(o *overlay) *sources {
	s := &sources{overlay: o, written: map[string]map[string][]document{}, around: [][2]string{{}}}
	var known []*resource.Origin
	s.origins = func() []*resource.Origin {
		if known == nil {
			known = o.origins()
		}
		return known
	}
	files := map[string]bool{}
	for _, k := range o.seen {
		s.add(k.generated)
		for _, name := range k.names {
			found := o.files.look(below(k.folder(), name.value))
			if (name.field == "resources" || name.field == "bases") && found.isFile() && !files[found.At] {
				files[found.At] = true
				s.add(documents(found.At, found.bytes()))
			}
		}
	}
	return s
}

func (s *sources) add(documents []document) {
	for _, it := range documents {
		if s.written[it.kind] == nil {
			s.written[it.kind] = map[string][]document{}
		}
		s.written[it.kind][it.name] = append(s.written[it.kind][it.name], it)
	}
}

// find gives the place of the object that came out as the `index`th.
func (s *sources) find(index int, kind, name string) place {
	found := s.named(kind, name)
	if len(found) == 0 {
		return place{File: s.overlay.top}
	}
	if len(found) == 1 {
		return found[0].place
	}
	if origins := s.origins(); index < len(origins) && origins[index] != nil {
		written := origins[index].Path
		if written == "" {
			written = origins[index].ConfiguredIn
		}
		file := s.overlay.files.look(below(s.overlay.folder, written)).At
		if at := slices.IndexFunc(found, func(it document) bool { return it.place.File == file }); at >= 0 {
			return found[at].place
		}
	}
	return found[0].place
}

// named gives the objects that may have got a name: those with the longest part of it.
func (s *sources) named(kind, name string) []document {
	known, longest := s.written[kind], ""
	for _, it := range s.around {
		inner, isAfter := strings.CutPrefix(name, it[0])
		inner, isBefore := strings.CutSuffix(inner, it[1])
		if isAfter && isBefore && len(inner) > len(longest) && known[inner] != nil {
			longest = inner
		}
	}
	if longest != "" {
		return known[longest]
	}
	for inner := range known {
		if strings.Contains(name, inner) && (len(inner) > len(longest) || len(inner) == len(longest) && inner < longest) {
			longest = inner
		}
	}
	if longest != "" && len(s.around) < maxAround {
		before, after, _ := strings.Cut(name, longest)
		s.around = append(s.around, [2]string{before, after})
	}
	return known[longest]
}

// maxAround bounds what is tried for each name. More have the hashes of generated objects, which fit only one.
const maxAround = 16

// documents reads the objects of a file, those in lists included, as far as it is YAML.
func documents(file string, content []byte) []document {
	var found []document
	decoder := yaml.NewDecoder(bytes.NewReader(content))
	for {
		var node yaml.Node
		if decoder.Decode(&node) != nil {
			return found
		}
		if len(node.Content) > 0 {
			typeItems(node.Content[0])
			found = append(found, objects(file, node.Content[0])...)
		}
	}
}

func objects(file string, node *yaml.Node) []document {
	if items := get(node, "items"); items != nil && strings.HasSuffix(text(get(node, "kind")), "List") {
		var found []document
		for _, item := range items.Content {
			found = append(found, objects(file, item)...)
		}
		return found
	}
	it := document{place: place{File: file, Line: node.Line, Column: node.Column}, kind: text(get(node, "kind"))}
	if metadata := get(node, "metadata"); metadata != nil {
		it.name = text(get(metadata, "name"))
	}
	return []document{it}
}

func text(node *yaml.Node) string {
	if node == nil {
		return ""
	}
	return node.Value
}
