package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
)

// commandName returns a command's path without the program's name, such as "group add".
func commandName(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// exactly requires one argument for each name. Its error names the missing ones.
func exactly(names ...string) cobra.PositionalArgs { return between(len(names), names...) }

// between requires the first least of the named arguments, and allows the rest.
func between(least int, names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		var e *cli.Error
		switch {
		case len(args) < least:
			e = cli.Usage("%s: missing %s", cmd.CommandPath(), strings.Join(names[len(args):least], " and "))
		case len(args) > len(names):
			e = cli.Usage("%s: unexpected argument after %q", cmd.CommandPath(),
				strings.Join(args[:len(names)], " "))
			if len(names) == 0 {
				e = cli.Usage("%s takes no argument, got %q", cmd.CommandPath(), args[0])
			}
		default:
			return nil
		}
		e.What += "; usage: " + cmd.UseLine()
		e.Try = []string{cmd.CommandPath() + " --help"}
		return e
	}
}

// atLeast requires the named arguments, and allows the last one to be repeated.
func atLeast(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < len(names) {
			return exactly(names...)(cmd, args)
		}
		return nil
	}
}

// lastUnless requires the named arguments, without the last one if a flag has set *flag.
func lastUnless(flag *bool, names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if *flag {
			return exactly(names[:len(names)-1]...)(cmd, args)
		}
		return exactly(names...)(cmd, args)
	}
}
