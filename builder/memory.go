package main

import (
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// processMemoryMax gives a build 768 MiB. A chart of 10,000 objects takes an eighth of that.
	processMemoryMax = 1536 << 20
	// processMemoryMin holds in a small container too, because the limit also counts memory that the process has given back.
	processMemoryMin = 512 << 20
)

// memoryLimits are in bytes.
type memoryLimits struct {
	// build is where the watch ends a build, and names its file.
	build uint64
	// process is where the system ends the process, when memory grows faster than it is looked at.
	process uint64
}

// allowedMemory fits the limits into those of the process and of its container. A build that outgrew the container would
// take regraft with it, and leave no message.
func allowedMemory() memoryLimits {
	inherited := unix.Rlimit{Cur: math.MaxUint64}
	// It fails only for invalid arguments.
	_ = unix.Getrlimit(unix.RLIMIT_DATA, &inherited)
	return memoryWithin(inherited.Cur, containerMemory(os.DirFS("/")))
}

func memoryWithin(inherited, container uint64) memoryLimits {
	process := min(processMemoryMax, inherited, max(container, processMemoryMin))
	return memoryLimits{build: process / 2, process: process}
}

// containerMemory returns the lowest limit of this process's control group and of the groups above it.
func containerMemory(root fs.FS) uint64 {
	lowest := uint64(math.MaxUint64)
	// Without control groups there is no limit.
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for entry := range strings.Lines(string(groups)) {
		// An entry is ID:CONTROLLERS:PATH. Version 2 names no controllers.
		parts := strings.SplitN(strings.TrimSpace(entry), ":", 3)
		if len(parts) != 3 || parts[1] != "" && parts[1] != "memory" {
			continue
		}
		mounted, file := "sys/fs/cgroup", "memory.max"
		if parts[1] == "memory" {
			mounted, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		}
		for group := path.Join("/", parts[2]); ; group = path.Dir(group) {
			// A group without a limit has no such file, or `max` in it.
			text, _ := fs.ReadFile(root, path.Join(mounted, group, file))
			if limit, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil {
				lowest = min(lowest, limit)
			}
			if group == "/" {
				break
			}
		}
	}
	return lowest
}
