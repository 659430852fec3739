package main

import (
	"errors"
	"flag"
	"math/rand/v2"
	"regexp"
	"time"
)

// options holds the command line.
type options struct {
	dir     string
	seed    uint64
	timeout time.Duration
	args    []string

	// Of search and check.
	time   time.Duration
	runs   int
	filter *regexp.Regexp

	// Of play.
	maxUpsets  int
	printSteps bool
}

var defaultPackages = []string{"./" + modelPackage, "./test/stories", "./client/..."}

func parseOptions(name string, args []string) (options, error) {
	var o options
	flags := flag.NewFlagSet(name, flag.ContinueOnError)
	flags.StringVar(&o.dir, "dir", "", "keep the overlay and the test programs in this `directory`")
	flags.DurationVar(&o.timeout, "timeout", 10*time.Minute, "end a run as hung after this real time")
	var err error
	if name == "search" || name == "check" {
		err = o.parseMany(flags, args)
	} else {
		err = o.parseOne(flags, args)
	}
	return o, err
}

// parseMany parses the arguments of a command that plays many tests.
func (o *options) parseMany(flags *flag.FlagSet, args []string) error {
	flags.Uint64Var(&o.seed, "seed", 0, "the first seed (default: a fresh one)")
	flags.DurationVar(&o.time, "time", 10*time.Minute, "start no run after this time, which begins after compiling")
	flags.IntVar(&o.runs, "runs", 0, "the most runs of each suite (default: no limit)")
	flags.Func("run", "play only tests whose full name matches this `regexp`", func(text string) (err error) {
		o.filter, err = regexp.Compile(text)
		return err
	})
	if err := flags.Parse(args); err != nil {
		return err
	}
	if o.seed == 0 {
		o.seed = uint64(rand.Uint32()) + 1
	}
	o.args = flags.Args()
	if len(o.args) == 0 {
		o.args = defaultPackages
	}
	return nil
}

// parseOne parses the arguments of a command that repeats one run.
func (o *options) parseOne(flags *flag.FlagSet, args []string) error {
	flags.Uint64Var(&o.seed, "seed", 0, "the seed of the run")
	if flags.Name() == "play" {
		flags.IntVar(&o.maxUpsets, "upsets", allUpsets, "allow only so many upsets, and print the last")
		flags.BoolVar(&o.printSteps, "steps", false, "print each switch between goroutines")
	}
	if err := flags.Parse(args); err != nil {
		return err
	}
	o.args = flags.Args()
	if o.seed == 0 || len(o.args) != 2 {
		return errors.New("want -seed with a positive number, a package and a test")
	}
	return nil
}
