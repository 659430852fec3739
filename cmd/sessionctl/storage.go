package main

import (
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

func (a *app) storageCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "storage",
		Short:   "Show and free the space that files take on this device",
		GroupID: "account",
		Example: `  sessionctl storage show
  sessionctl storage free family --before 90d`,
	}
	var r sessionapi.StorageFreeRequest
	free := bind(a, &cobra.Command{
		Use: "free PEER",
		Long: `free removes a conversation's files from this device. Their messages and previews stay, and
so do the files on your other devices.

A removed file is not downloaded again by itself, but you can open it until it expires on
the nodes. Files that have expired are kept unless you add --expired; only another of your
devices can bring those back, with "device history-send".`,
		Example: `  sessionctl storage free bob
  sessionctl storage free family --before 2026-01-01 --expired --dry-run`,
		Args: exactly("PEER"), ValidArgsFunction: a.completePeers,
	}, (*service.Service).FreeStorage, withArgs(&r, &r.Peer), writeSummary)
	free.Flags().StringVar(&r.Before, "before", "", "only files from before `TIME`, such as 90d or 2026-01-31")
	free.Flags().BoolVar(&r.Expired, "expired", false, "also remove the files that cannot be downloaded again")
	free.Flags().BoolVar(&r.DryRun, "dry-run", false, "only say what would be removed")
	c.AddCommand(bind(a, &cobra.Command{Use: "show", Aliases: []string{"list", "ls"}, Example: "  sessionctl storage show",
		Args: exactly()}, (*service.Service).ShowStorage, noParams, writeStorage), free)
	return c
}

func writeStorage(w io.Writer, _ render.Style, s sessionapi.Storage) {
	if len(s.Conversations) > 0 {
		t := render.NewTable("CONVERSATION", "FILES", "SIZE", "EXPIRED ON NODES", "ID")
		for _, c := range s.Conversations {
			t.Row(refs.Cell(c.Name), strconv.Itoa(c.Files), render.Size(c.Bytes), render.Size(c.ExpiredBytes), c.ID[:10])
		}
		t.Write(w)
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "files %s, messages %s", render.Size(s.FileBytes), render.Size(s.MessageBytes))
	if s.FreeBytes != nil {
		fmt.Fprintf(w, ", free %s", render.Size(*s.FreeBytes))
	}
	fmt.Fprintln(w)
	if s.Queued > 0 {
		state := "to download"
		if s.Paused {
			state = "waiting for space"
		}
		fmt.Fprintf(w, "%s: %s (%s)\n", state, render.Count(s.Queued, "file"), render.Size(s.QueuedBytes))
	}
}
