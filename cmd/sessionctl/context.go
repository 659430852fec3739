package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/clictx"
)

func (a *app) contextCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "context",
		Short:   "Manage the named clusters on this machine",
		GroupID: "network",
		Example: `  sessionctl context add work cluster.json
  sessionctl context use work`,
	}
	c.AddCommand(&cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List contexts",
		Example: "  sessionctl context list --json",
		Args:    exactly(),
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.contextList(cmd.Context()) },
	}, &cobra.Command{
		Use:               "use NAME",
		Short:             "Make a context the current one",
		Example:           "  sessionctl context use dev",
		Args:              exactly("NAME"),
		ValidArgsFunction: a.completeContexts,
		RunE: func(_ *cobra.Command, args []string) error {
			if _, err := clictx.Use(a.Home, args[0]); err != nil {
				return a.contextError(args[0], err)
			}
			return a.Answer("context", sessionapi.Context{Name: args[0], Current: true},
				func(w io.Writer, st render.Style) {
					fmt.Fprintf(w, "%s the current context is %s\n", st.Green("✓"), args[0])
				})
		},
	}, &cobra.Command{
		Use:   "add NAME FILE|LINK",
		Short: "Add a cluster under a name",
		Long: `add checks the cluster file from a cluster's operator and stores a copy. The first context
that you add becomes the current one.`,
		Example: "  sessionctl context add work cluster.json",
		Args:    exactly("NAME", "FILE or LINK"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.contextAdd(cmd.Context(), args[0], args[1])
		},
	})
	c.AddCommand(&cobra.Command{
		Use:               "remove NAME",
		Aliases:           []string{"rm"},
		Short:             "Remove a context; profiles that use its cluster keep working",
		Example:           "  sessionctl context remove dev",
		Args:              exactly("NAME"),
		ValidArgsFunction: a.completeContexts,
		RunE: func(_ *cobra.Command, args []string) error {
			if err := clictx.Remove(a.Home, args[0], ""); err != nil {
				return a.contextError(args[0], err)
			}
			return a.Answer("context", sessionapi.Context{Name: args[0]}, func(w io.Writer, st render.Style) {
				fmt.Fprintf(w, "%s removed context %s\n", st.Green("✓"), args[0])
			})
		},
	})
	return c
}

func (a *app) contextList(ctx context.Context) error {
	ctxs, err := clictx.Load(a.Home)
	if err != nil {
		return err
	}
	doc := sessionapi.Contexts{Current: ctxs.Current, Contexts: []sessionapi.Context{}}
	for _, n := range ctxs.Names() {
		p, err := ctxs.Path(a.Home, n)
		if err != nil {
			return err
		}
		d := sessionapi.Context{Name: n, Current: n == ctxs.Current, Path: p}
		if cf, err := a.LoadCluster(ctx, n); err == nil {
			d.Cluster, d.ClusterID = cf.Name, cf.ID.String()
		} else {
			a.Warn("context %s: %v", n, err)
		}
		doc.Contexts = append(doc.Contexts, d)
	}
	return a.Answer("context.list", doc, func(w io.Writer, _ render.Style) {
		if len(doc.Contexts) == 0 {
			fmt.Fprintln(w, "no contexts yet")
			return
		}
		t := render.NewTable("", "CONTEXT", "CLUSTER", "CLUSTER ID")
		for _, d := range doc.Contexts {
			mark := ""
			if d.Current {
				mark = "*"
			}
			t.Row(mark, d.Name, d.Cluster, render.Shorten(d.ClusterID, 16))
		}
		t.Write(w)
	})
}

func (a *app) contextAdd(ctx context.Context, name, source string) error {
	cf, err := a.LoadCluster(ctx, source)
	if err != nil {
		return cli.Fail("context add "+name, err)
	}
	body, err := cf.Encode()
	if err != nil {
		return err
	}
	if err := clictx.Add(a.Home, name, body); err != nil {
		return cli.Fail("context add "+name, err)
	}
	return a.Answer("context", sessionapi.Context{Name: name, Cluster: cf.Name, ClusterID: cf.ID.String()},
		func(w io.Writer, st render.Style) {
			fmt.Fprintf(w, "%s context %s is cluster %s\n", st.Green("✓"), name, render.Printable(cf.Name))
		})
}

func (a *app) contextError(name string, err error) error {
	e := cli.Fail("no context "+name, err)
	if c, lerr := clictx.Load(a.Home); lerr == nil {
		e.Typed, e.Meant = name, cli.Words(refs.Nearest(name, c.Names())...)
	}
	e.Try = []string{"sessionctl context list"}
	return e
}
