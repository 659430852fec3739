package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// fatalRecorder keeps a fatal message instead of ending the test.
type fatalRecorder struct {
	testing.TB
	message string
}

func (r *fatalRecorder) Fatalf(format string, args ...any) { r.message = fmt.Sprintf(format, args...) }

func TestWaitForAProcessEndsWithItsExit(t *testing.T) {
	Slow(t)
	p := Start(t, exec.Command(os.Args[0], "-no-such-flag"))
	if err := p.Wait(); err == nil {
		t.Fatal("got no error from a process with a wrong flag")
	}
	r := &fatalRecorder{TB: t}
	p.MustRun(r)
	if want := "-no-such-flag has ended with exit status 2"; !strings.HasSuffix(r.message, want) {
		t.Errorf("got %q, want a failure that ends in %q", r.message, want)
	}
}
