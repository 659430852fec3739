package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestLowerKeepMakesRoomOnAFullBackupDisk(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const diskSize = 4 << 20
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", diskSize)); err != nil {
		t.Skip("no file system can be mounted here:", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	o := idleOperator(t)
	o.env = []string{"SWARMD_CONFIG=" + filepath.Join(o.home, node.ConfigFile)}
	o.wants("backup schedule", "create", "--cluster", "club", "--host", "127.0.0.1", "--port",
		fmt.Sprint(testenv.Ports(t, 4)), "--out", o.home, "--prepare")
	o.runs("run")
	o.until(func(s string) bool { return strings.Contains(s, ": ready") })

	save := func(keep string) string {
		t.Helper()
		var result struct{ File string }
		if err := json.Unmarshal([]byte(o.wants("file", "backup", "save", "--dir", dir, "--keep", keep, "--json")), &result); err != nil {
			t.Fatal(err)
		}
		return result.File
	}
	expect := func(want ...string) {
		t.Helper()
		if got := must(filepath.Glob(filepath.Join(dir, "*.backup"))); !slices.Equal(got, want) {
			t.Fatalf("got backups %q, want %q", got, want)
		}
	}
	// fill lets a file grow until the disk is full.
	fill := func(path string) {
		t.Helper()
		f := must(os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0))
		defer f.Close()
		if _, err := f.Write(make([]byte, diskSize)); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("got %v, want a full disk", err)
		}
	}

	first, second, third := save("3"), save("3"), save("3")
	fill(first)
	o.refuses(cli.ExitFailed, "lower --keep", "backup", "save", "--dir", dir, "--keep", "3")
	expect(first, second, third)
	fourth := save("2")
	expect(third, fourth)

	t.Log("the last good backup stays, although only its room would do")
	fill(fourth)
	o.refuses(cli.ExitFailed, "deleted "+third, "backup", "save", "--dir", dir, "--keep", "1")
	expect(fourth)
}
