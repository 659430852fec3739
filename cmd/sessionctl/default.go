package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
)

// runDefault handles sessionctl without arguments at a terminal. It prints an overview, or starts the guided
// setup if the profile has no account.
func (a *app) runDefault(cmd *cobra.Command, _ []string) error {
	c, err := a.Open(cmd.Context())
	switch {
	case errors.Is(err, fault.NotFound):
		err = a.welcome(cmd)
	case err == nil:
		err = a.printOverview(cmd, c)
	}
	if err = a.FinalError(cmd.Context(), err); err != nil {
		return cli.Describe(err) // keeps it from being reported as a usage error
	}
	return nil
}

// isInteractive reports whether a person is using the command at a terminal.
func (a *app) isInteractive() bool {
	return !a.JSON && !a.NoInput && render.IsTerminal(a.In) && render.IsTerminal(a.Out)
}

func (a *app) printOverview(cmd *cobra.Command, c *client.Client) error {
	list, err := c.Conversations(cmd.Context())
	if err != nil {
		return err
	}
	requests, err := c.Requests(cmd.Context())
	if err != nil {
		return err
	}
	return a.Answer("account", nil, func(w io.Writer, st render.Style) {
		acc, self := c.Account(), a.Self()
		fmt.Fprintf(w, "%s  %s  in cluster %s\n", st.Bold(refs.Say(acc.Name)), acc.Link,
			render.Printable(acc.ClusterName))
		fmt.Fprintln(w, unreadSummary(list, len(requests), a.now()))
		a.printStartHint(cmd.Context(), w, acc)
		fmt.Fprintln(w)
		peer := "me"
		for _, v := range list {
			if v.Type != "self" && v.Name != "" {
				peer = render.Quote(v.Name)
				break
			}
		}
		for _, line := range [][2]string{
			{"chat", "read and write"}, {"send " + peer + ` "hello"`, "from a shell"},
			{"contact add LINK", "add someone; your own link is above"}, {"--help", "everything else"}} {
			fmt.Fprintf(w, "  %-40s %s\n", self+" "+line[0], st.Dim(line[1]))
		}
	})
}

// unreadSummary summarizes the unread messages by conversation.
func unreadSummary(list []client.Conversation, requests int, now time.Time) string {
	var where []string
	total := 0
	for _, v := range list {
		if v.Alerts(now) == 0 || v.Request {
			continue
		}
		total += v.Unread
		name := refs.Say(v.Name)
		if v.Type == "group" {
			name = "#" + name
		}
		if v.Mentions > 0 {
			name += " mentions you"
		}
		where = append(where, fmt.Sprintf("%s %d", name, v.Unread))
	}
	out := "no unread messages"
	if total > 0 {
		const most = 5
		if len(where) > most {
			where = append(where[:most], "…")
		}
		out = render.Count(total, "message") + " unread: " + strings.Join(where, ", ")
	}
	if requests > 0 {
		out += "; " + render.Count(requests, "stranger") + " wrote"
	}
	return out
}

// printStartHint says how to restart the account's cluster, if it is a local one that is not running.
func (a *app) printStartHint(ctx context.Context, w io.Writer, acc client.Account) {
	cf, err := a.localCluster(ctx)
	if err != nil || cf.ID != acc.Cluster {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	if !a.isServing(ctx, cf) {
		fmt.Fprintf(w, "its cluster on this machine is not running: %s\n", a.localClusterCommand())
	}
}
