package cluster

import (
	"strings"
	"testing"
	"time"
)

func TestOnlyALastingWaitForTheProcessorIsAProblem(t *testing.T) {
	n := new(Node)
	n.processor.observe(time.Hour)
	if got := n.loadProblems(); len(got) > 0 {
		t.Errorf("after one stall: got %q, want nothing", got)
	}
	for range 30 {
		n.processor.observe(2 * slowSchedule)
	}
	if got := n.loadProblems(); len(got) != 1 || !strings.Contains(got[0], "processor") {
		t.Errorf("got %q, want the processor", got)
	}
}
