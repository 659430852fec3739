package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

func (a *app) deviceReviewedCommand() *cobra.Command {
	return bind(a, &cobra.Command{
		Use: "reviewed",
		Long: `After "device revoke" or a recovery, "device list" shows what the former devices changed in
their last 30 days, or while this one was excluded. reviewed clears that list. It undoes nothing.`,
		Example: "  sessionctl device reviewed",
		Args:    exactly(),
	}, (*service.Service).DismissLeftovers, noParams, writeSummary)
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
