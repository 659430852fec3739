// Package testenv selects and configures tests. Only tests import it.
//
// There are four sets of tests. With -short, those that call Slow are skipped. Those that call Extended run if -run
// selects them, as the gate does. STARLING_LONG=1, which .ci/long sets, runs them too, and those that call Long.
//
// Importing the package fixes the seed of property tests; see Seed.
//
// It also moves temporary files to memory, if the machine has room. Clients and nodes sync everything they
// acknowledge, and on a real disk tests would spend half of their time waiting for that. Tests of crashes and
// disk failures simulate their own disk, so they are not affected. Benchmarks stay on the disk, as do runs
// that set a short TMPDIR. A long one is not used, because it leaves no room for the paths of sockets.
package testenv

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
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

// Long skips t unless STARLING_LONG=1, and with -short. Tests call it if they kill or freeze processes, need
// root, mounts or Docker, inject faults in real time, or take too long for the gate.
func Long(t testing.TB) {
	t.Helper()
	if !isLong() {
		t.Skip("long: run with STARLING_LONG=1, or through .ci/long")
	}
	Slow(t)
}

// NoRace skips t under the race detector. It is for tests that the detector slows tenfold while seeing little:
// hours of fake time, or work that is done in child processes.
func NoRace(t testing.TB) {
	t.Helper()
	if slowed {
		t.Skip("too slow under the race detector: run without -race")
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

// Transferred returns how many bytes this process has passed to the system's calls that read and write, whether or
// not they reached a disk. It skips t where the system does not say.
func Transferred(t testing.TB) (read, written int64) {
	counts, _ := os.ReadFile("/proc/self/io")
	if _, err := fmt.Sscanf(string(counts), "rchar: %d\nwchar: %d", &read, &written); err != nil {
		t.Skip("only Linux says what a process reads and writes")
	}
	return read, written
}

// DiskUsage returns the bytes of the files below dir. A file with several names counts once.
func DiskUsage(dir string) (total int64) {
	bySize := make(map[int64][]fs.FileInfo)
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return nil // files may be deleted during the walk
		}
		info, err := e.Info()
		if err != nil || slices.ContainsFunc(bySize[info.Size()], func(o fs.FileInfo) bool { return os.SameFile(o, info) }) {
			return nil
		}
		bySize[info.Size()] = append(bySize[info.Size()], info)
		total += info.Size()
		return nil
	})
	return total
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
	setTempDir()
}
