package main

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

func (a *app) backupCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "backup",
		Short: "Keep your messages on the cluster, for the day you lose your devices",
		Long: `The backup keeps your messages and files on the cluster, encrypted, and "restore --no-wait"
brings them back. It is off until you turn it on.
` + service.BackupWarning + `

Your devices update it every few hours while they run, and sooner while it is small; so do
"receive" and "sync pull". Disappearing messages never enter it, and deleted ones leave it
with the next update.`,
		GroupID: "account",
		Example: `  sessionctl backup on
  sessionctl backup status`,
	}
	verb := func(name string) *cobra.Command {
		return &cobra.Command{Use: name, Example: "  sessionctl backup " + name, Args: exactly()}
	}
	c.AddCommand(
		bind(a, verb("on"), (*service.Service).BackupOn, noParams, writeSummary),
		bind(a, verb("off"), (*service.Service).BackupOff, noParams, writeSummary),
		bind(a, verb("now"), (*service.Service).BackupNow, noParams, writeSummary),
		a.backupContinueCommand(),
		bind(a, verb("status"), (*service.Service).BackupStatus, noParams,
			func(w io.Writer, st render.Style, b client.Backup) { view.WriteBackup(w, st, b, a.Self(), a.now()) }))
	return c
}
