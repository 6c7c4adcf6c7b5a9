package main

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
)

// `lookup` reads no cluster, so that one commit always gives the same objects. At an upgrade, many charts need it to find their
// own Secret: without it they fail, or leave a password empty. So a template that changes with the occasion finds the Secrets and
// ConfigMaps that an install of the same chart gives. keep.go puts the live passwords into those.
//
// Guarantee: a template sees an install at an upgrade only if it still fails or loses a generated Secret. A warning names it.

const (
	upgradeNotRendered = "UpgradeNotRendered"
	// maxRuns bounds the runs of a chart's templates. Each may fail at one more template that calls `lookup`.
	maxRuns = 32
)

// lookupMode is the help that a template gets at an upgrade. Each mode is further from a build without a cluster.
type lookupMode int

const (
	findsNothing lookupMode = iota
	findsInstalled
	seesInstall
)

// objectKey names the object that `lookup` asks for.
type objectKey struct{ kind, namespace, name string }

// lookup notes what a template asked for, and answers in the mode of that template.
func (h *helmBuild) lookup(template string, key objectKey) map[string]any {
	h.lookups[template] = append(h.lookups[template], key)
	installed, isInstalled := h.guesses.installed[key]
	if !isInstalled || h.guesses.modes[template] != findsInstalled {
		return map[string]any{}
	}
	found := installed.decoded()
	found.at("metadata")["namespace"] = key.namespace
	if plain := found.at("stringData"); plain != nil {
		// The API server returns only `data`.
		data := map[string]any{}
		maps.Copy(data, found.at("data"))
		for name := range plain {
			data[name] = toBase64(plain.text(name))
		}
		found["data"] = data
		delete(found, "stringData")
	}
	return found
}

// upgradeWithLookups runs the templates again until each has the help that it needs. `h` is the first run of the upgrade.
func (h *helmBuild) upgradeWithLookups(objects []object, problems []problem) ([]object, []problem) {
	p, known := h.pass, h.guesses
	install := p.newHelmBuild(known)
	install.options.Context.Release.Occasion, install.options.Context.Release.Revision = "install", 1
	installed, installProblems := install.run()
	known.installed, known.modes = h.findable(installed), map[string]lookupMode{}
	for run := 1; run < maxRuns && h.raiseModes(known, install, problems); run++ {
		h = p.newHelmBuild(known)
		objects, problems = h.run()
	}
	p.generated = slices.Concat(install.random.texts, h.random.texts)
	if hasError(problems) {
		return objects, problems
	}
	for _, template := range slices.Sorted(maps.Keys(known.modes)) {
		if known.modes[template] == seesInstall {
			problems = append(problems, problem{
				Place: h.place(template), Warning: true, Reason: upgradeNotRendered,
				Message: "sees an install, because at an upgrade it needs an object that `lookup` does not find",
				Action:  "set what it looks up in the chart's values",
			})
		}
	}
	// A password that a template copies from the install needs a seed too.
	for _, found := range installProblems {
		if isPredictable(found) && !slices.Contains(problems, found) {
			problems = append(problems, found)
		}
	}
	return append(objects, h.omitted(objects)...), problems
}

// findable returns the Secrets and ConfigMaps among some objects.
func (h *helmBuild) findable(objects []object) map[objectKey]object {
	found := map[objectKey]object{}
	for _, built := range objects {
		fields := built.decoded()
		if kind := fields.text("kind"); (kind == "Secret" || kind == "ConfigMap") && fields.name() != "" {
			found[objectKey{kind, cmp.Or(fields.at("metadata").text("namespace"), h.options.Namespace), fields.name()}] = built
		}
	}
	return found
}

var writesSecret = regexp.MustCompile(`(?m)^kind:\s*["']?Secret\b`)

// raiseModes gives more help to the templates that needed it in this run, and reports whether there were any.
func (h *helmBuild) raiseModes(known guesses, install *helmBuild, problems []problem) (isRaised bool) {
	// After a failure, the templates that were running are still on the stack.
	var failed string
	for _, running := range h.random.runs {
		if len(h.lookups[running.file]) > 0 {
			failed = running.file
		}
	}
	for template, keys := range h.lookups {
		isOfTemplate := func(found problem) bool { return !found.Warning && found.Place.File == h.place(template).File }
		hasFailed := template == failed || h.rendered != nil && slices.ContainsFunc(problems, isOfTemplate)
		differs := h.rendered != nil && h.rendered[template] != install.rendered[template]
		canFind := slices.ContainsFunc(keys, func(key objectKey) bool { return known.installed[key].Object != nil })
		losesSecret := differs && !canFind && writesSecret.MatchString(h.rendered[template]) &&
			install.random.drawn[template] != "" && h.random.drawn[template] == ""
		switch mode := known.modes[template]; {
		case mode == findsNothing && canFind && (hasFailed || differs):
			known.modes[template], isRaised = findsInstalled, true
		case mode != seesInstall && (hasFailed || losesSecret):
			known.modes[template], isRaised = seesInstall, true
		}
	}
	return isRaised
}

// omitted returns the objects that a template left out because it found them. regraft would prune them otherwise.
func (h *helmBuild) omitted(objects []object) []object {
	var omitted []object
	present := h.findable(objects)
	for _, template := range slices.Sorted(maps.Keys(h.lookups)) {
		for _, key := range h.lookups[template] {
			installed, isInstalled := h.guesses.installed[key]
			isOwn := isInstalled && installed.Origin.File == h.place(template).File
			if isOwn && h.guesses.modes[template] == findsInstalled && present[key].Object == nil {
				omitted, present[key] = append(omitted, installed), installed
			}
		}
	}
	return omitted
}
