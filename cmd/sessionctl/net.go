package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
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
			Long: `accept is for a cluster that continues under a new link, because its nodes or its admin keys
were lost. It asks before it contacts the new host, and redeems the link if that is an
invitation. Your account and messages stay. Run it on each of your devices.`,
		}, (*service.Service).AcceptNewLink, withArgs(&accept, &accept.Link), writeSummary),
		bind(a, &cobra.Command{
			Use: "export", Args: exactly(), Example: "  sessionctl net export > family.json",
			Long: `export prints the cluster file, without connecting. If all nodes are lost, a new host gives
it to "swarmd create --continue". It holds no secret, and nothing about your account.`,
		}, (*service.Service).ExportCluster, noParams,
			func(w io.Writer, _ render.Style, e sessionapi.NetExport) { fmt.Fprint(w, e.File) }),
		bind(a, &cobra.Command{Use: "status", Example: "  sessionctl net status --json", Args: exactly()},
			(*service.Service).NetStatus, noParams, view.WriteNetStatus),
		bind(a, &cobra.Command{Use: "path", Example: "  sessionctl net path --json", Args: exactly()},
			(*service.Service).NetStatus, noParams, view.WritePaths))
	return c
}
