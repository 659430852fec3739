package model

import (
	"slices"
	"testing"
)

// shrink removes ever smaller runs of lines from a failing script, in at most maxRuns attempts. fails returns
// the part of a candidate that was played, and whether it still fails. The last line is the check, and stays.
//
// Runs are not deterministic, so the result has failed at least once but need not be minimal.
func shrink(s script, maxRuns int, fails func(script) (script, bool)) script {
	for size := len(s.lines) / 2; size > 0; size /= 2 {
		// From the end, because later lines depend on earlier ones.
		for end := len(s.lines) - 1; end > 0; end = min(end-size, len(s.lines)-1) {
			if maxRuns == 0 {
				return s
			}
			maxRuns--
			candidate := script{s.setup, slices.Concat(s.lines[:max(0, end-size)], s.lines[end:])}
			if played, ok := fails(candidate); ok {
				s = played
			}
		}
	}
	return s
}

// shrinkOutcome returns a shorter history with a finding of the same kind as the first of out.
func shrinkOutcome(t *testing.T, out outcome, maxRuns int) outcome {
	kind := out.findings[0].kind
	shrink(out.script, maxRuns, func(candidate script) (script, bool) {
		got := playScript(t, candidate, true, nil)
		if !hasKind(got.findings, kind) {
			return candidate, false
		}
		out = got
		return got.script, true
	})
	return out
}

func TestShrinkingKeepsTheLinesThatMatter(t *testing.T) {
	long, err := parseScript("a\nb\nc\nd\ne\nf\ng\nh\ni\nj\nk\ncheck")
	if err != nil {
		t.Fatal(err)
	}
	runs := 0
	fails := func(s script) (script, bool) {
		runs++
		culprits := filter(s.lines, func(l line) bool { return l.String() == "c" || l.String() == "j" })
		return s, len(culprits) == 2
	}
	if got, want := shrink(long, 100, fails).String(), "nodes 1\nkeep 90\nc\nj\ncheck\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	runs = 0
	shrink(long, 3, fails)
	if runs != 3 {
		t.Errorf("got %d runs, want the 3 that were allowed", runs)
	}
}
