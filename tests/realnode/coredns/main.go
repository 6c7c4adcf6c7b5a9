// Command coredns is CoreDNS with only the plugins that answer for the Services and pods of a cluster.
//
// The other plugins import the libraries of many clouds, which take minutes to compile. Keep the versions in go.mod equal to
// those of tests/controlplane: both then share their compiled packages.
package main

import (
	"github.com/coredns/coredns/coremain"
	_ "github.com/coredns/coredns/plugin/bind"
	_ "github.com/coredns/coredns/plugin/kubernetes"
)

func main() {
	coremain.Run()
}
