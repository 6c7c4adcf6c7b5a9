package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"text/template"

	yaml "go.yaml.in/yaml/v3"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	"helm.sh/helm/v4/pkg/chart/loader/archive"
	jsonyaml "sigs.k8s.io/yaml"
)

// kustomize and Helm expand aliases and copy nested values without a bound, so a small file can use up the time or the
// memory of a build. These checks refuse such input before the tools see it, with the reasons that plain manifests get.
const (
	tooDeep       = "TooDeep"
	tooManyValues = "TooManyValues"

	// maxDepth is the limit of plain manifests. The deepest CRD schemas in use stay below 60 levels.
	maxDepth = 100
	// maxAliasedValues bounds the values that the aliases of one file add: kustomize needs seconds for that many.
	maxAliasedValues = 100_000
	// maxAliasedBytes bounds the text that they add: ten of the largest objects that a cluster stores.
	maxAliasedBytes = 16 << 20
	// aliasFactor lets the aliases of a whole build add that much, and this many times what its files write out. Otherwise
	// many small files would add what one may not.
	aliasFactor = 2
	// maxObjectBytes bounds the memory that the built objects take in regraft. Plain manifests have the same limit.
	maxObjectBytes = 256 << 20
	// valueBytes and mapBytes are what regraft needs for each value, and besides for each map.
	valueBytes, mapBytes = 32, 600
	// largeFileBytes is the size from which a file is the likely cause if the build runs out of memory or time.
	largeFileBytes = 1 << 20
	// maxCopiedBytes bounds what the `copy` operations of one JSON patch add. Each can double an object.
	maxCopiedBytes = 1 << 20
)

func init() { jsonpatch.AccumulatedCopySizeLimit = maxCopiedBytes }

func tooDeepAt(at place) *problem {
	return &problem{
		Place: at, Reason: tooDeep, Message: fmt.Sprintf("is nested deeper than %d levels", maxDepth), Action: "flatten it",
		isCertain: true,
	}
}

func tooManyValuesAt(at place) *problem {
	return &problem{
		Place: at, Reason: tooManyValues, Action: "use fewer aliases, or split the file", isCertain: true,
		Message: fmt.Sprintf("its aliases expand to more than %d values or %d MiB", maxAliasedValues, maxAliasedBytes>>20),
	}
}

// limits checks the YAML that one pass reads: each text alone, and the aliases of all texts together. The zero value is ready.
type limits struct {
	// running hears of each large file before it is parsed.
	running func(file string)
	// counted are the texts in aliased and written. A pass may read one several times.
	counted          map[countedText]bool
	aliased, written extent
}

type countedText struct {
	at     place
	digest [sha256.Size]byte
}

// checkFile checks the YAML or JSON of a file. It leaves other mistakes to the reader of the file.
func (l *limits) checkFile(file string, content []byte) *problem {
	return l.check(place{File: file}, content)
}

// checkEmbedded checks YAML inside a string, such as an inline patch.
func (l *limits) checkEmbedded(at place, text string) *problem {
	wrong := l.check(at, []byte(text))
	if wrong != nil {
		wrong.Place = at
	}
	return wrong
}

func (l *limits) check(at place, content []byte) *problem {
	if l.running != nil && len(content) >= largeFileBytes {
		l.running(at.File)
	}
	text := expansion{file: at.File, anchors: map[*yaml.Node]extent{}}
	if wrong := text.measureAll(content); wrong != nil || text.aliased.values == 0 {
		return wrong
	}
	key := countedText{at, sha256.Sum256(content)}
	if l.counted[key] {
		return nil
	}
	aliased, written := l.aliased.plus(text.aliased), l.written.plus(text.written)
	if aliased.values > maxAliasedValues+aliasFactor*written.values || aliased.bytes > maxAliasedBytes+aliasFactor*written.bytes {
		wrong := tooManyValuesAt(at)
		wrong.Message = "together with those of the files before it, " + wrong.Message
		wrong.Action = "use fewer aliases, or split the application"
		return wrong
	}
	if l.counted == nil {
		l.counted = map[countedText]bool{}
	}
	l.counted[key], l.aliased, l.written = true, aliased, written
	return nil
}

func (e *expansion) measureAll(content []byte) *problem {
	if _, isWithinLimits := blockToJSON(string(content)); isWithinLimits {
		return nil
	}
	decoder := yaml.NewDecoder(bytes.NewReader(content))
	for {
		var document yaml.Node
		if err := decoder.Decode(&document); err != nil {
			if strings.Contains(err.Error(), "exceeded max depth") {
				return tooDeepAt(place{File: e.file})
			}
			return nil
		}
		if _, wrong := e.measure(&document, -1); wrong != nil {
			return wrong
		}
	}
}

