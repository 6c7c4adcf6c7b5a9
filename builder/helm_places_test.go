package main

import (
	"fmt"
	"strings"
	"testing"
)

// umbrellaChart uses one subchart under many aliases.
func umbrellaChart(aliases int) string {
	var files strings.Builder
	files.WriteString("-- app/Chart.yaml --\napiVersion: v2\nname: all\nversion: 1.0.0\ndependencies:\n")
	for i := range aliases {
		fmt.Fprintf(&files, "- {name: worker, alias: worker%d, version: 1.0.0, repository: 'file://../worker'}\n", i)
	}
	files.WriteString("-- worker/Chart.yaml --\n{apiVersion: v2, name: worker, version: 1.0.0}\n")
	for i := range 4 {
		fmt.Fprintf(&files, "-- worker/templates/%d.yaml --\n", i)
		fmt.Fprintf(&files, "{apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ .Chart.Name }}-%d'}}\n", i)
	}
	return files.String()
}

// Allocations measure the work, whatever the load of the machine.
func TestTheWorkOfABuildGrowsInProportionToTheAliasesOfAChart(t *testing.T) {
	allocations := func(aliases int) float64 {
		root := folderOf(t, umbrellaChart(aliases))
		return testing.AllocsPerRun(1, func() {
			lines := told(t, root, request{Tool: toolHelm})
			if count := strings.Count(lines, "worker/templates/3.yaml:"); count != aliases {
				t.Fatalf("%d aliases gave:\n%s", aliases, lines)
			}
		})
	}
	if few, many := allocations(10), allocations(40); many > 6*few {
		t.Errorf("4 times the aliases took %.1f times the allocations", many/few)
	}
}
