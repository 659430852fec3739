package main

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

type verdict string

const (
	passed     verdict = "passed"
	failed     verdict = "failed"
	hung       verdict = "hung"
	notCovered verdict = "is not covered"
)

// A result is the outcome of a run.
type result struct {
	verdict  verdict
	trace    string // equal for runs that did the same
	upsets   int
	output   string
	duration time.Duration
}

// The scheduler prints these lines, possibly after an unfinished line of the test.
var (
	traceLine = regexp.MustCompile(`replay: trace (0x[0-9a-f]+ of \d+ steps and (\d+) upsets)`)
	upsetLine = regexp.MustCompile(`replay: (upset \d+, .*|    .*)`)
)

func parseResult(output string, succeeded bool) result {
	res := result{output: output}
	if traces := traceLine.FindAllStringSubmatch(output, -1); traces != nil {
		last := traces[len(traces)-1]
		res.trace = last[1]
		res.upsets, _ = strconv.Atoi(last[2]) // the pattern admits only digits
	}
	switch {
	case strings.Contains(output, "replay: not covered: "):
		res.verdict = notCovered
	case succeeded && res.trace == "":
		res.verdict = notCovered // it started no bubble, or was skipped
	case succeeded:
		res.verdict = passed
	case strings.Contains(output, "panic: test timed out"):
		res.verdict = hung
	default:
		// Also without a bubble: a program that cannot start must not count as a test that is left out.
		res.verdict = failed
	}
	return res
}

// lastUpset returns the description and the call stack that a run with a limit on upsets has printed.
func (res result) lastUpset() string {
	var lines []string
	for _, match := range upsetLine.FindAllStringSubmatch(res.output, -1) {
		lines = append(lines, strings.Replace(match[1], module+"/", "", 1))
	}
	return strings.Join(lines, "\n")
}

// excerpt returns the start of the test's own output.
func (res result) excerpt() string {
	const maxLines = 25
	var lines []string
	for line := range strings.SplitSeq(strings.TrimSpace(res.output), "\n") {
		if !traceLine.MatchString(line) {
			lines = append(lines, line)
		}
	}
	if omitted := len(lines) - maxLines; omitted > 0 {
		lines = append(lines[:maxLines], fmt.Sprintf("(%d more lines)", omitted))
	}
	return strings.Join(lines, "\n")
}
