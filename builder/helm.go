package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	chartutil "helm.sh/helm/v4/pkg/chart/v2/util"
	"helm.sh/helm/v4/pkg/engine"
	release "helm.sh/helm/v4/pkg/release/v1"
	releaseutil "helm.sh/helm/v4/pkg/release/v1/util"
)

type helmOptions struct {
	Release   string `json:"release,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	// ValuesFiles start from the chart's folder; with a slash before them, from the repository's root. Later ones win.
	ValuesFiles []string        `json:"valuesFiles,omitempty"`
	ValuesFrom  []dataReference `json:"valuesFrom,omitempty"`
	// Values win over all files.
	Values map[string]any `json:"values,omitempty"`
	// KubeVersion replaces the version of the cluster, and APIVersions add to its APIs.
	KubeVersion string   `json:"kubeVersion,omitempty"`
	APIVersions []string `json:"apiVersions,omitempty"`
	SkipCRDs    bool     `json:"skipCrds,omitempty"`
	// SeedFile holds the secret behind random values, from the repository's root.
	SeedFile string `json:"seedFile,omitempty"`
	// Context is the release and the cluster that the build is for.
	Context chartContext `json:"context"`
	// keepsHook selects hooks by their events. Without it, those of installs and upgrades stay.
	keepsHook func([]release.HookEvent) bool
}

// release names as `helm template` has them.
const (
	defaultRelease   = "release-name"
	defaultNamespace = "default"
)

// helmBuild is the build of one chart.
type helmBuild struct {
	pass    *pass
	files   *files
	folder  string
	options helmOptions
	chart   *chart.Chart
	guesses guesses
	// namedAPIs are those that templates ask for by name.
	namedAPIs []string
	random    *random
	// drawPrefix tells apart the random values of several releases in one pass.
	drawPrefix string
	// lookups are the objects that each template asked for, and rendered is its text. A failed run has no texts.
	lookups  map[string][]objectKey
	rendered map[string]string
	// firstAlias holds, for each template of a further alias of a subchart, its name in the first alias.
	firstAlias map[string]string
	// withPlaces are the texts that have their places, and localSchemas those without a remote reference. Aliases share both.
	withPlaces, localSchemas map[string]bool

	// parsedCharts holds each Chart.yaml by its folder: every template and object asks for its place.
	parsedCharts map[string]chart.Metadata
}

func (p *pass) newHelmBuild(known guesses) *helmBuild {
	options := p.asked.Helm
	options.Release = cmp.Or(options.Release, defaultRelease)
	options.Namespace = cmp.Or(options.Namespace, defaultNamespace)
	return &helmBuild{
		pass: p, files: p.files, folder: p.asked.Path, options: options, guesses: known,
		random: newRandom(), lookups: map[string][]objectKey{}, firstAlias: map[string]string{},
		withPlaces: map[string]bool{}, localSchemas: map[string]bool{},
	}
}

// run runs the templates once.
func (h *helmBuild) run() ([]object, []problem) {
	p, options := h.pass, h.options
	// Each run finds the same warnings again.
	p.warnings = slices.Clone(h.guesses.warnings)
	values, problems := h.prepare()
	if len(problems) > 0 {
		return nil, problems
	}
	if p.asked.Deployer.ShowsValues {
		return []object{{Object: record{"values": values["Values"]}.encoded()}}, nil
	}
	random := newRandom(p.seed+p.seedSuffix, h.chart.Name(), options.Release, options.Namespace)
	h.random, random.firstAlias, random.prefix = random, h.firstAlias, h.drawPrefix
	random.isProbe = p.isProbe
	functions := random.functions()
	maps.Copy(functions, yamlWriters())
	maps.Copy(functions, yamlReaders())
	maps.Copy(functions, clocks(options.Context.now()))
	running := func() string { return random.runs[len(random.runs)-1].file }
	functions["lookup"] = func(_, kind, namespace, name string) map[string]any {
		return h.lookup(running(), objectKey{kind, namespace, name})
	}
	functions[reached] = func(template string) string {
		p.running(h.place(template).File)
		random.begin(template)
		h.showOccasion(values, template)
		return ""
	}
	functions[left] = func() string {
		random.end()
		h.showOccasion(values, running())
		return ""
	}
	p.ledger.attach(random, functions)
	h.addPlaces(h.chart)
	rendered, err := engine.Engine{CustomTemplateFuncs: functions}.RenderWithContext(context.Background(), h.chart, values)
	if err != nil && strings.Contains(err.Error(), errTooDeep.Error()) {
		return nil, []problem{*tooDeepAt(h.explain(err).Place)}
	} else if err != nil && strings.Contains(err.Error(), errTooManyValues.Error()) {
		return nil, []problem{*tooManyValuesAt(h.explain(err).Place)}
	} else if err != nil {
		return nil, []problem{h.explain(err)}
	}
	h.rendered = rendered
	objects, problems := h.objects(rendered)
	p.generated = random.texts
	if p.seed == "" && len(problems) == 0 {
		problems = h.predictable(random)
	}
	return objects, problems
}

// predictable warns of secrets that follow from the chart and its names alone.
func (h *helmBuild) predictable(random *random) []problem {
	var problems []problem
	for _, template := range slices.Sorted(maps.Keys(random.drawn)) {
		problems = append(problems, problem{
			Place:   h.place(template),
			Warning: true,
			Reason:  predictableSecret,
			Message: fmt.Sprintf("`%s` gives a value that anybody with this chart can compute", random.drawn[template]),
			Action:  "set `helm.seedFile` in the Application, or set the value yourself",
		})
	}
	return problems
}

// prepare reads the chart and its values.
func (h *helmBuild) prepare() (common.Values, []problem) {
	loaded, err := h.pass.loadChart(h.folder)
	if err != nil {
		return nil, []problem{h.invalid(err)}
	}
	h.chart = loaded
	if missing := h.missingDependencies(); len(missing) > 0 {
		return nil, missing
	}
	if loaded.Metadata.Type == "library" {
		return nil, []problem{{
			Place:   h.chartFile(),
			Reason:  "LibraryChart",
			Message: "is a library: it has no objects of its own",
			Action:  "deploy a chart that uses it instead",
		}}
	}
	values, problems := h.values()
	if len(problems) > 0 {
		return nil, problems
	}
	capabilities, err := h.capabilities()
	if err != nil {
		return nil, []problem{h.invalid(err)}
	}
	if err := chartutil.ProcessDependencies(loaded, values); err != nil {
		return nil, []problem{h.invalid(err)}
	}
	h.skipRemoteSchemas(loaded)
	release := common.ReleaseOptions{
		Name: h.options.Release, Namespace: h.options.Namespace, Revision: max(1, h.options.Context.Release.Revision),
	}
	all, err := util.ToRenderValuesWithSchemaValidation(loaded, values, release, capabilities, h.pass.asked.Deployer.SkipsSchema)
	if err != nil {
		return nil, []problem{{
			Place:   place{File: below(h.folder, valuesFile)},
			Reason:  "InvalidValues",
			Message: oneLine(refusedValue.ReplaceAllString(err.Error(), "the value $1")),
			Action:  "correct the values: the chart's `values.schema.json` says what it takes",
		}}
	}
	h.scan(all["Values"])
	capabilities.APIVersions = append(capabilities.APIVersions, h.ownAPIs()...)
	h.pass.assumed = h.assumptions(capabilities)
	return all, nil
}

// missingDependencies are those that Chart.yaml names and `charts/` does not have.
func (h *helmBuild) missingDependencies() []problem {
	var problems []problem
	for _, it := range h.chart.Metadata.Dependencies {
		if !hasDependency(h.chart, it.Name) {
			problems = append(problems, problem{
				Place:   h.dependencyPlace(it.Name),
				Reason:  "MissingDependency",
				Message: fmt.Sprintf("the chart needs `%s` %s, which is not in `%s`", it.Name, it.Version, below(h.folder, chartsFolder)),
				Action:  "run `helm dependency build` in the chart's folder, and commit `charts/`",
			})
		}
	}
	return problems
}

// values merges the values files, `valuesFrom` and the inline values.
func (h *helmBuild) values() (map[string]any, []problem) {
	merged := map[string]any{}
	for _, at := range h.valuesPaths() {
		found := h.files.look(at)
		if !found.isFile() {
			return nil, []problem{{
				Place:   place{File: at},
				Reason:  "MissingFile",
				Message: "is a values file that is not in the repository",
				Action:  "add it, or correct its name in the options of the build",
			}}
		}
		content, wrong := h.pass.openValues(at, found)
		if wrong != nil {
			return nil, []problem{*wrong}
		}
		values, err := loader.LoadValues(bytes.NewReader(content))
		if err != nil {
			return nil, []problem{invalidYAML(at, err)}
		}
		merged = loader.MergeMaps(merged, values)
	}
	values, problems := h.pass.referencedValues()
	if len(problems) > 0 {
		return nil, problems
	}
	return h.mergeValues(merged, values)
}

// openValues decrypts and checks a values file.
func (p *pass) openValues(at string, found *node) ([]byte, *problem) {
	content, wrong := p.decrypter.open(at, at, plainText(at, found.bytes()))
	if wrong != nil {
		return nil, wrong
	}
	return content, p.notAMap(at, content)
}

// addPlaces tells the random functions of all templates where they are.
func (h *helmBuild) addPlaces(in *chart.Chart) {
	// The aliases of a subchart share its templates. They keep the places of the first alias, which decide their random values.
	if slices.ContainsFunc(in.Templates, func(file *common.File) bool { return begunAs(file.Data) != "" }) {
		in.Templates = slices.Clone(in.Templates)
	}
	for i, template := range in.Templates {
		changed, name := *template, path.Join(in.ChartFullPath(), template.Name)
		if first := begunAs(template.Data); first != "" {
			h.firstAlias[name] = cmp.Or(h.firstAlias[first], first)
			changed.Data = slices.Concat([]byte(beginOf(name)), template.Data[len(beginOf(first)):])
		} else if beginOf(name) != "" || !h.withPlaces[string(template.Data)] {
			text := withPlaces(name, string(template.Data))
			changed.Data, h.withPlaces[text] = []byte(text), true
		}
		in.Templates[i] = &changed
	}
	for _, it := range in.Dependencies() {
		h.addPlaces(it)
	}
}

// refusedValue is a value that a schema refuses, which may be a password.
var refusedValue = regexp.MustCompile(`'(?:[^'\\\\]|\\\\.)*' (does not match pattern|is not valid)`)

