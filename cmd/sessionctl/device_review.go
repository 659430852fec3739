package main

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

func (a *app) deviceReviewedCommand() *cobra.Command {
	var r sessionapi.DeviceReviewRequest
	c := bind(a, &cobra.Command{
		Use: "reviewed [--intruder | --only-me]",
		Long: `After "device revoke" or a recovery, "device list" shows what the former devices changed in
their last 30 days, or while this one was excluded. reviewed clears that list. It undoes nothing.

After "restore" on a former device, it asks whether somebody else had the account. Until
you answer with a flag, each changed setting has the more private of its two values, and
new scheduled messages are held.`,
		Example: "  sessionctl device reviewed\n  sessionctl device reviewed --only-me",
		Args:    exactly(),
	}, (*service.Service).DismissLeftovers, withArgs(&r), func(w io.Writer, st render.Style, done service.Change[client.Devices]) {
		writeSummary(w, st, done)
		view.WriteReview(w, st, done.Value, a.Self())
	})
	c.Flags().BoolVar(&r.Intruder, "intruder", false, "somebody else had the account: undo the open changes")
	c.Flags().BoolVar(&r.OnlyMe, "only-me", false, "the changes were yours: keep them, and release held messages")
	return c
}

// showRemoval prints the outcome of "device revoke".
func (a *app) showRemoval(cmd *cobra.Command, d service.DeviceChange, err error) error {
	if err := show(a, cmd, d, err, writeSummary); err != nil {
		return err
	}
	return a.showReview(cmd.Context())
}

// showReview prints what the devices that were just removed have left behind.
func (a *app) showReview(ctx context.Context) error {
	all, err := a.svc.LocalDevices(ctx)
	if err == nil && !a.JSON {
		view.WriteReview(a.Err, render.StyleFor(a.Err), all, a.Self())
	}
	return err
}
