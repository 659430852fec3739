package main

import (
	"bytes"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// The demo has a deadline on the real clock, so it does not share the processors with the package's parallel tests.
func TestDemoLosesNothing(t *testing.T) {
	testenv.Slow(t)
	var out, errs bytes.Buffer
	if code := run(t.Context(), []string{"--json", "--home", t.TempDir(), "demo"}, strings.NewReader(""),
		&out,
		&errs); code != 0 {
		t.Fatalf("got exit code %d, want 0; stderr: %s; stdout: %s", code, errs.String(), out.String())
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if last := lines[len(lines)-1]; !strings.Contains(last, `"kind":"demo","lost":0,"doubled":0`) {
		t.Errorf("got %s, want nothing lost and nothing doubled", last)
	} else if !strings.Contains(last, "new keys after a removal") {
		t.Errorf("got %s, want the figures of a group as well", last)
	}
	for _, step := range []string{"group", "join", "remove", "out"} {
		if !strings.Contains(out.String(), `"step":"`+step+`"`) {
			t.Errorf("got no step %q, want it; stdout: %s", step, out.String())
		}
	}
}
