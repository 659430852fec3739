package main

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

func (a *app) netCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "net",
		Short:   "Inspect the connection to the cluster",
		GroupID: "network",
		Example: `  sessionctl net status
  sessionctl net path`,
	}
	var accept sessionapi.NewLinkRequest
	c.AddCommand(
		bind(a, &cobra.Command{
			Use: "accept LINK", Args: exactly("LINK"), Example: "  sessionctl net accept starling:cluster/AQ3f...",
			Long: `accept is for a cluster whose operators have lost their admin keys and continue it under a
new link. Your account and messages stay. Run it on each of your devices.`,
		}, (*service.Service).AcceptNewLink, withArgs(&accept, &accept.Link), writeSummary),
		bind(a, &cobra.Command{Use: "status", Example: "  sessionctl net status --json", Args: exactly()},
			(*service.Service).NetStatus, noParams, view.WriteNetStatus),
		bind(a, &cobra.Command{Use: "path", Example: "  sessionctl net path --json", Args: exactly()},
			(*service.Service).NetStatus, noParams, view.WritePaths))
	return c
}
