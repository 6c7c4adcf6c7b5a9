package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"
	"unicode/utf8"

	"sigs.k8s.io/yaml"
)

const (
	// timedRuns is how often each side builds a chart. The mean counts, because the time to find an RSA key is luck.
	timedRuns = 8
	// maxRepeats bounds the further runs of Helm that show which texts are random.
	maxRepeats = 2
	// maxRatio is the goal for the builder's processor time, as a multiple of Helm's.
	maxRatio = 1.2
)

// timeCharts prints a table of processor times, and reports whether all charts meet the goal with equal objects.
func timeCharts(roots []string) bool {
	fmt.Println("| Chart | Objects | Helm | regraft | Ratio | Result |\n|---|---|---|---|---|---|")
	isMet := true
	for _, root := range roots {
		for _, folder := range spaced(folders(root), *most) {
			if isThere(filepath.Join(folder, "Chart.yaml")) {
				isMet = timeChart(folder) && isMet
			}
		}
	}
	return isMet
}

func timeChart(folder string) bool {
	byHelm, byBuilder, err := timeBoth(folder)
	real, helmErr := printedObjects(byHelm.printed)
	ours, builderErr := byName(byBuilder.objects)
	var verdict string
	if err = errors.Join(err, helmErr, builderErr); err == nil {
		verdict, err = compareObjects(folder, real, ours)
	}
	if err != nil {
		fmt.Printf("| %s | | | | | FAILED: %s |\n", filepath.Base(folder), short(err))
		return false
	}
	ratio := byBuilder.processorTime.Seconds() / byHelm.processorTime.Seconds()
	fmt.Printf("| %s | %d | %d ms | %d ms | %.2f | %s |\n", filepath.Base(folder), len(ours),
		byHelm.processorTime.Milliseconds(), byBuilder.processorTime.Milliseconds(), ratio, verdict)
	return (verdict == equal || verdict == random) && ratio <= maxRatio
}

// timeBoth returns the mean time of each side, with the output of its first run.
func timeBoth(folder string) (byHelm, byBuilder timedBuild, err error) {
	for run := range timedRuns {
		real, helmErr := timeHelm(folder, releaseName(run))
		ours, builderErr := timeBuilder(folder, releaseName(run))
		if err := errors.Join(helmErr, builderErr); err != nil {
			return byHelm, byBuilder, err
		}
		if run == 0 {
			byHelm.printed, byBuilder.objects = real.printed, ours.objects
		}
		byHelm.processorTime += real.processorTime / timedRuns
		byBuilder.processorTime += ours.processorTime / timedRuns
	}
	return byHelm, byBuilder, nil
}

// releaseName differs in each run. The builder derives keys from the name, so it searches for other primes each time, as Helm does.
func releaseName(run int) string { return fmt.Sprintf("release-%d", run) }

// compareObjects returns the verdict on the objects of the first run.
func compareObjects(folder string, real, ours map[string]any) (string, error) {
	verdict, details := equal, differences(real, ours)
	for repeat := 0; len(details) > 0 && repeat < maxRepeats; repeat++ {
		build, helmErr := timeHelm(folder, releaseName(0))
		again, err := printedObjects(build.printed)
		if err := errors.Join(helmErr, err); err != nil {
			return "", err
		}
		withoutRandom(real, again, ours)
		verdict, details = random, differences(real, ours)
	}
	if len(details) > 0 {
		verdict = fmt.Sprintf("%s in %d objects: %s", differs, len(details), details[0])
	}
	return verdict, nil
}

// timedBuild is the result of one process. Helm prints YAML, and the builder gives objects.
type timedBuild struct {
	printed       []byte
	objects       []json.RawMessage
	processorTime time.Duration
}

func processorTime(ended *os.ProcessState) time.Duration {
	return ended.UserTime() + ended.SystemTime()
}

func byName(objects []json.RawMessage) (map[string]any, error) {
	named := map[string]any{}
	for len(objects) > 0 {
		var object map[string]any
		var list struct{ Items []json.RawMessage }
		if err := errors.Join(json.Unmarshal(objects[0], &object), json.Unmarshal(objects[0], &list)); err != nil {
			return nil, err
		}
		objects = append(objects[1:], list.Items...)
		if object != nil && list.Items == nil {
			named[nameOf(object)] = object
		}
	}
	return named, nil
}