// objects reads what the templates gave: first the definitions of kinds, then the rest in Helm's order, hooks last.
func (h *helmBuild) objects(rendered map[string]string) ([]object, []problem) {
	var objects []object
	var problems []problem
	if !h.options.SkipCRDs {
		objects, problems = h.definitions()
	}
	// Helm sorts whole files; the head of each document goes as a file of its own, so that it is known again.
	documents, byName := map[string]string{}, map[string]object{}
	// In order, so that a limit of the whole build is always broken by the same template.
	for _, name := range slices.Sorted(maps.Keys(rendered)) {
		if strings.HasSuffix(name, "NOTES.txt") {
			continue
		}
		found, wrong := h.documents(name, rendered[name])
		problems = append(problems, wrong...)
		for i, it := range found {
			key := fmt.Sprintf("%s#%06d", name, i)
			documents[key], byName[key] = head(it.Object), it
		}
	}
	if len(problems) > 0 {
		return nil, problems
	}
	hooks, manifests, err := releaseutil.SortManifests(documents, nil, releaseutil.InstallOrder)
	if err != nil {
		return nil, []problem{h.explain(err)}
	}
	for _, it := range manifests {
		objects = append(objects, byName[it.Name])
	}
	for _, it := range hooks {
		isKept := slices.ContainsFunc(it.Events, isForInstalls)
		if h.options.keepsHook != nil {
			isKept = h.options.keepsHook(it.Events)
		}
		if isKept {
			objects = append(objects, byName[it.Path])
		}
	}
	return objects, nil
}

