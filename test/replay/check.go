package main

import (
	"context"
	"fmt"
	"io"
)

// eagerGCPercent makes the collector interrupt a run at other places than usual.
const eagerGCPercent = 100

func check(ctx context.Context, opts options, b *builder, out io.Writer) error {
	return runCampaign(ctx, opts, b, out, playTwice)
}

func playTwice(ctx context.Context, r run) (verdict, string, error) {
	first, err := r.execute(ctx)
	if err != nil || first.verdict == notCovered {
		return notCovered, "", err
	}
	if first.verdict == hung {
		return hung, failureReport(r, first), nil
	}
	// The second run has the flags of "play", which must repeat those of "search".
	again := r
	again.gcPercent = eagerGCPercent
	again.live = io.Discard
	second, err := again.execute(ctx)
	if err != nil {
		return failed, "", err
	}
	if difference := compare(r, first, second); difference != "" {
		return failed, fmt.Sprintf("FAILED: %s with seed %d\n%s", r.test, r.seed, indent(difference)), nil
	}
	if first.verdict == failed {
		return failed, failureReport(r, first), nil
	}
	return passed, "", nil
}

// compare describes the difference between two results of a run, or returns "".
func compare(r run, first, second result) string {
	if first.verdict == second.verdict && first.trace == second.trace {
		return ""
	}
	return fmt.Sprintf("the run does not repeat: it %s with the trace %s, and then %s with %s\ncompare two outputs of: %s",
		first.verdict, first.trace, second.verdict, second.trace, r.commandLine("play -steps"))
}
