// Encrypts YAML files in place with a new age key, and prints that key. regraft's scenarios run it.
package main

import (
	"fmt"
	"os"

	"filippo.io/age"
	"regraft.dev/builder/sopstest"
)

func main() {
	key := sopstest.Must(age.GenerateX25519Identity())
	for _, file := range os.Args[1:] {
		encrypted := sopstest.YAML(key, string(sopstest.Must(os.ReadFile(file))))
		sopstest.Must(0, os.WriteFile(file, []byte(encrypted), 0o600))
	}
	fmt.Println(key)
}