// definitions reads all `crds/`. A chart and its subcharts may bring the same kind, which Helm allows: the topmost one wins.
func (h *helmBuild) definitions() (objects []object, problems []problem) {
	crds := h.chart.CRDObjects()
	depth := func(it chart.CRD) int { return strings.Count(it.Filename, "/charts/") }
	slices.SortStableFunc(crds, func(a, b chart.CRD) int {
		return cmp.Or(cmp.Compare(depth(a), depth(b)), cmp.Compare(a.Filename, b.Filename))
	})
	seen := map[string]bool{}
	for _, crd := range crds {
		found, wrong := h.documents(crd.Filename, string(crd.File.Data))
		problems = append(problems, wrong...)
		for _, it := range found {
			var named struct {
				Kind     string
				Metadata struct{ Name string }
			}
			isDefinition := json.Unmarshal(it.Object, &named) == nil && named.Kind == "CustomResourceDefinition"
			if name := named.Metadata.Name; !isDefinition || !seen[name] {
				seen[name] = seen[name] || isDefinition
				objects = append(objects, it)
			}
		}
	}
	return objects, problems
}

// isForInstalls tells the hooks that run when a release comes or changes. Others would undo it at once, or test it.
func isForInstalls(event release.HookEvent) bool {
	return slices.Contains([]release.HookEvent{
		release.HookPreInstall, release.HookPostInstall, release.HookPreUpgrade, release.HookPostUpgrade,
	}, event)
}

