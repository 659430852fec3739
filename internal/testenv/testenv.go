// Package testenv is how tests run. Only tests import it.
//
// With -short the slow ones are left out: those that call Slow.
//
// Temporary files of a package that imports this one lie in memory, where the machine has room for them.
// Clients and nodes sync whatever they acknowledge, and on a real disk tests wait for that half of the time.
// No test sees the difference: those of crashes and of failing disks play a disk of their own. Benchmarks
// stay on the disk, and so does whoever sets TMPDIR.
package testenv

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Slow skips t with -short. Tests call it that take more than some 0.15 s of a processor, or start processes.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow: run without -short")
	}
}

// SideBySide lets a package run n parallel tests for each processor, unless -parallel says how many run at a
// time: tests on a cluster wait most of their time. Under the race detector they do not, and it is one for
// each: what takes so long that it is given up and tried again costs more than it saves. TestMain calls it
// before it runs the tests.
func SideBySide(n int) {
	if slowed {
		n = 1
	}
	flag.Parse()
	chosen := false
	flag.Visit(func(f *flag.Flag) { chosen = chosen || f.Name == "test.parallel" })
	if !chosen {
		_ = flag.Set("test.parallel", strconv.Itoa(n*runtime.GOMAXPROCS(0))) // fails for no number
	}
}

// Brief is the environment of a command that ends within moments, beside many others. A fifth of its time
// would go to collecting garbage, and to threads for processors that are not free.
func Brief() []string { return []string{"GOGC=1000", "GOMAXPROCS=1"} }

// Written returns how many bytes this process has sent to disks. It skips b where the system does not say.
func Written(b *testing.B) (n float64) {
	counts, _ := os.ReadFile("/proc/self/io")
	_, rest, _ := strings.Cut(string(counts), "\nwrite_bytes:")
	if _, err := fmt.Sscan(rest, &n); err != nil {
		b.Skip("only Linux says what a process writes")
	}
	return n
}

// room is how many bytes must be free in memory: far more than the tests of all packages use at a time.
const room = 4 << 30

// gcPercent has tests collect garbage less often: they lack processors, not memory.
const gcPercent = 300

func init() {
	measures := slices.ContainsFunc(os.Args, func(a string) bool { return strings.HasPrefix(a, "-test.bench=") })
	if measures {
		return
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
		_ = os.Setenv("GOGC", strconv.Itoa(gcPercent)) // for the commands that tests start
	}
	if dir := inMemory(); dir != "" && os.Getenv("TMPDIR") == "" {
		_ = os.Setenv("TMPDIR", dir) // else they stay on the disk
	}
}
