package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

var variable = regexp.MustCompile(`\$\{([A-Za-z_]\w*)`)

const fleet = `apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: here}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: app}
spec: {path: app, clusters: [here], namespace: default, postBuild: {substitute: %s}}
`

// compareVariables fills the variables in the output of kustomize with regraft and with `flux envsubst`. Every second
// variable stays unset, so that defaults count too.
func compareVariables(printed []byte) (verdict string, details []string) {
	values, seen := map[string]string{}, map[string]bool{}
	var environment []string
	for _, match := range variable.FindAllStringSubmatch(string(printed), -1) {
		if name := match[1]; !seen[name] && len(seen)%2 == 0 {
			values[name] = fmt.Sprintf("value-%d", len(seen))
			environment = append(environment, name+"="+values[name])
		}
		seen[match[1]] = true
	}
	written, _ := json.Marshal(values)
	root := temporary(map[string][]byte{"app/all.yaml": printed, ".regraft/fleet.yaml": fmt.Appendf(nil, fleet, written)})
	defer os.RemoveAll(root)
	ours, ourErr := rendered(root)
	return judge(ours, ourErr, func() ([]byte, error) {
		var filled, kept []string
		for _, part := range separator.Split(string(printed), -1) {
			// Flux's controller honours this mark; its command does not.
			if strings.Contains(part, "kustomize.toolkit.fluxcd.io/substitute: disabled") {
				kept = append(kept, part)
			} else {
				filled = append(filled, part)
			}
		}
		command := exec.Command(*flux, "envsubst")
		command.Env, command.Stdin = environment, strings.NewReader(strings.Join(filled, "---"))
		out, err := command.Output()
		return append(out, "---\n"+strings.Join(kept, "---")...), err
	})
}
