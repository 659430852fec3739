package cluster

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestMemoryThatRunsOutIsNamed(t *testing.T) {
	file := func(s string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(s)} }
	info := file("MemTotal:        1048576 kB\nMemFree: 1 kB\nMemAvailable:     52428 kB\n")
	group := func(limit, stat string) fstest.MapFS {
		return fstest.MapFS{"proc/meminfo": info,
			"proc/self/cgroup": file("0::/system.slice/swarmd.service\n"),
			"sys/fs/cgroup/system.slice/swarmd.service/memory.max":  file(limit + "\n"),
			"sys/fs/cgroup/system.slice/swarmd.service/memory.stat": file(stat + "\n")}
	}
	for name, test := range map[string]struct {
		root fstest.MapFS
		want string // the beginning
	}{
		"a service with enough":     {group("104857600", "anon 52428800\nfile 52428800"), ""},
		"a service without":         {group("104857600", "anon 99614720\nfile 1"), "95 of 100 MiB"},
		"no limit, a full machine":  {group("max", "anon 1"), "972 of 1024 MiB"},
		"not a Linux machine":       {fstest.MapFS{}, ""},
		"a machine without a group": {fstest.MapFS{"proc/meminfo": info}, "972 of 1024 MiB"},
	} {
		root := t.TempDir()
		if err := os.CopyFS(root, test.root); err != nil {
			t.Fatal(err)
		}
		got := memoryProblem(root)
		if !strings.HasPrefix(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestDescriptorsThatRunOutAreNamed(t *testing.T) {
	for _, test := range []struct {
		open, limit int
		said        bool
	}{{10, 1024, false}, {950, 1024, true}, {0, 0, false}} {
		if got := descriptorProblem(test.open, test.limit); got != "" != test.said {
			t.Errorf("%d of %d: got %q", test.open, test.limit, got)
		}
	}
}
