package main

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

func (a *app) syncCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "sync",
		Short:   "Inspect and trigger the sync between your devices",
		GroupID: "account",
		Example: `  sessionctl sync status
  sessionctl sync pull`,
	}
	write := func(w io.Writer, _ render.Style, s client.SyncStatus) { view.WriteSync(w, s, a.now()) }
	c.AddCommand(
		bind(a, &cobra.Command{
			Use: "status",
			Long: `status shows each document's version (equal on devices in the same state), its unsent
changes, and when a change from another device was last merged. It also counts the queued
messages. A device is behind by the changes that were stored since it last reported a
complete fetch.

The digest is equal on devices of the same release that agree, and the digests of its parts
show where two differ. It covers the documents, the devices, groups, drafts, and the last 90
days of messages with their order, state, edits and reactions. While the account has a device
that was linked with --no-history, only the messages since that link count.`,
			Example: `  sessionctl sync status
  sessionctl -p laptop sync pull --json | jq -r .digest`,
			Args: exactly(),
		}, (*service.Service).SyncStatus, noParams, write),
		bind(a, &cobra.Command{Use: "pull", Example: "  sessionctl sync pull", Args: exactly()},
			(*service.Service).Pull, noParams, write),
		bind(a, &cobra.Command{Use: "push", Example: "  sessionctl sync push --timeout 1m", Args: exactly()},
			(*service.Service).Push, noParams, write),
		&cobra.Command{
			Use:     "watch",
			Short:   "Print changes from your other devices, until stopped",
			Example: "  sessionctl sync watch --json",
			Args:    exactly(),
			RunE:    func(cmd *cobra.Command, _ []string) error { return a.watchSync(cmd.Context()) },
		})
	return c
}
