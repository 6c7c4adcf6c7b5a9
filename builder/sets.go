package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/Masterminds/sprig/v3"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"sigs.k8s.io/yaml"
)

// filesAnnotation lists the files that a generator read for an Application, one a line.
const filesAnnotation = "regraft.dev/files"

// set fills the templates of an ApplicationSet or a ResourceSet. A parameter from outside Git gives the text `unknown`.
type set struct {
	files     *files
	spec      record
	templates *template.Template
	// isPartial says that a generator reads something else than this branch.
	isPartial bool
}

func (p *pass) newSet() *set {
	functions := sprig.HermeticTxtFuncMap()
	maps.Copy(functions, yamlWriters())
	fromYAML := mustDecode[any]
	maps.Copy(functions, template.FuncMap{"normalize": normalize, "slugify": slugify, "fromYaml": fromYAML, "fromYamlArray": fromYAML})
	s, dig := &set{files: p.files, spec: p.asked.Deployer.Set}, functions["dig"].(func(...any) (any, error))
	functions["dig"] = func(arguments ...any) (any, error) {
		if s.isPartial && len(arguments) > 2 {
			arguments[len(arguments)-2] = unknown
		}
		return dig(arguments...)
	}
	s.templates = template.New("").Funcs(functions)
	return s
}

// objects reports any mistake in the set as one problem. The deployer's own status has the details.
func (s *set) objects() (objects []object, problems []problem) {
	defer func() {
		if broken := recover(); broken != nil {
			problems = []problem{{Reason: "InvalidSet", Message: oneLine(fmt.Sprint(broken)), Action: "correct its templates or generators"}}
		}
	}()
	return append(s.applications(), s.resources()...), nil
}

// applications gives the Applications of an ApplicationSet.
func (s *set) applications() (objects []object) {
	for _, generator := range s.spec.records("generators") {
		form := s.spec.at("template")
		for kind := range generator {
			form = loader.MergeMaps(form, withoutEmpty(generator.at(kind).at("template")))
		}
		for _, found := range s.generate(generator, nil) {
			application := record(s.fill(map[string]any(form), found.parameters).(map[string]any))
			application["apiVersion"], application["kind"] = "argoproj.io/v1alpha1", "Application"
			made := object{Object: application.encoded()}
			if patch := mustDecode[record](s.text(s.spec.text("templatePatch"), found.parameters)); patch != nil {
				made.Object = must(jsonpatch.MergePatch(made.Object, patch.encoded()))
			}
			made.annotate(filesAnnotation, strings.Join(found.files, "\n"))
			objects = append(objects, made)
		}
	}
	return objects
}

// resources gives the objects of a ResourceSet, whose `inputs` include those of its providers.
func (s *set) resources() (objects []object) {
	var inputs map[string]any
	s.templates.Delims("<<", ">>").Funcs(template.FuncMap{"inputs": func() any { return inputs }})
	seen := map[string]bool{}
	for _, step := range append(s.spec.records("steps"), s.spec) {
		var texts []string
		for _, resource := range step.records("resources") {
			texts = append(texts, string(must(yaml.Marshal(resource))))
		}
		for _, text := range append(texts, step.text("resourcesTemplate")) {
			for _, inputs = range s.spec.records("inputs") {
				for _, document := range split(must(s.execute(text, nil))) {
					made := mustDecode[record](document)
					isOff := made.at("metadata").at("annotations").text("fluxcd.controlplane.io/reconcile") == "disabled"
					if made != nil && !isOff && !seen[made.identity()] {
						seen[made.identity()], objects = true, append(objects, object{Object: made.encoded()})
					}
				}
			}
		}
	}
	return objects
}

func (s *set) fill(value any, parameters record) any {
	switch value := value.(type) {
	case map[string]any:
		filled := map[string]any{}
		for key, inner := range value {
			filled[s.text(key, parameters)] = s.fill(inner, parameters)
		}
		return filled
	case []any:
		filled := slices.Clone(value)
		for i, item := range value {
			filled[i] = s.fill(item, parameters)
		}
		return filled
	case string:
		return s.text(value, parameters)
	}
	return value
}

