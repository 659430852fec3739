package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/volume"
)

const mb = 1 << 20

// fakeVolume is a disk of 1,000 MiB whose only real file is the reserve.
type fakeVolume struct {
	dir  string
	used uint64
}

func (v *fakeVolume) free(dir string) (free, total uint64, err error) {
	used := v.used
	if st, err := os.Stat(filepath.Join(v.dir, reserveFile)); err == nil {
		used += uint64(st.Size())
	}
	return 1000*mb - min(used, 1000*mb), 1000 * mb, nil
}

func newVolume(t *testing.T) (*fakeVolume, *Disk) {
	v := &fakeVolume{dir: t.TempDir()}
	return v, New(Config{Dir: v.dir, Segment: 10 * mb, FreeBytes: v.free}) // keeps back 40 MiB
}

// TestDiskFillsUpInSteps follows a disk until it is full, and back. Each step is what is used, reserve aside.
func TestDiskFillsUpInSteps(t *testing.T) {
	v, d := newVolume(t)
	for i, step := range []struct {
		used uint64
		want Level
	}{
		{100, Roomy}, {790, Roomy}, {801, Low}, {919, Low}, {921, Full},
		{911, Full}, // it has to have some room to spare
		{909, Low}, {921, Full},
		{951, Spent}, // 9 MiB beside the reserve, which is in use now
		{989, Spent}, {991, Out}, {1000, Out}, {989, Spent}, {920, Spent},
		{911, Spent}, {909, Low}, {500, Roomy},
	} {
		v.used = step.used * mb
		d.Measure()
		if got := d.Room(); got.Level != step.want {
			t.Errorf("step %d, %d MiB used: got level %d, want %d (%s)", i, step.used, got.Level, step.want,
				got)
		}
	}
}

func TestReserveIsThereWhenAFileCannotWait(t *testing.T) {
	v, d := newVolume(t)
	d.Measure()
	v.used = 960 * mb // since then somebody else took all there was
	if d.Spares(1) {
		t.Error("there is room to spare, want none")
	}
	tries := 0
	err := d.Create(func() error {
		if free, _, _ := v.free(""); free < 10*mb {
			tries++
			return &os.PathError{Op: "write", Err: syscall.ENOSPC}
		}
		return nil
	})
	if err != nil || tries != 1 {
		t.Errorf("got %v after %d failures, want the second attempt to find the reserve", err, tries)
	}
	if !d.Fits(30*mb) || d.Fits(41*mb) {
		t.Error("want 40 MiB to be left")
	}
	if err := d.Create(func() error { return syscall.EMFILE }); !errors.Is(err, syscall.EMFILE) {
		t.Errorf("got %v, want %v", err, syscall.EMFILE)
	}
}

func TestSpaceIsPrintedInCommonUnits(t *testing.T) {
	for want, r := range map[string]Room{
		"1.2 GiB of 20 GiB left": {Free: 1229 * mb, Total: 20 << 30},
		"70 MiB of 1.5 TiB left": {Free: 70 * mb, Total: 3 << 39},
	} {
		if got := fmt.Sprint(r); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSystemSaysHowMuchIsFree(t *testing.T) {
	free, total, err := volume.Free(t.TempDir())
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skip(err)
	}
	if err != nil || total == 0 || free > total {
		t.Errorf("got %d of %d bytes, %v", free, total, err)
	}
}

func TestFullIsLimitedWithARetryAfter(t *testing.T) {
	var f *fault.Error
	if err := ErrFull("store"); !errors.As(err, &f) || f.Kind != fault.Limited || f.RetryAfter == 0 {
		t.Errorf("got %#v", err)
	}
}
