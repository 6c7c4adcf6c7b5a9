package main

import (
	"path"
	"slices"
	"strings"
)

// files are those of the repository, as the other side shows them. Paths go from the repository's root, which is a dot.
// What was looked at once stays the same for a whole build.
type files struct {
	ask   func([]ask) []node
	known map[ask]*node
}

func newFiles(lookUp func([]ask) []node) *files {
	return &files{ask: lookUp, known: map[ask]*node{}}
}

// look says what stands at a path.
func (f *files) look(at string) *node { return f.all([]ask{{Path: at}})[0] }

// list says the same, with the names in a folder.
func (f *files) list(at string) *node { return f.all([]ask{{Path: at, List: true}})[0] }

// all asks for several paths at once: a question costs more than an answer.
func (f *files) all(asked []ask) []*node {
	var unknown []ask
	for _, it := range asked {
		if _, ok := f.known[it]; !ok {
			f.known[it] = nil
			unknown = append(unknown, it)
		}
	}
	if len(unknown) > 0 {
		for i, found := range f.ask(unknown) {
			f.known[unknown[i]] = &found
		}
	}
	nodes := make([]*node, len(asked))
	for i, it := range asked {
		nodes[i] = f.known[it]
	}
	return nodes
}

// prepare asks at once for what a build will look at one by one.
func (f *files) prepare(folder string, names []string) {
	asked := make([]ask, len(names))
	for i, name := range names {
		asked[i].Path = below(folder, name)
	}
	f.all(asked)
}

// with returns these files and some more, which exist only in this build.
func (f *files) with(added map[string]string) *files {
	more := newFiles(func(asked []ask) []node {
		nodes := make([]node, len(asked))
		for i, found := range f.all(asked) {
			nodes[i] = *found
		}
		return nodes
	})
	for at, content := range added {
		more.known[ask{Path: at}] = &node{At: at, Text: &content}
	}
	return more
}

func (f *files) hasKustomization(folder string) bool {
	f.prepare(folder, kustomizationNames)
	return slices.ContainsFunc(kustomizationNames, func(name string) bool {
		found := f.look(below(folder, name))
		return found.isFile() || found.Lost != ""
	})
}

func (n *node) isFile() bool   { return n.Text != nil || n.Data != nil }
func (n *node) isFolder() bool { return n.At != "" && n.Lost == "" && !n.isFile() }

func (n *node) bytes() []byte {
	if n.Text != nil {
		return []byte(*n.Text)
	}
	return n.Data
}

// below joins a folder and a path that one of its files names. A path that leads out of the repository begins with two
// dots; the other side refuses it.
func below(folder, written string) string { return path.Join(folder, written) }

// fromRoot cleans a path that starts from the repository's root, with or without a slash.
func fromRoot(written string) string { return path.Clean(strings.TrimLeft(written, "/")) }

// isOutside tells a path that leads out of the repository.
func isOutside(at string) bool { return at == ".." || strings.HasPrefix(at, "../") }
