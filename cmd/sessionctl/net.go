package main

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/sessionctl/internal/service"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/view"
)

func (a *app) netCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "net",
		Short:   "Inspect the connection to the cluster",
		GroupID: "network",
		Example: `  sessionctl net status
  sessionctl net path`,
	}
	c.AddCommand(
		bind(a, &cobra.Command{Use: "status", Example: "  sessionctl net status --json", Args: exactly()},
			(*service.Service).NetStatus, noParams, view.WriteNetStatus),
		bind(a, &cobra.Command{Use: "path", Example: "  sessionctl net path --json", Args: exactly()},
			(*service.Service).NetStatus, noParams, view.WritePaths))
	return c
}