var (
	action = regexp.MustCompile(`\{\{.*?\}\}`)
	// blockEnd closes a condition or a loop.
	blockEnd = regexp.MustCompile(`\{\{-?\s*end\b`)
	// plainAction only names a parameter.
	plainAction = regexp.MustCompile(`^\{\{\s*(\.?)([\w./\[\]-]+)\s*\}\}$`)
)

// text fills one string. If its template fails as a whole, each action gets a try of its own.
func (s *set) text(text string, parameters record) string {
	if !strings.Contains(text, "{{") {
		return text
	}
	if s.isGo() {
		if filled, err := s.execute(text, parameters); err == nil || !s.isPartial {
			return must(filled, err)
		}
	}
	return action.ReplaceAllStringFunc(text, func(written string) string {
		if s.isGo() {
			if filled, err := s.execute(written, parameters); err == nil {
				return filled
			}
			return unknown
		}
		// Argo CD passes other actions on, for the templates of a chart.
		if name := plainAction.FindStringSubmatch(written); name != nil && name[1] == "" {
			if value, isSet := flat(parameters)[name[2]]; isSet {
				return value
			} else if s.isPartial {
				return unknown
			}
		}
		return written
	})
}

func (s *set) isGo() bool { return s.spec["goTemplate"] == true }

func (s *set) execute(text string, parameters map[string]any) (string, error) {
	var filled strings.Builder
	// A parameter that regraft lacks must not get a default. Only a condition may go without it.
	missing := "missingkey=default"
	if s.isPartial && !blockEnd.MatchString(text) {
		missing = "missingkey=error"
	}
	parsed, err := s.templates.New(text).Option(missing).Parse(text)
	if err == nil {
		err = parsed.Execute(&filled, parameters)
	}
	return strings.ReplaceAll(filled.String(), "<no value>", unknown), err
}

// flat gives all values as text, by their keys joined with dots.
func flat(parameters map[string]any) map[string]string {
	all := map[string]string{}
	var add func(path string, value any)
	add = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for key, inner := range value {
				add(path+"."+key, inner)
			}
		case []any:
			for i, item := range value {
				add(fmt.Sprint(path, ".", i), item)
			}
		default:
			all[path[1:]] = fmt.Sprint(value)
		}
	}
	add("", parameters)
	return all
}

// withoutEmpty drops the fields that the template of a generator has only because the API requires them.
func withoutEmpty(fields record) map[string]any {
	kept := map[string]any{}
	for key, value := range fields {
		if inner := fields.at(key); inner != nil {
			kept[key] = withoutEmpty(inner)
		} else if value != "" {
			kept[key] = value
		}
	}
	return kept
}

var notInName, notInSlug = regexp.MustCompile(`[^a-z0-9.-]`), regexp.MustCompile(`[^a-z0-9_]+`)

func normalize(name string) string {
	return strings.Trim(notInName.ReplaceAllString(strings.ToLower(name), "-"), "-.")
}

// slugify takes the text last. The deployers cut long ones, each in its own way.
func slugify(arguments ...any) string {
	slug := strings.Trim(notInSlug.ReplaceAllString(strings.ToLower(arguments[len(arguments)-1].(string)), "-"), "-_")
	if limit, _ := arguments[0].(int); len(slug) > cmp.Or(limit, 50) {
		return unknown
	}
	return slug
}

func mustDecode[T any](text string) (value T) {
	if wrong := new(limits).checkEmbedded(place{}, text); wrong != nil {
		panic(wrong)
	}
	if err := json.Unmarshal(must(yaml.YAMLToJSON([]byte(text))), &value); err != nil {
		panic(err)
	}
	return value
}

// must ends the build at an error, which `objects` reports.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
