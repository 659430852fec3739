package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// disk is a small file system of its own in a file, on which a node keeps its data: it can be filled and
// frozen, and lose its power. It takes root, and Linux.
type disk struct{ image, dir string }

// diskSize is more than a node stores while a test runs. The file has holes where nothing was written.
const diskSize = "3G"

// newDisk puts an empty file system below dir; nil: that is not possible here.
func newDisk(t *testing.T, image, dir string) *disk {
	t.Helper()
	d := &disk{image, dir}
	if os.Geteuid() != 0 || os.MkdirAll(dir, 0o700) != nil ||
		exec.Command("truncate", "-s", diskSize, image).Run() != nil ||
		exec.Command("mkfs.ext4", "-q", "-m", "0", image).Run() != nil || d.mount() != nil {
		return nil
	}
	t.Cleanup(func() { _ = exec.Command("umount", dir).Run() })
	return d
}

// mount mounts it so that only what is synced gets to the image soon.
func (d *disk) mount() error {
	return exec.Command("mount", "-o", "loop,commit=300", d.image, d.dir).Run()
}

// cut leaves what the image has at this moment, which is what was synced, and perhaps more. Nobody may have
// files open.
func (d *disk) cut(t *testing.T) {
	t.Helper()
	after := d.image + ".cut"
	mustRun(t, "", nil, "cp", "--sparse=always", d.image, after)
	mustRun(t, "", nil, "umount", d.dir)
	if err := errors.Join(os.Rename(after, d.image), d.mount()); err != nil {
		t.Fatal(err)
	}
}

// fill takes all the room that is left, and returns what gives it back.
func (d *disk) fill(t *testing.T) (empty func()) {
	t.Helper()
	filler, size := filepath.Join(d.dir, "filler"), 0
	for step := 1 << 30; step >= 64<<10; step /= 4 {
		for exec.Command("fallocate", "-o", fmt.Sprint(size), "-l", fmt.Sprint(step), filler).Run() == nil {
			size += step
		}
	}
	return func() {
		if err := os.Remove(filler); err != nil {
			t.Fatal(err)
		}
	}
}

// freeze blocks all writes until the first call of thaw, which may come from any goroutine.
func (d *disk) freeze(t *testing.T) (thaw func()) {
	t.Helper()
	mustRun(t, "", nil, "fsfreeze", "-f", d.dir)
	thaw = sync.OnceFunc(func() {
		if out, err := exec.Command("fsfreeze", "-u", d.dir).CombinedOutput(); err != nil {
			t.Errorf("thaw %s: %v: %s", d.dir, err, out)
		}
	})
	t.Cleanup(thaw) // a process that is blocked on the disk cannot be stopped
	return thaw
}
