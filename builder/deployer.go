package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/strvals"
	"sigs.k8s.io/kustomize/api/types"
)

// unknown stands for a value that only the deployer knows.
const unknown = "${unknown}"

// deployerOptions are the options of Flux and Argo CD that regraft's own applications lack.
type deployerOptions struct {
	// Values are YAML texts. They win over the values files, and the inline values win over them.
	Values []string `json:"values"`
	// Parameters win over all other values.
	Parameters []parameter `json:"parameters"`
	// ReplacesDefaults makes the values files replace the chart's own.
	ReplacesDefaults bool `json:"replacesDefaults"`
	// HasPatterns lets the names of values files be patterns.
	HasPatterns bool `json:"hasPatterns"`
	// IgnoresMissing skips values files and components that do not exist.
	IgnoresMissing bool `json:"ignoresMissing"`
	SkipsSchema    bool `json:"skipsSchema"`
	// KeepsHelmAPIs adds the cluster's APIs to those that Helm knows, as `helm template` does.
	KeepsHelmAPIs bool `json:"keepsHelmApis"`
	// ShowsValues asks for a chart's merged values instead of its objects.
	ShowsValues bool `json:"showsValues"`
	// Kustomization adds to that of the folder.
	Kustomization *types.Kustomization `json:"kustomization"`
	PostRenderers []kustomizeOptions   `json:"postRenderers"`
	// MergesImages keeps the fields of a kustomization's image that the options leave out.
	MergesImages bool `json:"mergesImages"`
	// LacksVariables says that the deployer has more variables than the request.
	LacksVariables bool `json:"lacksVariables"`
	// Set is the spec of an ApplicationSet or a ResourceSet.
	Set record `json:"set"`
}

// parameter is the argument of one of Helm's flags for single values.
type parameter struct {
	Flag  string `json:"flag"`
	Name  string `json:"name"`
	Value string `json:"value"`
}

// valuesPaths gives the values files from the repository's root. A pattern leaves out the files that the list names itself.
func (h *helmBuild) valuesPaths() []string {
	var named, paths []string
	for _, written := range h.options.ValuesFiles {
		named = append(named, h.pathOf(written))
	}
	for _, at := range named {
		switch {
		case h.files.look(at).isFile():
			paths = append(paths, at)
		case h.pass.asked.Deployer.HasPatterns && strings.ContainsAny(at, "*?["):
			for _, found := range h.files.glob(at, false) {
				if !found.isFolder && !slices.Contains(named, found.path) && !slices.Contains(paths, found.path) {
					paths = append(paths, found.path)
				}
			}
		case !h.pass.asked.Deployer.IgnoresMissing:
			paths = append(paths, at)
		}
	}
	return paths
}

func (h *helmBuild) pathOf(written string) string {
	if strings.HasPrefix(written, "/") {
		return fromRoot(written)
	}
	return below(h.folder, written)
}

// mergeValues puts a deployer's values and parameters around the inline values.
func (h *helmBuild) mergeValues(merged, inline map[string]any) (map[string]any, []problem) {
	options := h.pass.asked.Deployer
	if options.ReplacesDefaults {
		h.chart.Values, merged = merged, map[string]any{}
	}
	for _, text := range options.Values {
		if wrong := h.pass.limits.checkEmbedded(h.chartFile(), text); wrong != nil {
			return nil, []problem{*wrong}
		}
		values, err := loader.LoadValues(strings.NewReader(text))
		if err != nil {
			return nil, []problem{invalidYAML(h.folder, err)}
		}
		merged = loader.MergeMaps(merged, values)
	}
	merged = loader.MergeMaps(merged, inline)
	for _, given := range options.Parameters {
		if h.setParameter(merged, given) != nil {
			return nil, []problem{h.invalid(fmt.Errorf("cannot set the parameter `%s`", given.Name))}
		}
	}
	return merged, nil
}

func (h *helmBuild) setParameter(values map[string]any, given parameter) error {
	switch given.Flag {
	case "set-string":
		return strvals.ParseIntoString(given.Name+"="+given.Value, values)
	case "set-literal":
		return strvals.ParseLiteralInto(given.Name+"="+given.Value, values)
	case "set-file":
		return strvals.ParseIntoFile(given.Name+"="+given.Value, values, func(file []rune) (any, error) {
			return string(h.files.look(h.pathOf(string(file))).bytes()), nil
		})
	}
	return strvals.ParseInto(given.Name+"="+given.Value, values)
}

// edit changes a kustomization as `kustomize edit` does.
func edit(k, edits *types.Kustomization) {
	k.NamePrefix, k.NameSuffix = cmp.Or(edits.NamePrefix, k.NamePrefix), cmp.Or(edits.NameSuffix, k.NameSuffix)
	k.Labels = append(k.Labels, edits.Labels...)
	k.Replicas = append(k.Replicas, edits.Replicas...)
	k.Patches = append(k.Patches, edits.Patches...)
	if k.CommonAnnotations == nil {
		k.CommonAnnotations = map[string]string{}
	}
	maps.Copy(k.CommonAnnotations, edits.CommonAnnotations)
}
