package main

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
	"unicode/utf16"

	"helm.sh/helm/v4/pkg/chart/loader/archive"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	chartutil "helm.sh/helm/v4/pkg/chart/v2/util"
	"helm.sh/helm/v4/pkg/ignore"
)

const (
	chartFile    = "Chart.yaml"
	valuesFile   = "values.yaml"
	chartsFolder = "charts"
)

// maxNesting bounds folders within folders of a chart.
const maxNesting = 32

// loadChart reads a chart from its folder, and from their folders the dependencies that it names by `file://`: Helm wants
// a copy of those in `charts/`, and gives the same objects then. `from` are the folders of the charts that need it.
func (p *pass) loadChart(folder string, from ...string) (*chart.Chart, error) {
	read, err := chartFiles(p.files, folder)
	if err != nil {
		return nil, err
	}
	if wrong := p.limits.checkChartFiles(folder, read); wrong != nil {
		return nil, wrong
	}
	for _, file := range read {
		isOfChart := func(it *archive.BufferedFile) bool { return it.Name == below(path.Dir(file.Name), chartFile) }
		if path.Base(file.Name) == valuesFile && slices.ContainsFunc(read, isOfChart) {
			var wrong *problem
			if file.Data, wrong = p.decrypter.open(below(folder, file.Name), valuesFile, file.Data); wrong != nil {
				return nil, wrong
			}
		}
	}
	loaded, err := loader.LoadFiles(read)
	if err != nil {
		return nil, err
	}
	for _, dependency := range loaded.Metadata.Dependencies {
		local, isLocal := strings.CutPrefix(dependency.Repository, "file://")
		if !isLocal || hasDependency(loaded, dependency.Name) {
			continue
		}
		at := below(folder, local)
		if at == folder || slices.Contains(from, at) {
			return nil, fmt.Errorf("the dependency %s leads back to `%s`, which needs it", dependency.Name, at)
		}
		leavesRemote := remoteMount.MatchString(folder) && !remoteMount.MatchString(at)
		if leavesRemote || !p.files.look(below(at, chartFile)).isFile() {
			continue
		}
		other, err := p.loadChart(at, append(slices.Clip(from), folder)...)
		if err != nil {
			return nil, fmt.Errorf("dependency %s: %w", dependency.Name, err)
		}
		if version := other.Metadata.Version; !chartutil.IsCompatibleRange(dependency.Version, version) {
			return nil, fmt.Errorf("the chart asks for %s %s, and `%s` has %s", dependency.Name, dependency.Version, at, version)
		}
		loaded.AddDependency(other)
	}
	sortDependencies(loaded)
	return loaded, nil
}

// sortDependencies gives the charts in `charts/` an order: Helm takes the first one that fits, and reads them in any.
func sortDependencies(of *chart.Chart) {
	all := of.Dependencies()
	slices.SortFunc(all, func(a, b *chart.Chart) int {
		return cmp.Or(strings.Compare(a.Name(), b.Name()), strings.Compare(b.Metadata.Version, a.Metadata.Version))
	})
	of.SetDependencies(all...)
	for _, it := range all {
		sortDependencies(it)
	}
}

func hasDependency(of *chart.Chart, name string) bool {
	for _, it := range of.Dependencies() {
		if it.Name() == name {
			return true
		}
	}
	return false
}

// chartFiles reads all files of a chart but those that `.helmignore` names.
func chartFiles(files *files, folder string) ([]*archive.BufferedFile, error) {
	rules := ignore.Empty()
	if written := files.look(below(folder, ignore.HelmIgnore)); written.isFile() {
		parsed, err := ignore.Parse(bytes.NewReader(written.bytes()))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", ignore.HelmIgnore, err)
		}
		rules = parsed
	}
	rules.AddDefaults()
	var names []string
	folders := []string{"."}
	for depth := 0; len(folders) > 0; depth++ {
		if depth > maxNesting {
			return nil, fmt.Errorf("`%s` has more than %d nested folders", folder, maxNesting)
		}
		var asked []ask
		for _, it := range folders {
			asked = append(asked, ask{Path: below(folder, it), List: true})
		}
		var next []string
		for i, listed := range files.all(asked) {
			for _, entry := range listed.Names {
				name := path.Join(folders[i], entry.Name)
				switch {
				case rules.Ignore(name, info{entry}):
				case entry.Folder:
					next = append(next, name)
				default:
					names = append(names, name)
				}
			}
		}
		folders = next
	}
	return contents(files, folder, names)
}

func contents(files *files, folder string, names []string) ([]*archive.BufferedFile, error) {
	asked := make([]ask, len(names))
	for i, name := range names {
		asked[i].Path = below(folder, name)
	}
	read := make([]*archive.BufferedFile, 0, len(names))
	for i, found := range files.all(asked) {
		if found.Lost != "" {
			return nil, fmt.Errorf("`%s` %s", asked[i].Path, found.Lost)
		}
		if !found.isFile() {
			return nil, fmt.Errorf("`%s` is a broken link", asked[i].Path)
		}
		read = append(read, &archive.BufferedFile{Name: names[i], Data: plainText(names[i], found.bytes())})
	}
	return read, nil
}

// plainText takes off what editors put before a text. Helm does the same for UTF-8 only; what it reads as YAML or as a template
// can be UTF-16 here, as in all other manifests.
func plainText(name string, data []byte) []byte {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(data, []byte("\ufeff")):
		return data[len("\ufeff"):]
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}):
		order = binary.LittleEndian
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}):
		order = binary.BigEndian
	}
	if order == nil || !slices.Contains([]string{".yaml", ".yml", ".tpl"}, path.Ext(name)) {
		return data
	}
	units := make([]uint16, 0, len(data)/2)
	for rest := data[2:]; len(rest) >= 2; rest = rest[2:] {
		units = append(units, order.Uint16(rest))
	}
	return []byte(string(utf16.Decode(units)))
}

// info is as much of a file's information as the rules of `.helmignore` look at.
type info struct{ entry }

func (i info) Name() string     { return i.entry.Name }
func (i info) IsDir() bool      { return i.Folder }
func (info) Size() int64        { return 0 }
func (info) Mode() fs.FileMode  { return 0 }
func (info) ModTime() time.Time { return epoch }
func (info) Sys() any           { return nil }
