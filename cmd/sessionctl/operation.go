package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

// A command that is also a method turns its arguments into a request, calls the service, and prints the
// result. The method table supplies its summary and its JSON output.

// methodOf returns the method that cmd runs, or nil.
func methodOf(cmd *cobra.Command) *service.Method {
	return service.Lookup(strings.ReplaceAll(commandName(cmd), " ", "."))
}

// flagOf returns the flag that sets a parameter of a method.
func flagOf(param string) string {
	if param == "files" { // the flag is repeated for each
		return "--file"
	}
	return "--" + strings.ReplaceAll(param, "_", "-")
}

// bind makes c run op with the request built from its arguments. write prints the result for people.
func bind[R, T any](a *app, c *cobra.Command, op func(*service.Service, context.Context, R) (T, error),
	request func(args []string) R, write func(io.Writer, render.Style, T)) *cobra.Command {
	c.RunE = func(cmd *cobra.Command, args []string) error {
		result, err := op(a.svc, cmd.Context(), request(args))
		return show(a, cmd, result, err, write)
	}
	return c
}

// show prints the result of an operation, if it has one, and returns its error. The first JSON document
// carries the warnings.
func show[T any](a *app, cmd *cobra.Command, result T, err error,
	write func(io.Writer, render.Style, T), warnings ...string) error {
	m := methodOf(cmd)
	if !m.HasResult(result, err) {
		return err
	}
	if !a.JSON {
		return cmp.Or(err, a.Answer("", nil, func(w io.Writer, st render.Style) { write(w, st, result) }))
	}
	for _, doc := range m.Documents(result) {
		line, writeErr := doc.Encode(warnings)
		warnings = nil
		if writeErr == nil {
			_, writeErr = a.Out.Write(append(line, '\n'))
		}
		if writeErr != nil {
			return cmp.Or(err, writeErr)
		}
	}
	return err
}

func writeSummary[T any](w io.Writer, st render.Style, c service.Change[T]) {
	fmt.Fprintf(w, "%s %s\n", st.Green("✓"), render.Printable(c.Summary))
}

func noParams([]string) sessionapi.NoParams        { return sessionapi.NoParams{} }
func nameArg(args []string) sessionapi.NameRequest { return sessionapi.NameRequest{Name: args[0]} }
func peerArg(args []string) sessionapi.PeerRequest { return sessionapi.PeerRequest{Peer: args[0]} }

func groupArg(args []string) sessionapi.GroupRequest { return sessionapi.GroupRequest{Group: args[0]} }

func messageArg(args []string) sessionapi.MessageRequest {
	return sessionapi.MessageRequest{Message: args[0]}
}

// withArgs returns a request function that stores the arguments in fields of r, and returns r with the values
// of its flags. Arguments that were left out leave their fields empty.
func withArgs[R any](r *R, fields ...*string) func(args []string) R {
	return func(args []string) R {
		for i := range min(len(args), len(fields)) {
			*fields[i] = args[i]
		}
		return *r
	}
}

// listCommand returns the subcommand "list" of a noun.
func listCommand(noun string) *cobra.Command {
	return &cobra.Command{Use: "list", Aliases: []string{"ls"}, Args: exactly(),
		Example: "  sessionctl " + noun + " list --json"}
}

// countFlag adds an integer flag that rejects values below 1. In a request, 0 would select the default.
func countFlag(c *cobra.Command, n *int, name, shorthand string, value int, usage string) {
	c.Flags().IntVarP(n, name, shorthand, value, usage)
	c.PreRunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case *n >= 1 || !cmd.Flags().Changed(name):
			return nil
		case shorthand != "":
			return cli.Usage("-%s %d: want 1 or more", shorthand, *n)
		}
		return cli.Usage("--%s %d: want 1 or more", name, *n)
	}
}

// choices completes the value of a flag from a fixed list.
func choices(c *cobra.Command, flag string, values ...string) {
	_ = c.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
}
