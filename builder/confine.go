package main

import (
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// confine gives up what no build needs, for good: opening files, connections and programs, and more memory than a build
// may take. It says what this system cannot do.
func confine(allowed memoryLimits) (unconfined []string, err error) {
	debug.SetMemoryLimit(int64(allowed.build))
	// A small build makes some megabytes of garbage: with Go's default, each third one would wait for the collector.
	debug.SetGCPercent(400)
	// kustomize would ask servers for files. Each is refused before; this is for the one that is not.
	http.DefaultTransport = refused{}
	for resource, limit := range map[int]uint64{unix.RLIMIT_CORE: 0, unix.RLIMIT_DATA: allowed.process} {
		if err := unix.Setrlimit(resource, &unix.Rlimit{Cur: limit, Max: limit}); err != nil {
			return nil, fmt.Errorf("limit the process: %w", err)
		}
	}
	if err := landlock(); err != nil {
		unconfined = append(unconfined, fmt.Sprintf("landlock: %v", err))
	}
	// The runtime opens what its clocks need with the first timer.
	time.Sleep(time.Nanosecond)
	// With no number left for one, nothing can be opened: no file, no socket, and no pipe to another program.
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{}); err != nil {
		return nil, fmt.Errorf("limit open files: %w", err)
	}
	return unconfined, nil
}

type refused struct{}

func (refused) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("a build has no network")
}

// ruleset is the kernel's `landlock_ruleset_attr`: what is forbidden unless a rule allows it. There are no rules.
type ruleset struct{ files, network, scopes uint64 }

// landlock forbids every access that this kernel can forbid.
func landlock() error {
	version, _, failed := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if failed != 0 {
		return failed
	}
	// Each version knows more accesses, and refuses those that it does not know.
	rules := ruleset{files: unix.LANDLOCK_ACCESS_FS_REFER - 1}
	if version >= 2 {
		rules.files |= unix.LANDLOCK_ACCESS_FS_REFER
	}
	if version >= 3 {
		rules.files |= unix.LANDLOCK_ACCESS_FS_TRUNCATE
	}
	if version >= 4 {
		rules.network = unix.LANDLOCK_ACCESS_NET_BIND_TCP | unix.LANDLOCK_ACCESS_NET_CONNECT_TCP
	}
	if version >= 5 {
		rules.files |= unix.LANDLOCK_ACCESS_FS_IOCTL_DEV
	}
	if version >= 6 {
		rules.scopes = unix.LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET | unix.LANDLOCK_SCOPE_SIGNAL
	}
	handle, _, failed := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&rules)), unsafe.Sizeof(rules), 0)
	if failed != 0 {
		return failed
	}
	defer unix.Close(int(handle))
	// All threads, since a build runs on any.
	if _, _, failed := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_NO_NEW_PRIVS, 1, 0); failed != 0 {
		return failed
	}
	if _, _, failed := syscall.AllThreadsSyscall(unix.SYS_LANDLOCK_RESTRICT_SELF, handle, 0, 0); failed != 0 {
		return failed
	}
	return nil
}
