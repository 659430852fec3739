package upgrade

import (
	"os/exec"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// Months pass only in fake time, so both releases must be in one process. testdata/_sibling has the story.
func TestOldAccountIsRestoredWithASiblingOfTheFifthRelease(t *testing.T) {
	testenv.Long(t)
	out, err := exec.CommandContext(t.Context(), "bash", "testdata/_sibling/run.sh", FifthRelease, t.TempDir()).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
