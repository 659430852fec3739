package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/sessionctl/internal/demo"
)

// demoTimeout bounds the whole demo.
const demoTimeout = 2 * time.Minute

func (a *app) demoCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "demo",
		Short: "Run a demonstration on a local cluster of 5 nodes",
		Long: `demo starts 5 real nodes in this process, on loopback, and runs real clients against them.
It shows messages through three relays, several devices on one account, a node killed
during a burst of messages, a new device restored from the recovery phrase, and a group
with a join link and a removal. It leaves no files.`,
		Example: "  sessionctl demo",
		GroupID: "start",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := a.Deadline(cmd.Context(), demoTimeout)
			defer cancel()
			return demo.Run(ctx, a.Terminal, a.Logger)
		},
	}
}
