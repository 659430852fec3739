package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// A test is the part of a program that one process plays.
type test struct {
	program program
	name    string // as go test prints it
}

func (t test) String() string { return "./" + t.program.pkg + " " + t.name }

// A suite is a list of tests that gets one share of the time.
type suite struct {
	name  string
	tests []test // the next one first

	started int // runs, without those that were not covered
	spent   time.Duration

	passed, failed, leftOut int
}

// buildSuites compiles the packages of the options, and returns the selected tests in an order that depends on the seed.
func buildSuites(ctx context.Context, opts options, b *builder) ([]*suite, error) {
	var suites []*suite
	for _, pattern := range opts.args {
		more, err := suitesOf(ctx, b, pattern)
		if err != nil {
			return nil, err
		}
		suites = append(suites, more...)
	}
	order := rand.New(rand.NewPCG(opts.seed, 0))
	for _, s := range suites {
		if opts.filter != nil {
			s.tests = slices.DeleteFunc(s.tests, func(t test) bool { return !opts.filter.MatchString(t.name) })
		}
		order.Shuffle(len(s.tests), func(i, j int) { s.tests[i], s.tests[j] = s.tests[j], s.tests[i] })
	}
	suites = slices.DeleteFunc(suites, func(s *suite) bool { return len(s.tests) == 0 })
	if len(suites) == 0 {
		return nil, errors.New("no test is selected")
	}
	return suites, nil
}

func suitesOf(ctx context.Context, b *builder, pattern string) ([]*suite, error) {
	packages, err := packagesWithTests(ctx, pattern)
	if err != nil {
		return nil, err
	}
	programs, err := b.buildAll(ctx, packages)
	if err != nil {
		return nil, err
	}
	plain := &suite{name: pattern}
	suites := []*suite{plain}
	for _, p := range programs {
		if p.pkg == modelPackage {
			ofModel, err := modelSuites(ctx, p)
			if err != nil {
				return nil, err
			}
			suites = append(suites, ofModel...)
			continue
		}
		names, err := p.list(ctx, "-test.list=^Test")
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			plain.tests = append(plain.tests, test{p, name})
		}
	}
	return suites, nil
}

// list runs the program with a flag and variables that make it print names, and returns its lines.
func (p program) list(ctx context.Context, flag string, env ...string) ([]string, error) {
	cmd := exec.CommandContext(ctx, p.path, flag)
	cmd.Dir = p.pkg
	cmd.Env = append(env, "REPLAY_SEED=1")
	output, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("list the tests of %s: %w\n%s", p.pkg, err, output)
	}
	return strings.FieldsFunc(string(output), func(r rune) bool { return r == '\n' }), nil
}
