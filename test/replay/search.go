package main

import (
	"context"
	"fmt"
	"io"
	"math/bits"
	"strings"
	"sync"
	"time"
)

// maxExplainTime bounds the estimated time for which one failure keeps a worker from searching.
const maxExplainTime = 2 * time.Minute

func search(ctx context.Context, opts options, b *builder, out io.Writer) error {
	var explained sync.Map // of tests
	return runCampaign(ctx, opts, b, out, func(ctx context.Context, r run) (verdict, string, error) {
		res, err := r.execute(ctx)
		if err != nil || res.verdict == passed || res.verdict == notCovered {
			return res.verdict, "", err
		}
		report := failureReport(r, res)
		_, again := explained.LoadOrStore(r.test, true)
		if res.verdict == failed && !again {
			report += "\n" + indent(explainIfCheap(ctx, r, res))
		}
		return res.verdict, report, nil
	})
}

func failureReport(r run, res result) string {
	return fmt.Sprintf("FAILED: %s %s with seed %d after %v\n%s\n%s", r.test, res.verdict, r.seed,
		res.duration.Round(time.Second/10), indent(res.excerpt()), indent("repeat with: "+r.commandLine("play")))
}

// explainIfCheap returns no error, so that an interrupt does not lose the report of the failure.
func explainIfCheap(ctx context.Context, r run, res result) string {
	runs := 2 + bits.Len(uint(res.upsets))
	if time.Duration(runs)*res.duration <= maxExplainTime {
		if explanation, err := explainFailure(ctx, r, res); err == nil {
			return explanation
		}
	}
	return "find its upset with: " + r.commandLine("explain")
}

func indent(text string) string {
	return "    " + strings.ReplaceAll(text, "\n", "\n    ")
}