// head is as much of an object as Helm looks at. What is no object goes as it is: Helm says so.
func head(content json.RawMessage) string {
	var it struct {
		APIVersion json.RawMessage `json:"apiVersion,omitempty"`
		Kind       json.RawMessage `json:"kind,omitempty"`
		Metadata   struct {
			Name        json.RawMessage `json:"name,omitempty"`
			Annotations json.RawMessage `json:"annotations,omitempty"`
		} `json:"metadata"`
	}
	if json.Unmarshal(content, &it) != nil {
		return string(content)
	}
	written, err := json.Marshal(it)
	if err != nil {
		return string(content)
	}
	return string(written)
}

const separator = "---"

// split gives the documents of a text as Helm does: what follows the separator on its line belongs to the next one.
func split(text string) []string {
	var parts []string
	start := 0
	for from := 0; ; {
		at := strings.Index(text[from:], separator)
		if at < 0 {
			return append(parts, text[start:])
		}
		at += from
		if at > 0 && text[at-1] != '\n' {
			from = at + 1
			continue
		}
		parts = append(parts, text[start:at])
		start = len(text) - len(strings.TrimLeft(text[at+len(separator):], " \t"))
		from = start
	}
}

// topmost begins an object: a key that is not indented.
var topmost = regexp.MustCompile(`(?m)^\w`)

// documents reads one file that templates gave. Where as many documents came out as the template has, each is known there
// by its line.
func (h *helmBuild) documents(name, text string) ([]object, []problem) {
	var objects []object
	var problems []problem
	parts := split(text)
	lines := h.documentLines(name, len(parts))
	for i, part := range parts {
		if strings.TrimSpace(part) == "" {
			continue
		}
		at := h.place(name)
		if lines != nil {
			at.Line, at.Column = lines[i], 1
		}
		// Helm ends each document with a line of its own, which a text at its end (`|`) takes in.
		// It also drops the white space before the first line, except in `crds/`.
		if strings.Contains(name, "/templates/") {
			part = strings.TrimLeftFunc(part, unicode.IsSpace)
		} else if i < len(parts)-1 {
			// Helm does not split those files, so only their last document gets that line.
			part = strings.TrimSuffix(part, "\n")
		}
		converted, wrong, err := h.pass.limits.renderedToJSON(at, part)
		if wrong != nil {
			return nil, []problem{*wrong}
		}
		if err != nil {
			problems = append(problems, problem{
				Place:   at,
				Reason:  "InvalidYaml",
				Message: fmt.Sprintf("document %d from this template is not valid YAML: %s", i+1, yamlMessage(err)),
				Action:  "correct the template, or the values that it writes",
			})
			continue
		}
		if string(converted) != "null" {
			objects = append(objects, object{Object: converted, Origin: at})
		}
	}
	return objects, problems
}

// documentLines gives the line where each document of a template begins, if it has as many.
func (h *helmBuild) documentLines(name string, count int) []int {
	source := h.files.look(h.place(name).File)
	if !source.isFile() {
		return nil
	}
	text := string(plainText(name, source.bytes()))
	parts := split(text)
	if len(parts) != count {
		return nil
	}
	lines := make([]int, count)
	line := 1
	for i, part := range parts {
		lines[i] = line
		if key := topmost.FindStringIndex(part); key != nil {
			lines[i] += strings.Count(part[:key[0]], "\n")
		}
		line += strings.Count(part, "\n")
	}
	return lines
}
