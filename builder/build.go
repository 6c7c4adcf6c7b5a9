package main

import (
	"fmt"
	"slices"
)

// build builds one folder. If it decrypts anything, further passes find the objects and messages that depend on secrets.
func build(asked request, files *files, running func(file string)) built {
	newPass := func(with *decryption) *pass {
		return &pass{asked: asked, files: files, running: running, decrypter: newDecrypter(with), limits: limits{running: running}}
	}
	first, reseeded := newPass(asked.Decryption), newPass(asked.Decryption)
	reseeded.seedSuffix = " again"
	answer := first.run()
	answer.Reads, answer.Assumed = first.reads, first.assumed
	if slices.ContainsFunc(answer.Problems, isPredictable) && !first.showsSecret(answer.Objects) {
		probe := newPass(asked.Decryption)
		probe.seedSuffix, probe.isProbe = reseeded.seedSuffix, true
		if !needsSeed(answer.Objects, probe.run().Objects) {
			answer.Problems = slices.DeleteFunc(answer.Problems, isPredictable)
		}
	}
	if len(first.decrypter.opened) == 0 {
		return answer
	}
	if asked.Decryption == nil {
		return first.notDecrypted(answer)
	}
	public := newPass(nil).run()
	publicObjects := public.Objects
	if len(publicObjects) == 0 && len(answer.Objects) > 0 {
		// The schema of a chart may refuse a placeholder, for example as too short for a password.
		unchecked := newPass(nil)
		unchecked.asked.Deployer.SkipsSchema = true
		publicObjects = unchecked.run().Objects
	}
	answer.SecretReferences = secretReferences(answer.Objects, publicObjects)
	if len(answer.Objects) == 0 || first.seed == "" {
		return first.markConfidential(answer, public)
	}
	other := reseeded.run()
	answer = first.markConfidential(first.markGenerated(answer, other), public)
	if asked.Existing == nil || hasError(answer.Problems) {
		return answer
	}
	return first.keepExisting(answer, other, func() *pass { return newPass(asked.Decryption) })
}

// pass is one run of the tools over a folder.
type pass struct {
	asked     request
	files     *files
	running   func(file string)
	decrypter *decrypter
	limits    limits
	// reads and assumed are those of the answer.
	reads   chartReads
	assumed string
	// seed is the secret behind the random values of a chart. A seedSuffix gives other values.
	seed, seedSuffix string
	// isProbe is true if the objects are only compared with others, and then dropped.
	isProbe bool
	// generated are the texts that the chart drew from the seed.
	generated []string
	ledger    ledger
	// warnings are about input that the pass left unchecked.
	warnings []problem
}

// run reports a panic as a problem of the folder: libraries panic on input that they did not expect.
func (p *pass) run() (answer built) {
	defer func() {
		if broken := recover(); broken != nil {
			answer = built{Problems: []problem{{
				Place:   place{File: p.asked.Path},
				Reason:  "BuildFailed",
				Message: fmt.Sprintf("%s was aborted: %s", p.asked.Tool, oneLine(fmt.Sprint(broken))),
				Action:  "run it by hand on this folder, and correct what it finds",
			}}}
		}
	}()
	objects, problems := p.objects()
	if !hasError(problems) {
		problems = append(problems, p.decrypter.openEmbedded(objects)...)
	}
	if hasError(problems) {
		return built{Problems: problems}
	}
	variables, wrong := p.variables()
	if len(wrong) > 0 {
		return built{Problems: wrong}
	}
	objects, wrong = p.substitute(withoutLists(objects), variables)
	if excess := checkObjects(objects); len(excess) > 0 {
		return built{Problems: excess}
	}
	if left := leftEncrypted(objects); len(left) > 0 {
		return built{Problems: left}
	}
	return built{Objects: objects, Problems: slices.Concat(problems, p.warnings, wrong)}
}

func (p *pass) objects() ([]object, []problem) {
	switch p.asked.Tool {
	case toolKustomize:
		return p.folder(p.asked.Path, p.asked.Kustomize)
	case toolSOPS:
		return p.manifest(p.asked.Path)
	case toolHelm:
		objects, problems := p.helm()
		for _, options := range append(p.asked.Deployer.PostRenderers, p.asked.Kustomize) {
			if len(objects) > 0 && !options.isEmpty() && !p.asked.Deployer.ShowsValues {
				var wrong []problem
				objects, wrong = p.postRender(objects, options)
				problems = append(problems, wrong...)
			}
		}
		return objects, problems
	case toolSet:
		return p.newSet().objects()
	}
	panic(fmt.Sprintf("there is no tool `%s`", p.asked.Tool))
}

func hasError(problems []problem) bool {
	return slices.ContainsFunc(problems, func(it problem) bool { return !it.Warning })
}
