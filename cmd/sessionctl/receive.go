package main

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

func (a *app) receiveCommand() *cobra.Command {
	var r sessionapi.ReceiveRequest
	c := &cobra.Command{
		Use: "receive [--max N] [--expect REGEX]",
		Long: `receive prints incoming messages that it has not printed before. It exits with code 0
after --max of them, or with code 6 after --timeout. With --expect, it prints and counts
only matching messages, and leaves the others for the next receive.`,
		Example: `  sessionctl receive
  sessionctl receive --max 10 --timeout 1m --json
  sessionctl receive --expect '^ACK' --timeout 10s`,
		GroupID: "talk",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.svc.Receive(cmd.Context(), r,
				a.printMessage)
		},
	}
	countFlag(c, &r.Max, "max", "", 1, "exit after `N` messages")
	c.Flags().StringVar(&r.Expect, "expect", "", "only messages whose text matches `REGEX`")
	return c
}
