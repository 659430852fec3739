package main

import (
	"context"
	"fmt"
	"io"
	"path"
)

func play(ctx context.Context, opts options, b *builder, out io.Writer) error {
	r, err := buildRun(ctx, opts, b)
	if err != nil {
		return err
	}
	r.maxUpsets = opts.maxUpsets
	r.printSteps = opts.printSteps
	r.live = out
	res, err := r.execute(ctx)
	if err != nil {
		return err
	}
	switch res.verdict {
	case passed:
		return nil
	case notCovered:
		return fmt.Errorf("%s does not exist, or is not covered: see go doc ./test/replay", r.test)
	default:
		return errTestsFailed
	}
}

// buildRun compiles the one test that the options name.
func buildRun(ctx context.Context, opts options, b *builder) (run, error) {
	pkg, name := opts.args[0], opts.args[1]
	p, err := b.build(ctx, path.Clean(pkg))
	if err != nil {
		return run{}, err
	}
	return newRun(test{p, name}, opts.seed, opts.timeout), nil
}
