package view

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
)

func TestFailingJobIsOneLineOfText(t *testing.T) {
	now := time.Date(2026, 3, 14, 12, 0, 0, 0, time.UTC)
	var out strings.Builder
	WriteSync(&out, client.SyncStatus{Failing: []client.JobFailure{
		{Job: "erase day keys", Attempts: 4, Since: now.Add(-3 * time.Hour), Cause: "a node\nsays \x1b[2Jno"},
	}}, now)
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	got := lines[len(lines)-1]
	if !strings.HasPrefix(got, "erase day keys") || !strings.Contains(got, "a node says") || strings.Contains(got, "\x1b") {
		t.Errorf("got the last line %q, want the job and its cause without control characters", got)
	}
}