// extent is the size of a value with its aliases expanded.
type extent struct{ values, bytes, depth int }

func (e extent) plus(other extent) extent {
	return extent{e.values + other.values, e.bytes + other.bytes, max(e.depth, other.depth)}
}

// expansion measures the documents of one file without expanding them.
type expansion struct {
	file    string
	anchors map[*yaml.Node]extent
	// aliased is what the aliases add to what is written out.
	aliased, written extent
}

func (e *expansion) measure(node *yaml.Node, depth int) (extent, *problem) {
	at := place{File: e.file, Line: node.Line, Column: node.Column}
	if node.Kind == yaml.AliasNode {
		// An anchor that is still open contains its own alias.
		size, isClosed := e.anchors[node.Alias]
		if !isClosed || depth+size.depth > maxDepth {
			return size, tooDeepAt(at)
		}
		e.aliased = e.aliased.plus(size)
		if e.aliased.values > maxAliasedValues || e.aliased.bytes > maxAliasedBytes {
			return size, tooManyValuesAt(at)
		}
		return size, nil
	}
	size := extent{values: 1, bytes: len(node.Value)}
	e.written = e.written.plus(size)
	if depth > maxDepth {
		return size, tooDeepAt(at)
	}
	for _, child := range node.Content {
		inner, wrong := e.measure(child, depth+1)
		if wrong != nil {
			return size, wrong
		}
		size = extent{size.values + inner.values, size.bytes + inner.bytes, max(size.depth, inner.depth+1)}
	}
	if node.Anchor != "" {
		e.anchors[node] = size
	}
	return size, nil
}

// checkKustomization checks the patches and plugin configurations that a kustomization holds as strings.
func (l *limits) checkKustomization(k *kustomization) *problem {
	for field, list := range fields(k.root) {
		if !slices.Contains(listsOfPathsOrText, field.Value) && !slices.Contains(listsWithPath, field.Value) {
			continue
		}
		for _, item := range list.Content {
			if patch := get(item, "patch"); patch != nil {
				item = patch
			}
			if item.Kind == yaml.AliasNode {
				item = item.Alias
			}
			if wrong := l.checkEmbedded(k.at(item), item.Value); wrong != nil {
				return wrong
			}
		}
	}
	return nil
}

// chartDataFiles are the files that Helm parses when it loads a chart.
var chartDataFiles = []string{chartFile, valuesFile, schemaFile, "Chart.lock", "requirements.yaml", "requirements.lock"}

// checkChartFiles checks a chart and the charts in it, packed ones too.
func (l *limits) checkChartFiles(folder string, files []*archive.BufferedFile) *problem {
	for _, file := range files {
		var wrong *problem
		parent := path.Dir(file.Name)
		isOfChart := parent == "." || path.Base(path.Dir(parent)) == chartsFolder
		if isOfChart && slices.Contains(chartDataFiles, path.Base(file.Name)) {
			wrong = l.checkFile(below(folder, file.Name), file.Data)
		} else if path.Base(parent) == chartsFolder && path.Ext(file.Name) == ".tgz" {
			// Helm reports a damaged archive.
			packed, _ := archive.LoadArchiveFiles(bytes.NewReader(file.Data))
			wrong = l.checkChartFiles(below(folder, file.Name), packed)
		}
		if wrong != nil {
			return wrong
		}
	}
	return nil
}

// renderedToJSON converts one document of a chart within the limits. Few documents need the second parse that checks those.
func (l *limits) renderedToJSON(at place, document string) (converted []byte, wrong *problem, err error) {
	if converted, isRead := blockToJSON(document + "\n"); isRead {
		return converted, nil, nil
	}
	if mayHaveAliases(document) {
		if wrong := l.checkEmbedded(at, document); wrong != nil {
			return nil, wrong, nil
		}
	}
	// Without aliases the cost follows the length, and the parser has its own bound on nesting.
	converted, err = jsonyaml.YAMLToJSON([]byte(document + "\n"))
	if err != nil || measureJSON(converted).depth > maxDepth {
		wrong = l.checkEmbedded(at, document)
	}
	return converted, wrong, err
}

var (
	anchorName = regexp.MustCompile(`&[\w-]+`)
	aliasName  = regexp.MustCompile(`\*[\w-]+`)
)

