package main

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

func (a *app) logCommand() *cobra.Command {
	var r sessionapi.LogRequest
	var follow bool
	c := &cobra.Command{
		Use: "log [PEER] [-n N] [--since TIME] [--follow]",
		Example: `  sessionctl log bob -n 20
  sessionctl log --since 2d
  sessionctl log --around 3f9a2c1b     # the messages before and after one
  sessionctl log bob --follow --json`,
		GroupID:           "talk",
		Args:              between(0, "PEER"),
		ValidArgsFunction: a.completePeers,
		RunE: func(cmd *cobra.Command, args []string) error {
			if r.Around != "" && follow {
				return cli.Usage("--around cannot be combined with --follow")
			}
			if len(args) > 0 && args[0] == "" { // an unset shell variable must not select every conversation
				return cli.Usage("log: PEER is empty")
			}
			log, err := a.svc.Log(cmd.Context(), withArgs(&r, &r.Peer)(args))
			a.oneConversation = log.Next.Conversation != ""
			err = show(a, cmd, log, err,
				func(w io.Writer, st render.Style, log service.Log) { a.writeMessages(w, st, log.Messages) })
			if err != nil || !follow {
				return err
			}
			a.WarnIfStale()
			defer a.hostOrWarn()()
			return a.svc.Follow(cmd.Context(), log.Next, a.printMessage, a.printChange)
		},
	}
	countFlag(c, &r.Number, "number", "n", 0, "print the newest `N` messages (default 50; with --since, all)")
	c.Flags().StringVar(&r.Since, "since", "", "only messages since `TIME`: 12h, 1w, yesterday, 2026-12-01")
	c.Flags().StringVar(&r.Around, "around", "", "the messages before and after `MESSAGE`")
	c.Flags().BoolVar(&follow, "follow", false, "keep printing new messages until stopped")
	return c
}
