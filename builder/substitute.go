package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/fluxcd/pkg/envsubst"
	"sigs.k8s.io/yaml"
)

// substituteOptions fill in `${NAME}` in the objects, as Flux does after a build.
type substituteOptions struct {
	Variables map[string]string `json:"variables,omitempty"`
	From      []dataReference   `json:"from,omitempty"`
	// Strict refuses a name that has neither a value nor a default.
	Strict bool `json:"strict,omitempty"`
}

// switchedOff as a label or annotation with the value `disabled` keeps an object as it is.
const switchedOff = "kustomize.toolkit.fluxcd.io/substitute"

var variableName = regexp.MustCompile(`^[_[:alpha:]][_[:alpha:][:digit:]]*$`)

// substitute gives the objects with their variables filled in. Without variables it changes nothing, like Flux, unless
// a strict build expected some from `substituteFrom`.
func substitute(objects []object, options substituteOptions, folder string) ([]object, []problem) {
	if len(options.Variables) == 0 && (!options.Strict || len(options.From) == 0) {
		return objects, nil
	}
	values := make(map[string]string, len(options.Variables))
	for name, value := range options.Variables {
		if !variableName.MatchString(name) {
			return nil, []problem{{
				Place:   place{File: folder},
				Reason:  "InvalidVariable",
				Message: fmt.Sprintf("`%s` is no name for a variable", oneLine(name)),
				Action:  "use letters, digits and `_`, with no digit first",
			}}
		}
		values[name] = strings.ReplaceAll(value, "\n", "")
	}
	var problems []problem
	filled := make([]object, 0, len(objects))
	for _, it := range objects {
		var err error
		if it.Object, err = fill(it.Object, values, options.Strict); err != nil {
			problems = append(problems, problem{
				Place:   it.Origin,
				Reason:  "InvalidVariable",
				Message: oneLine(err.Error()),
				Action:  "give the variable a value or a default, `${NAME:=default}`; `$${NAME}` stays as it is",
			})
		}
		filled = append(filled, it)
	}
	if len(problems) > 0 {
		return nil, problems
	}
	return filled, nil
}

func fill(content []byte, values map[string]string, strict bool) ([]byte, error) {
	if !strings.Contains(string(content), "$") {
		return content, nil
	}
	// Values are put into the text, so what they are quoted by matters: it has to be YAML as Flux writes it.
	text, err := yaml.JSONToYAML(content)
	if err != nil || isSwitchedOff(content) {
		return content, err
	}
	filled, err := envsubst.Eval(string(text), func(name string) (string, bool) {
		value, ok := values[name]
		return value, ok || !strict
	})
	if err != nil {
		return content, err
	}
	changed, err := yaml.YAMLToJSON([]byte(filled))
	if err != nil {
		return content, errors.New("with the variables filled in, the object is no YAML: " + yamlMessage(err))
	}
	return changed, nil
}

func isSwitchedOff(content []byte) bool {
	var it struct {
		Metadata struct{ Labels, Annotations map[string]string }
	}
	// What cannot be read so has no such label.
	_ = yaml.Unmarshal(content, &it)
	return it.Metadata.Labels[switchedOff] == "disabled" || it.Metadata.Annotations[switchedOff] == "disabled"
}