func printedObjects(printed []byte) (map[string]any, error) {
	var objects []json.RawMessage
	for _, part := range separator.Split(string(printed), -1) {
		object, err := yaml.YAMLToJSON([]byte(part))
		if err != nil {
			return nil, err
		}
		if !removalHook.Match(object) {
			objects = append(objects, object)
		}
	}
	return byName(objects)
}

func timeHelm(folder, release string) (timedBuild, error) {
	var errorOutput bytes.Buffer
	command := exec.Command(*helm, append(helmArguments(folder), "--name-template", release)...)
	command.Stderr = &errorOutput
	printed, err := command.Output()
	if err != nil {
		return timedBuild{}, fmt.Errorf("helm: %w: %s", err, errorOutput.String())
	}
	return timedBuild{printed: printed, processorTime: processorTime(command.ProcessState)}, nil
}

// timeBuilder starts a builder for one chart, with an empty environment as regraft does.
func timeBuilder(folder, release string) (timedBuild, error) {
	command := exec.Command(*builder)
	command.Env = []string{}
	to, inErr := command.StdinPipe()
	from, outErr := command.StdoutPipe()
	if err := errors.Join(inErr, outErr, command.Start()); err != nil {
		return timedBuild{}, err
	}
	objects, err := serveChart(folder, release, to, from)
	if err := errors.Join(err, to.Close(), command.Wait()); err != nil {
		return timedBuild{}, fmt.Errorf("builder: %w", err)
	}
	return timedBuild{objects: objects, processorTime: processorTime(command.ProcessState)}, nil
}

// serveChart plays regraft's part of the protocol in ../wire.go, with the chart's parent folder as the repository.
func serveChart(folder, release string, to io.Writer, from io.Reader) ([]json.RawMessage, error) {
	folder, err := filepath.Abs(folder)
	for err == nil {
		var message struct {
			Look  []struct{ Path string }
			Built *struct {
				Objects  []struct{ Object json.RawMessage }
				Problems []struct {
					Warning bool
					Message string
				}
			}
		}
		if err := receive(from, &message); err != nil {
			return nil, err
		}
		switch {
		case message.Built != nil:
			var objects []json.RawMessage
			for _, built := range message.Built.Objects {
				objects = append(objects, built.Object)
			}
			for _, problem := range message.Built.Problems {
				if !problem.Warning {
					return nil, errors.New(problem.Message)
				}
			}
			return objects, nil
		case message.Look != nil:
			var nodes []map[string]any
			for _, asked := range message.Look {
				nodes = append(nodes, nodeAt(filepath.Dir(folder), asked.Path))
			}
			err = send(to, nodes)
		default:
			err = send(to, map[string]any{
				"path": filepath.Base(folder), "tool": "helm", "patienceMs": time.Minute.Milliseconds(),
				"helm": map[string]any{"release": release, "kubeVersion": *kubeVersion},
			})
		}
	}
	return nil, err
}

// nodeAt describes a file or a folder. The node is empty if neither can be read.
func nodeAt(root, path string) map[string]any {
	at := filepath.Join(root, path)
	if content, err := os.ReadFile(at); err == nil && utf8.Valid(content) {
		return map[string]any{"at": path, "text": string(content)}
	} else if err == nil {
		return map[string]any{"at": path, "data": content}
	}
	entries, err := os.ReadDir(at)
	if err != nil {
		return map[string]any{}
	}
	var names []map[string]any
	for _, entry := range entries {
		info, err := os.Stat(filepath.Join(at, entry.Name()))
		names = append(names, map[string]any{"name": entry.Name(), "folder": err == nil && info.IsDir()})
	}
	return map[string]any{"at": path, "names": names}
}

func send(to io.Writer, message any) error {
	body, err := json.Marshal(message)
	if err == nil {
		_, err = to.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	}
	return err
}

func receive(from io.Reader, message any) error {
	var length uint32
	if err := binary.Read(from, binary.BigEndian, &length); err != nil {
		return err
	}
	return json.NewDecoder(io.LimitReader(from, int64(length))).Decode(message)
}
