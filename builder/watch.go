package main

import (
	"fmt"
	"path"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// idleMax is what the process may keep between builds, in bytes.
	idleMax = 96 << 20
	// lookEvery is short beside the time in which a template fills the memory.
	lookEvery = 20 * time.Millisecond
)

// watch ends a build that takes too much, and names the template that did. Nothing can stop one otherwise.
type watch struct {
	line  *line
	asked request
	// memoryMax ends the build, in bytes.
	memoryMax uint64
	current   atomic.Value
	done      chan struct{}
}

func newWatch(line *line, asked request, memoryMax uint64) *watch {
	w := &watch{line: line, asked: asked, memoryMax: memoryMax, done: make(chan struct{})}
	w.current.Store("")
	go w.run()
	return w
}

// running says which file the build is at. The other side hears it too, because one huge allocation ends this process
// before the watch can speak.
func (w *watch) running(file string) {
	if before := w.current.Swap(file); before != file && file != "" && w.asked.ReportsFiles {
		w.line.say(message{Running: file})
	}
}

func (w *watch) stop() { close(w.done) }

func (w *watch) run() {
	limit := processorTime() + time.Duration(w.asked.PatienceMs)*time.Millisecond
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		select {
		case <-w.done:
			return
		case <-tick.C:
			if processorTime() > limit {
				w.end("TooSlow", fmt.Sprintf("takes more than %d ms of CPU time", w.asked.PatienceMs))
			}
			if memory() > w.memoryMax {
				w.end("TooLarge", fmt.Sprintf("takes more than %d MiB of memory", w.memoryMax>>20))
			}
		}
	}
}

func (w *watch) end(reason, told string) {
	at := w.current.Load().(string)
	if at == "" {
		at = path.Clean(w.asked.Path)
	}
	w.line.sayLast(message{Built: &built{Ends: true, Problems: []problem{{
		Place: place{File: at}, Reason: reason, Message: told,
		Action: "look for a loop, or a number that is too large, in it and in the values that it reads",
	}}}})
}

// processorTime is what all threads of the process have used. Unlike the clock, it does not depend on the machine's load.
func processorTime() time.Duration {
	var usage syscall.Rusage
	// It fails only for invalid arguments.
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// memory is what the process holds, in bytes.
func memory() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64() - sample[1].Value.Uint64()
}

// tidy gives back what a large build took.
func tidy() {
	if memory() > idleMax {
		debug.FreeOSMemory()
	}
}
