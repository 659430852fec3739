package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
)

// repairTimeout limits the wait for the shared documents.
const repairTimeout = 30 * time.Second

func (a *app) repairCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "repair",
		Short: "Repair a profile whose files are damaged or missing",
		Long: `repair checks the whole profile and moves damaged files aside unchanged. It keeps every
readable message and fetches what the cluster still has: the messages that have not
expired, contacts, settings, and group keys from your other devices or the groups' admins.

If this device's keys are lost, restore the account with the recovery phrase or another
device; the messages that are here remain.

The exit code is 0 if the profile is usable again, with a warning if messages may be lost,
and 7 if the keys are lost.`,
		Example: "  sessionctl -p alice profile repair",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir := a.ProfileDir()
			if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
				return a.NoProfile()
			}
			stop := a.Waiting("reading the profile")
			var r client.Repaired
			err := a.WithLock(cmd.Context(), func(password string) (err error) {
				r, err = client.Repair(dir, password)
				return err
			})
			stop()
			if err != nil {
				return a.OpenError(err)
			}
			doc := sessionapi.Repair{Damaged: r.Damaged, KeptIn: r.Aside, Messages: r.Messages, Lost: r.Lost,
				Keys: r.Keys}
			if r.Keys && len(r.Damaged) > 0 {
				doc.Fetched, err = a.refill(cmd.Context(), r.Messages)
			}
			if r.Lost {
				a.Warn("part of the profile could not be read, so messages may be lost: the cluster keeps " +
					"only recent mail, and nothing that was only on this device")
			}
			if told := a.Answer("profile.repair", doc, func(w io.Writer, st render.Style) {
				writeRepair(w, st, doc)
			}); told != nil || err != nil {
				return errors.Join(told, err)
			}
			return a.afterRepair(cmd.Context(), r)
		},
	}
}

// refill syncs a repaired profile and returns the number of messages that it fetched.
func (a *app) refill(ctx context.Context, had int) (int, error) {
	c, err := a.Open(ctx)
	if errors.Is(err, fault.Invalid) { // the profile has lost its cluster file
		var cfg client.Config
		if cfg, err = a.Config(ctx); err == nil {
			cfg.Password = a.Password
			c, err = client.Open(cfg)
			a.Client = c
		}
	}
	if err != nil {
		return 0, err
	}
	a.Start(ctx, c)
	if err := a.Sync(ctx, c); err != nil {
		return 0, err
	}
	limited, cancel := a.Deadline(ctx, repairTimeout)
	defer cancel()
	if err := c.CompleteRepair(limited); err != nil {
		a.Warn("some contacts, settings or groups are still missing; the next command that connects "+
			"fetches them (%v)", err)
	}
	all, err := c.Messages(ctx, client.Filter{})
	return max(len(all)-had, 0), err
}

func writeRepair(w io.Writer, st render.Style, r sessionapi.Repair) {
	if len(r.Damaged) == 0 {
		fmt.Fprintf(w, "%s nothing is damaged; %d messages are here\n", st.Green("✓"), r.Messages)
		return
	}
	fmt.Fprintf(w, "damaged  %s\n", strings.Join(r.Damaged, ", "))
	if r.KeptIn != "" {
		fmt.Fprintf(w, "kept in  %s\n", r.KeptIn)
	}
	fmt.Fprintf(w, "read     %d messages\n", r.Messages)
	if r.Fetched > 0 {
		fmt.Fprintf(w, "fetched  %d messages that the cluster still had\n", r.Fetched)
	}
	if r.Lost {
		fmt.Fprintln(w, "lost     unreadable messages that the cluster does not have")
	}
	switch {
	case r.Keys && r.Lost:
		fmt.Fprintf(w, "%s the profile can be used again, but is incomplete\n", st.Yellow("!"))
	case r.Keys:
		fmt.Fprintf(w, "%s the profile can be used again\n", st.Green("✓"))
	}
}

// afterRepair tells the user how to recover the rest.
func (a *app) afterRepair(ctx context.Context, r client.Repaired) error {
	if !r.Keys {
		return &cli.Error{What: "the keys of this device are lost", Code: "STO-106", Exit: cli.ExitPartly,
			Cause: errors.New("restore the account here with the recovery phrase or another of its " +
				"devices"),
			Try: []string{a.Self() + " restore       # with the phrase",
				a.Self() + " device link   # with another device"}}
	}
	if !r.Lost || a.Client == nil {
		return nil
	}
	ds, err := a.Client.Devices(ctx)
	if err != nil {
		return err
	}
	for _, d := range ds.Devices {
		if !d.This && d.Status == "active" {
			a.Next("sessionctl device history-send %s   # on %s: it has older messages",
				a.Client.Account().Device.String()[:8],
				render.Printable(d.Label))
			break
		}
	}
	return nil
}
