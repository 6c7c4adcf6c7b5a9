package main

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestABuildGetsHalfOfASmallLimitOfItsContainerOrProcess(t *testing.T) {
	const none = math.MaxUint64
	for _, given := range []struct {
		group, file, limit  string
		inherited, buildMiB uint64
	}{
		{"0::/", "memory.max", "max", none, 768},
		{"0::/", "memory.max", "2147483648", none, 768},
		{"0::/", "memory.max", "536870912", none, 256},
		{"0::/", "memory.max", "134217728", none, 256},
		{"0::/system.slice/regraft.service", "system.slice/memory.max", "1073741824", none, 512},
		{"5:cpu:/a\n4:memory:/a", "memory/memory.limit_in_bytes", "1073741824", none, 512},
		{"0::/", "memory.max", "max", 400 << 20, 200},
	} {
		root := fstest.MapFS{
			"proc/self/cgroup":            {Data: []byte(given.group + "\n")},
			"sys/fs/cgroup/" + given.file: {Data: []byte(given.limit + "\n")},
		}
		if found := memoryWithin(given.inherited, containerMemory(root)); found.build != given.buildMiB<<20 {
			t.Errorf("%+v: a build gets %d MiB", given, found.build>>20)
		}
	}
}