// mayHaveAliases reports whether a name follows both `&` and `*`. The descriptions of most CRDs have both characters.
func mayHaveAliases(document string) bool {
	anchors := map[string]bool{}
	for _, anchor := range anchorName.FindAllString(document, -1) {
		anchors[anchor[1:]] = true
	}
	isUTF16 := strings.Contains(document, "\x00")
	return isUTF16 || slices.ContainsFunc(aliasName.FindAllString(document, -1), func(alias string) bool { return anchors[alias[1:]] })
}

// maxWrittenDepth bounds what a template writes as YAML, whose size grows with the square of the depth. It is above maxDepth,
// because the text may end up inside a string.
const maxWrittenDepth = 500

var errTooDeep = errors.New("the value is nested too deeply to write it as YAML")

// yamlWriters are Helm's functions of the same names, with a bound.
func yamlWriters() template.FuncMap {
	bounded := func(marshal func(any) ([]byte, error), reportsErrors bool) func(any) (string, error) {
		return func(value any) (string, error) {
			if isDeeper(reflect.ValueOf(value), maxWrittenDepth) {
				return "", errTooDeep
			}
			written, err := marshal(value)
			if err != nil && !reportsErrors {
				return "", nil
			}
			return strings.TrimSuffix(string(written), "\n"), err
		}
	}
	pretty := func(value any) ([]byte, error) {
		var written bytes.Buffer
		encoder := yaml.NewEncoder(&written)
		encoder.SetIndent(2)
		err := encoder.Encode(value)
		return written.Bytes(), err
	}
	return template.FuncMap{
		"toYaml": bounded(jsonyaml.Marshal, false), "mustToYaml": bounded(jsonyaml.Marshal, true), "toYamlPretty": bounded(pretty, false),
	}
}

var errTooManyValues = errors.New("the YAML that the template parses expands to too much")

// yamlReaders are Helm's functions of the same names, with the limits of a file. Like those, they return other errors as data.
func yamlReaders() template.FuncMap {
	check := func(text string) error {
		if mayHaveAliases(text) && new(limits).checkEmbedded(place{}, text) != nil {
			return errTooManyValues
		}
		return nil
	}
	return template.FuncMap{
		"fromYaml": func(text string) (map[string]any, error) {
			read := map[string]any{}
			if err := check(text); err != nil {
				return nil, err
			}
			if err := jsonyaml.Unmarshal([]byte(text), &read); err != nil {
				read["Error"] = err.Error()
			}
			return read, nil
		},
		"fromYamlArray": func(text string) ([]any, error) {
			read := []any{}
			if err := check(text); err != nil {
				return nil, err
			}
			if err := jsonyaml.Unmarshal([]byte(text), &read); err != nil {
				read = []any{err.Error()}
			}
			return read, nil
		},
	}
}

func isDeeper(value reflect.Value, levels int) bool {
	if value.Kind() == reflect.Interface {
		value = value.Elem()
	}
	if value.Kind() == reflect.Map || value.Kind() == reflect.Slice {
		for _, inner := range value.Seq2() {
			if levels == 0 || isDeeper(inner, levels-1) {
				return true
			}
		}
	}
	return false
}

// checkObjects checks the built objects: patches, templates and variables can nest what was flat, and multiply what was small.
func checkObjects(objects []object) []problem {
	var problems []problem
	total := 0
	for _, built := range objects {
		size := measureJSON(built.Object)
		if size.depth > maxDepth+1 {
			problems = append(problems, *tooDeepAt(built.Origin))
		}
		if total += size.bytes; total > maxObjectBytes {
			return append(problems, problem{
				Place: built.Origin, Reason: tooManyValues, Action: "split the application, or look for a loop that is too long",
				Message: fmt.Sprintf("the objects up to here take more than %d MiB of memory", maxObjectBytes>>20),
			})
		}
	}
	return problems
}

// measureJSON returns the depth of a value, and the bytes that it takes once regraft has parsed it.
func measureJSON(content []byte) extent {
	size := extent{bytes: len(content)}
	depth, isInString := 0, false
	for i := 0; i < len(content); i++ {
		switch char := content[i]; {
		case char == '\\':
			i++
		case char == '"':
			isInString = !isInString
		case isInString:
		case char == '{' || char == '[':
			depth++
			size.depth = max(size.depth, depth)
			size.bytes += valueBytes
			if char == '{' {
				size.bytes += mapBytes
			}
		case char == ',' || char == ':':
			size.bytes += valueBytes
		case char == '}' || char == ']':
			depth--
		}
	}
	return size
}
