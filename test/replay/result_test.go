package main

import "testing"

func TestOutputDecidesTheVerdict(t *testing.T) {
	const trace = "replay: trace 0x1f of 20 steps and 3 upsets\n"
	for _, row := range []struct {
		name      string
		output    string
		succeeded bool
		want      verdict
	}{
		{"pass", trace + "PASS\n", true, passed},
		{"failure", trace + "FAIL\n", false, failed},
		{"timeout", trace + "panic: test timed out after 10m0s\n", false, hung},
		{"no bubble", "PASS\n", true, notCovered},
		{"socket after a bubble", trace + "replay: not covered: the test opens a socket\n", false, notCovered},
		{"crash at the start", "fatal error: bad g status\n", false, failed},
	} {
		if got := parseResult(row.output, row.succeeded).verdict; got != row.want {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
	}
}

func TestLastBubbleGivesTheTrace(t *testing.T) {
	res := parseResult("replay: trace 0x1f of 20 steps and 3 upsets\nunfinished replay: trace 0x2e of 50 steps and 7 upsets\n", true)
	if want := "0x2e of 50 steps and 7 upsets"; res.trace != want || res.upsets != 7 {
		t.Errorf("got %q and %d upsets, want %q and 7", res.trace, res.upsets, want)
	}
}
