package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// A judge plays a run. For a failure it also returns a report.
type judge func(ctx context.Context, r run) (v verdict, report string, err error)

// A campaign hands the tests of its suites to one worker for each processor, each time with the next seed.
type campaign struct {
	opts     options
	deadline time.Time

	mu       sync.Mutex
	out      io.Writer
	suites   []*suite
	nextSeed uint64
}

// runCampaign builds the tests of the options, has them judged, and prints the reports and the counts.
func runCampaign(ctx context.Context, opts options, b *builder, out io.Writer, judge judge) error {
	fmt.Fprintln(out, "compiling", strings.Join(opts.args, " "))
	suites, err := buildSuites(ctx, opts, b)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "playing for at most %v from seed %d, with %s\n", opts.time, opts.seed, runtime.Version())
	c := &campaign{opts: opts, deadline: time.Now().Add(opts.time), out: out, suites: suites, nextSeed: opts.seed}
	workers, ctx := errgroup.WithContext(ctx)
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() error { return c.work(ctx, judge) })
	}
	err = workers.Wait()
	verdict := c.printCounts() // also after an interrupt
	if err != nil {
		return err
	}
	return verdict
}

func (c *campaign) work(ctx context.Context, judge judge) error {
	for {
		s, r := c.next()
		if s == nil {
			return nil
		}
		start := time.Now()
		v, report, err := judge(ctx, r)
		if err != nil {
			return err
		}
		c.record(s, r.test, v, report, time.Since(start))
	}
}

// next returns a run of the suite that has had the least time, or a nil suite at the end.
func (c *campaign) next() (*suite, run) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var chosen *suite
	for _, s := range c.suites {
		if c.hasRunsLeft(s) && (chosen == nil || s.spent < chosen.spent) {
			chosen = s
		}
	}
	if chosen == nil || time.Now().After(c.deadline) {
		return nil, run{}
	}
	t := chosen.tests[0]
	chosen.tests = append(chosen.tests[1:], t)
	chosen.started++
	r := newRun(t, c.nextSeed, c.opts.timeout)
	c.nextSeed++
	return chosen, r
}

func (c *campaign) hasRunsLeft(s *suite) bool {
	if len(s.tests) == 0 {
		return false
	}
	return c.opts.runs == 0 || s.started < c.opts.runs
}

func (c *campaign) record(s *suite, t test, v verdict, report string, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.spent += took
	switch v {
	case passed:
		s.passed++
	case notCovered:
		s.started--
		if i := slices.Index(s.tests, t); i >= 0 {
			s.tests = slices.Delete(s.tests, i, i+1)
			s.leftOut++
		}
	case failed, hung:
		s.failed++
		fmt.Fprintf(c.out, "\n%s\n", report)
	}
}

// printCounts ends with the line that .ci/long reads. It returns the campaign's result.
func (c *campaign) printCounts() error {
	var allPassed, allFailed int
	fmt.Fprintln(c.out)
	for _, s := range c.suites {
		fmt.Fprintf(c.out, "%s: %d runs in %v, %d failed; %d tests left out as not covered\n",
			s.name, s.passed+s.failed, s.spent.Round(time.Second), s.failed, s.leftOut)
		allPassed += s.passed
		allFailed += s.failed
	}
	fmt.Fprintf(c.out, "runs: %d passed, %d failed\n", allPassed, allFailed)
	if allFailed > 0 {
		return errTestsFailed
	}
	if allPassed == 0 {
		return errors.New("no test ran under the seeded scheduler")
	}
	return nil
}
