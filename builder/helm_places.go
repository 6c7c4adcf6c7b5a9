package main

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"

	chart "helm.sh/helm/v4/pkg/chart/v2"
	yaml3 "sigs.k8s.io/kustomize/kyaml/yaml"
	"sigs.k8s.io/yaml"
)

// place gives the file of a template that Helm names by its chart: `shop/charts/redis/templates/a.yaml`. What an archive
// holds is named as if that were a folder.
func (h *helmBuild) place(template string) place {
	_, rest, _ := strings.Cut(template, "/")
	folder := h.folder
	for {
		inner, ok := strings.CutPrefix(rest, chartsFolder+"/")
		if !ok {
			return place{File: below(folder, rest)}
		}
		name, left, _ := strings.Cut(inner, "/")
		folder, rest = h.dependencyFolder(folder, name), left
	}
}

func (h *helmBuild) dependencyFolder(folder, name string) string {
	local := ""
	for _, it := range h.metadata(folder).Dependencies {
		if it.Alias == name || it.Name == name {
			name = it.Name
			local, _ = strings.CutPrefix(it.Repository, "file://")
			break
		}
	}
	charts := below(folder, chartsFolder)
	for _, entry := range h.files.list(charts).Names {
		at := below(charts, entry.Name)
		isArchive := !entry.Folder && strings.HasPrefix(entry.Name, name+"-") && path.Ext(entry.Name) == ".tgz"
		if isArchive || entry.Folder && h.metadata(at).Name == name {
			return at
		}
	}
	return below(folder, local)
}

func (h *helmBuild) metadata(folder string) chart.Metadata {
	metadata, isParsed := h.parsedCharts[folder]
	if isParsed {
		return metadata
	}
	// Helm has read it already, or says what is wrong with it.
	_ = yaml.Unmarshal(h.files.look(below(folder, chartFile)).bytes(), &metadata)
	if h.parsedCharts == nil {
		h.parsedCharts = map[string]chart.Metadata{}
	}
	h.parsedCharts[folder] = metadata
	return metadata
}

func (h *helmBuild) chartFile() place { return place{File: below(h.folder, chartFile)} }

// dependencyPlace is where Chart.yaml names a dependency.
func (h *helmBuild) dependencyPlace(name string) place {
	at := h.chartFile()
	content := h.files.look(at.File).bytes()
	named := regexp.MustCompile(`name:\s*["']?` + regexp.QuoteMeta(name) + `["']?\s*(,|}|$)`)
	isBelow := false
	for i, line := range strings.Split(string(content), "\n") {
		isBelow = isBelow || strings.HasPrefix(line, "dependencies:")
		if found := named.FindStringIndex(strings.TrimRight(line, "\r")); isBelow && found != nil {
			at.Line, at.Column = i+1, found[0]+1
			break
		}
	}
	return at
}

// Where Helm says that a template fails: `shop/templates/a.yaml:12:3`.
var templatePlace = regexp.MustCompile(`([\w.-]+/[^\s:()]+):(\d+)(?::(\d+))?`)

// explain says which template failed, and why. Helm tells the way there as well, the innermost last.
func (h *helmBuild) explain(err error) problem {
	told := err.Error()
	found := problem{Place: h.chartFile(), Reason: "TemplateFailed", Message: oneLine(told), Action: "correct the template, or the values that it reads"}
	if all := templatePlace.FindAllStringSubmatch(told, -1); all != nil {
		at := all[len(all)-1]
		found.Place = h.place(at[1])
		found.Place.Line, _ = strconv.Atoi(at[2])
		found.Place.Column, _ = strconv.Atoi(at[3])
		if found.Place.Line == 1 {
			found.Place.Column = max(0, found.Place.Column-len(beginOf(at[1])))
		}
	}
	if _, message, ok := strings.Cut(told, "): "); ok {
		found.Message = oneLine(message)
	} else if lines := strings.Split(strings.TrimSpace(told), "\n"); len(lines) > 1 {
		found.Message = oneLine(lines[len(lines)-1])
	}
	found.isCertain = strings.HasPrefix(told, "parse error")
	found.Message = strings.ReplaceAll(found.Message, placed, "")
	return found
}

// invalid is a chart that cannot be read. Helm names neither file nor line, so this looks for a file that is not what it has
// to be.
func (h *helmBuild) invalid(err error) problem {
	if wrong, ok := errors.AsType[*problem](err); ok {
		return *wrong
	}
	for asked, found := range h.files.known {
		if name := path.Base(asked.Path); found.isFile() && (name == chartFile || name == valuesFile) {
			if wrong := h.pass.notAMap(asked.Path, plainText(name, found.bytes())); wrong != nil {
				return *wrong
			}
		}
	}
	return problem{
		Place:   h.chartFile(),
		Reason:  "InvalidChart",
		Message: oneLine(err.Error()),
		Action:  "correct the chart: `helm lint` checks it",
	}
}

// notAMap says why a file has no fields.
func (p *pass) notAMap(file string, content []byte) *problem {
	if wrong := p.limits.checkFile(file, content); wrong != nil {
		return wrong
	}
	var document yaml3.Node
	if err := yaml3.Unmarshal(content, &document); err != nil {
		wrong := invalidYAML(file, err)
		return &wrong
	}
	if len(document.Content) == 0 || document.Content[0].Kind == yaml3.MappingNode || document.Content[0].Tag == "!!null" {
		return nil
	}
	return &problem{
		Place:     place{File: file, Line: document.Content[0].Line, Column: document.Content[0].Column},
		Reason:    "InvalidValues",
		Message:   "is not a map",
		Action:    "write `name: value` on each line",
		isCertain: true,
	}
}

func invalidYAML(file string, err error) problem {
	found := problem{Place: place{File: file}, Reason: "InvalidYaml", Message: yamlMessage(err), Action: "correct the file"}
	if at := yamlLine.FindStringSubmatch(yamlTold(err)); at != nil {
		found.Place.Line, _ = strconv.Atoi(at[1])
		found.Place.Column = 1
		if strings.HasPrefix(found.Message, "did not find expected") {
			// These the parser counts from 0.
			found.Place.Line++
		}
	}
	return found
}

var yamlLine = regexp.MustCompile(`^line (\d+): `)

// yamlMark begins what the parser says.
const yamlMark = "yaml: "

// yamlMessage is what the parser says, without the names of functions that called it.
func yamlMessage(err error) string { return oneLine(yamlLine.ReplaceAllString(yamlTold(err), "")) }

func yamlTold(err error) string {
	told := err.Error()
	if at := strings.LastIndex(told, yamlMark); at >= 0 {
		return told[at+len(yamlMark):]
	}
	return told
}

// maxTold bounds a message in bytes: errors may repeat what they read.
const maxTold = 500

func oneLine(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > maxTold {
		text = fmt.Sprintf("%s…", strings.ToValidUTF8(text[:maxTold], ""))
	}
	return text
}
