package main

import (
	"context"
	"fmt"
	"io"
)

func explain(ctx context.Context, opts options, b *builder, out io.Writer) error {
	r, err := buildRun(ctx, opts, b)
	if err != nil {
		return err
	}
	res, err := r.execute(ctx)
	if err != nil {
		return err
	}
	if res.verdict != failed {
		return fmt.Errorf("explain %s: it %s, want a failure", r.test, res.verdict)
	}
	fmt.Fprintln(out, failureReport(r, res))
	explanation, err := explainFailure(ctx, r, res)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, indent(explanation))
	return errTestsFailed
}

// explainFailure finds an upset with which a run fails, although it passes with only the earlier ones.
func explainFailure(ctx context.Context, r run, failure result) (string, error) {
	withUpsets := func(n int) (result, error) {
		limited := r
		limited.maxUpsets = n
		return limited.execute(ctx)
	}
	// With a limit that it just reaches, the run must be the same.
	bad, err := withUpsets(failure.upsets)
	if err != nil {
		return "", err
	}
	if difference := compare(r, failure, bad); difference != "" {
		return difference, nil
	}
	calm, err := withUpsets(0)
	if err != nil {
		return "", err
	}
	if calm.verdict != passed {
		r.maxUpsets = 0
		return "it also fails without upsets: " + r.commandLine("play"), nil
	}
	passing, failing := 0, failure.upsets
	for failing-passing > 1 {
		middle := (passing + failing) / 2
		res, err := withUpsets(middle)
		if err != nil {
			return "", err
		}
		if res.verdict == passed {
			passing = middle
		} else {
			failing = middle
			bad = res
		}
	}
	return fmt.Sprintf("it passes with -upsets %d, and fails with -upsets %d: %s", passing, failing, bad.lastUpset()), nil
}
