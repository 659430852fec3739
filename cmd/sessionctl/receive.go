package main

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

func (a *app) receiveCommand() *cobra.Command {
	var r sessionapi.ReceiveRequest
	c := &cobra.Command{
		Use: "receive [--max N] [--expect REGEX] [--from PEER] [--in PEER]",
		Long: `receive prints incoming messages that it has not printed before. It exits with code 0
after --max of them. After --timeout it exits with code 6 if nobody wrote, and with code 3
if the cluster or your mailbox was unreachable.

With filters, it prints and counts only the messages that pass all of them, and leaves the
others for the next receive. A stranger's message does not satisfy --expect, unless you
give --strangers, or name the sender or the chat.`,
		Example: `  sessionctl receive
  sessionctl receive --max 10 --timeout 1m --json
  sessionctl receive --from bob --since 5m --expect '^ACK' --timeout 10s
  sessionctl receive --reply-to 3f9a2c1b`,
		GroupID: "talk",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, name := range []string{"expect", "in", "from", "since", "reply-to"} {
				// An unset shell variable must not select every message.
				if f := cmd.Flag(name); f.Changed && f.Value.String() == "" {
					return cli.Usage("receive: --%s is empty", name)
				}
			}
			return a.svc.Receive(cmd.Context(), r, a.printMessage)
		},
	}
	countFlag(c, &r.Max, "max", "", 1, "exit after `N` messages")
	f := c.Flags()
	f.StringVar(&r.Expect, "expect", "", "only messages whose text matches `REGEX`")
	f.StringVar(&r.In, "in", "", "only the conversation with `PEER`")
	f.StringVar(&r.From, "from", "", "only messages by `PEER`")
	f.StringVar(&r.Since, "since", "", "only messages since `TIME`: 12h, 1w, yesterday, 2026-12-01")
	f.StringVar(&r.ReplyTo, "reply-to", "", "only replies to `MESSAGE`: ID, ID@AUTHOR, last, or last:PEER")
	f.BoolVar(&r.Strangers, "strangers", false, "let people who are not contacts satisfy --expect")
	_ = c.RegisterFlagCompletionFunc("in", a.completePeers)
	_ = c.RegisterFlagCompletionFunc("from", a.completeAccounts)
	return c
}
