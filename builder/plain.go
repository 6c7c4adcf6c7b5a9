package main

import (
	"bytes"
	"fmt"
	"path"
	"strings"

	"sigs.k8s.io/yaml"
)

// manifest reads the objects of one file.
func (p *pass) manifest(file string) ([]object, []problem) {
	found := p.files.look(file)
	content := plainText(file, found.bytes())
	if wrong := p.limits.checkFile(found.At, content); wrong != nil {
		return nil, []problem{*wrong}
	}
	plain, wrong := p.decrypter.openManifest(found.At, content)
	if wrong != nil {
		return nil, []problem{*wrong}
	}
	documents, err := readDocuments(plain)
	if err != nil {
		return nil, []problem{invalidYAML(found.At, err)}
	}
	// Lines count in the file as it is committed.
	written, _ := readDocuments(content)
	var objects []object
	for i, document := range documents {
		if root := document.Content[0]; get(root, "kind") == nil && get(root, "apiVersion") == nil {
			continue
		}
		it := object{Origin: place{File: found.At}}
		if i < len(written) {
			it.Origin.Line, it.Origin.Column = written[i].Content[0].Line, written[i].Content[0].Column
		}
		text, err := writeYAML(documents[i : i+1])
		if err == nil {
			it.Object, err = yaml.YAMLToJSON(text)
		}
		if err != nil {
			return nil, []problem{invalidYAML(found.At, err)}
		}
		objects = append(objects, it)
	}
	return objects, nil
}

// folder builds a folder with kustomize. Like Flux, it generates a kustomization if the folder has none.
func (p *pass) folder(folder string, options kustomizeOptions) ([]object, []problem) {
	if p.files.hasKustomization(folder) || !p.files.look(folder).isFolder() {
		return p.kustomize(p.files, folder, options)
	}
	resources := p.manifestsBelow(folder, ".", map[string]bool{})
	if len(resources) == 0 {
		return nil, nil
	}
	return p.withKustomization(folder, resources, map[string]string{}, options)
}

// manifestsBelow lists the manifests, and the folders that have their own kustomization. Links may lead in circles, so
// it takes each file and folder once.
func (p *pass) manifestsBelow(root, inner string, seen map[string]bool) []string {
	var resources []string
	listed := p.files.list(below(root, inner))
	seen[listed.At] = true
	for _, entry := range listed.Names {
		name, extension := path.Join(inner, entry.Name), strings.ToLower(path.Ext(entry.Name))
		isYAML := extension == ".yaml" || extension == ".yml"
		// A name without an extension may be a submodule or a lost link to a folder.
		if strings.HasPrefix(entry.Name, ".") || !entry.Folder && !isYAML && extension != ".json" && extension != "" {
			continue
		}
		found := p.files.look(below(root, name))
		isJSON := extension == ".json" && bytes.Contains(found.bytes(), []byte(`"apiVersion"`))
		switch {
		case found.At != "" && seen[found.At]:
		case found.isFolder() && !p.files.hasKustomization(found.At):
			resources = append(resources, p.manifestsBelow(root, name, seen)...)
		case isYAML || isJSON || !found.isFile():
			seen[found.At] = true
			resources = append(resources, "./"+name)
		}
	}
	return resources
}

// postRender applies the kustomize options to the objects of a chart, as Flux's `postRenderers` do.
func (p *pass) postRender(objects []object, options kustomizeOptions) ([]object, []problem) {
	var resources []string
	added, origins := map[string]string{}, map[string]place{}
	for i, it := range withoutLists(objects) {
		name := fmt.Sprintf(".rendered-%d.json", i)
		resources = append(resources, name)
		added[below(p.asked.Path, name)], origins[below(p.asked.Path, name)] = string(it.Object), it.Origin
	}
	objects, problems := p.withKustomization(p.asked.Path, resources, added, options)
	for i, it := range objects {
		if origin, isRendered := origins[it.Origin.File]; isRendered {
			objects[i].Origin = origin
		}
	}
	return objects, problems
}

// withKustomization builds a folder as if it had the added files, and a kustomization with these resources.
func (p *pass) withKustomization(folder string, resources []string, added map[string]string, options kustomizeOptions) ([]object, []problem) {
	file := below(p.files.look(folder).At, kustomizationNames[0])
	added[file] = string(record{"resources": resources}.encoded())
	objects, problems := p.kustomize(p.files.with(added), folder, options)
	for i, it := range problems {
		if _, isAdded := added[it.Place.File]; isAdded {
			problems[i].Place = place{File: folder}
			problems[i].Action = "correct the file or `kustomize` in the Application; list files that are not manifests in `exclude`"
		}
	}
	return objects, problems
}
