package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/cli"
)

// clusterTimeout is the default timeout of "wait cluster". Containers take a while to start.
const clusterTimeout = time.Minute

func (a *app) waitCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "wait",
		Short:   "Wait for the cluster or for a message, for scripts",
		GroupID: "network",
		Example: `  sessionctl wait cluster --timeout 1m
  sessionctl wait message 3f9a2c1b --for delivered`,
	}
	c.AddCommand(&cobra.Command{
		Use:     "cluster",
		Short:   "Wait until the cluster answers with a complete, signed directory",
		Example: "  sessionctl wait cluster --cluster out/cluster.json --timeout 1m",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := a.UntilStalled(cmd.Context(), clusterTimeout)
			defer cancel()
			return a.waitCluster(ctx)
		},
	})
	var r sessionapi.WaitMessageRequest
	message := bind(a, &cobra.Command{
		Use: "message ID --for stored|delivered|read",
		Example: `  sessionctl wait message last --for delivered
  sessionctl wait message 3f9a2c1b --for stored --json`,
		Args: exactly("ID"),
	}, (*service.Service).WaitMessage, withArgs(&r, &r.ID),
		func(w io.Writer, st render.Style, r client.Receipt) { view.WriteSent(w, st, r, r.Conversation, false) })
	message.Flags().StringVar(&r.For, "for", "stored", "`STATE`: stored, delivered or read")
	c.AddCommand(message)
	return c
}

func (a *app) waitCluster(ctx context.Context) error {
	cf, err := a.ClusterFile(ctx)
	if err != nil {
		return err
	}
	stop := a.Waiting("waiting for the cluster")
	d, err := a.WaitCluster(ctx, cf)
	stop()
	if err != nil {
		return &cli.Error{What: "wait cluster", Cause: err, Try: []string{"sessionctl context list",
			"swarmd dev   # start one on this machine"}}
	}
	doc := sessionapi.Cluster{Cluster: cf.Name, ClusterID: cf.ID.String(), Version: d.Version,
		Nodes: len(d.Nodes), Swarms: len(d.Swarms)}
	return a.Answer("cluster", doc, func(w io.Writer, st render.Style) {
		fmt.Fprintf(w, "%s cluster %s answers: %d nodes, %d swarms\n", st.Green("✓"),
			render.Printable(cf.Name),
			doc.Nodes, doc.Swarms)
	})
}
