package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// restoreTimeout is how long restore waits for approval. The user may have to fetch the other device.
const restoreTimeout = 10 * time.Minute

func (a *app) restoreCommand() *cobra.Command {
	var wordsFile, invite string
	var o client.RestoreOptions
	c := &cobra.Command{
		Use:   "restore --words-file FILE|- [--name NAME] [--no-wait]",
		Short: "Restore an account from its recovery phrase",
		Long: `restore adds this device to the account of a recovery phrase.

If the account still has a working device, type the printed code there ("device approve
CODE"); the new device is linked and contacts notice nothing. Otherwise --no-wait recovers
the account at once, which contacts can see, and fetches its messages if "backup on" was set.
Without --words-file, restore prompts for the words. Run it again to resume an
interrupted restore.

If a device reports that the cluster has lost the account's keys, run it with --no-wait in
that profile, which keeps its messages.

Name the cluster with --cluster: its link, or any invitation to it, even a used one.`,
		Example: `  sessionctl -p laptop restore --words-file phrase.txt
  sessionctl -p laptop restore --words-file - --no-wait < phrase.txt`,
		GroupID: "start",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			words, err := a.ReadPhrase(wordsFile)
			if err != nil {
				return err
			}
			if err := service.CheckPhrase(words); err != nil {
				return err
			}
			cfg, err := a.configFor(cmd, invite)
			if errors.Is(err, fault.NotFound) && a.Cluster == "" && invite == "" && slices.Contains(a.ProfileNames(), a.Profile) {
				cfg, err = a.ConfigIn(nil), nil // there is no context, but the profile knows its cluster
			}
			if err != nil {
				return err
			}
			if invite == "" {
				cfg.Invitation = "" // in --cluster it only names the cluster
			}
			return a.restore(cmd, cfg, words, o)
		},
	}
	a.labelFlag(c)
	c.Flags().StringVar(&invite, "invite", "",
		"the `LINK` of an invitation; only for an account that the cluster "+
			"does not admit")
	c.Flags().StringVar(&wordsFile, "words-file", "", "`FILE` with the 24 words; - is stdin")
	c.Flags().StringVar(&o.Name, "name", "", "`NAME` that contacts see, if the account has none")
	c.Flags().BoolVar(&o.NoWait, "no-wait", false,
		"recover at once, without another device's approval; contacts can see that")
	return c
}

func (a *app) restore(cmd *cobra.Command, cfg client.Config, words string, o client.RestoreOptions) error {
	ctx, cancel := a.UntilStalled(cmd.Context(), restoreTimeout)
	defer cancel()
	stop := func() {}
	defer func() { stop() }()
	asked := false // until then it waits only for the cluster
	o.OnPending = func(code string, device ident.DeviceID) {
		asked = true
		if a.JSON {
			_ = cli.WriteJSON(a.Err, "restore.pending",
				sessionapi.RestorePending{Code: code, DeviceID: device.String()})
			return
		}
		st := render.StyleFor(a.Err)
		fmt.Fprintf(a.Err, "Code of this device: %s\n", st.Bold(refs.SplitCode(code)))
		a.Say("On a device that is in the account: sessionctl device approve %s", refs.SplitCode(code))
		a.Say("No such device left? Stop with Ctrl-C and add --no-wait; contacts will see the recovery.")
		stop = a.Waiting("waiting for approval")
	}
	recovered, err := a.svc.RestoreAccount(ctx, cfg, words, o)
	stop()
	if !asked && errors.Is(err, context.DeadlineExceeded) {
		return session.NetworkError("restore", err, a.NetworkHints()...)
	}
	if err != nil {
		return a.restoreError(err)
	}
	acc := a.Client.Account()
	doc := sessionapi.Restored{AccountID: acc.ID.String(), DeviceID: acc.Device.String(),
		Recovered: recovered,
		Name:      acc.Name}
	backup, err := a.Client.Backup().Get(cmd.Context())
	if err != nil {
		return err
	}
	if recovered {
		doc.Backup = new(sessionapi.BackupOf(backup))
	}
	if recovered && !backup.On {
		doc.Missing = []string{"messages"}
	}
	err = a.Answer("restore", doc, func(w io.Writer, st render.Style) {
		how := "linked"
		if recovered {
			how = "recovered; contacts see that the account was restored"
		}
		fmt.Fprintf(w, "%s %s %s\n", st.Green("✓"), how, st.Bold(acc.ID.String()))
		if recovered && backup.On {
			fmt.Fprintf(w, "  Contacts and settings were restored. The backup has %s.\n", view.BackupContents(backup))
			fmt.Fprintf(w, "  It is from %s (%s): later messages are not in it.\n",
				render.Minute(backup.RestoredFrom, a.now().Location()), render.Ago(backup.RestoredFrom, a.now()))
			fmt.Fprintln(w, "  Messages that were deleted since then may be shown again; you can delete them here.")
		} else if recovered {
			fmt.Fprintln(w, "  Contacts and settings were restored. Earlier messages were not: only the "+
				"devices that received them could decrypt them.")
		}
		if recovered {
			fmt.Fprintf(w, "  The backup is %s.\n", view.BackupState(backup))
		}
	})
	err = cmp.Or(err, a.showReview(cmd.Context()))
	a.Next("%s contact list", a.Self())
	if recovered {
		a.svc.AwaitBackup(cmd.Context())
	} else {
		a.svc.AwaitHistory(cmd.Context())
	}
	return err
}

func (a *app) restoreError(err error) error {
	again := a.Self() + " restore --words-file FILE"
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return &cli.Error{What: "restore: no device has approved yet", Cause: err, Try: []string{
			again + "             # continues with the same code",
			again + " --no-wait   # recover without them; contacts see it"}}
	case errors.Is(err, context.Canceled):
		return &cli.Error{What: "restore: stopped while waiting for approval", Cause: err,
			Try: []string{again + "   # continues with the same code"}}
	case errors.Is(err, client.ErrNotAdmitted):
		return &cli.Error{What: "restore", Cause: err,
			List: []string{"if this is the account's cluster, ask " +
				"its operator for an invitation, and give its link as --invite"}}
	case errors.Is(err, fault.NotFound):
		return cli.Fail("restore: this cluster does not know the account of the phrase", err,
			"sessionctl context list   # see which cluster this is")
	case errors.Is(err, fault.Stale):
		// No valid day key is published, so no device can be asked. The account's root key can still recover
		// it.
		return cli.Fail("restore", err, again+" --no-wait")
	}
	return a.createError(err)
}
