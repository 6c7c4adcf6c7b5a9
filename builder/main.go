// Builds folders of kustomize and Helm for regraft, one after the other, until its input ends.
//
//	request ─> build ─> objects with their origin, or problems
//	             │ ▲
//	       paths ▼ │ what stands there
//	           the other side
//
// It opens no file, no connection and no program: everything comes through its input, and it gives up the right to more
// before the first build. A build that takes too long or too much memory is named, and ends the process.
package main

import (
	"encoding/json"
	"io"
	"log"
	"log/slog"
	"os"
	"time"

	// Templates name time zones, and no file can be opened for them.
	_ "time/tzdata"
)

func main() {
	time.Local = time.UTC
	if err := quiet(); err != nil {
		log.Fatal(err)
	}
	if len(os.Args) == 2 && os.Args[1] == signatureCommand {
		if err := serveSignature(os.Stdin, os.Stdout); err != nil {
			log.Fatal(err)
		}
		return
	}
	line := newLine(os.Stdin, os.Stdout)
	allowed := allowedMemory()
	unconfined, err := confine(allowed)
	if err != nil {
		log.Fatal(err)
	}
	line.say(message{Ready: &ready{Protocol: protocol, Unconfined: unconfined}})
	for {
		var asked request
		line.hear(&asked)
		watch := newWatch(line, asked, allowed.build)
		answer := build(asked, newFiles(line.look), watch.running)
		watch.stop()
		line.say(message{Built: &answer})
		tidy()
	}
}

// quiet keeps the remarks of libraries from whoever reads the error output: there only the runtime speaks, when it dies.
func quiet() error {
	nowhere, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	os.Stderr = nowhere
	log.SetOutput(io.Discard)
	slog.SetDefault(slog.New(slog.DiscardHandler))
	return nil
}

// look asks the other side what stands at paths.
func (l *line) look(asked []ask) []node {
	l.say(message{Look: asked})
	var found []node
	l.hear(&found)
	if len(found) != len(asked) {
		l.end("the answer to %d questions has %d nodes", len(asked), len(found))
	}
	return found
}

func (l *line) hear(into any) {
	if err := json.Unmarshal(<-l.heard, into); err != nil {
		l.end("a message cannot be read: %v", err)
	}
}
