package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/terminal"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
)

func (a *app) initCommand() *cobra.Command {
	var name, invite string
	c := &cobra.Command{
		Use:   "init [--name NAME] [--invite LINK]",
		Short: "Create an account and print its ID and recovery phrase",
		Long: `init creates an account in the profile and publishes its keys in the cluster. It needs no
phone number or email address. With --invite it needs no --cluster either.

The recovery phrase is printed once and is not stored. Anyone who has it can restore the
account.`,
		Example: `  sessionctl init --name Alice --invite starling:invite/AQ3f...
  sessionctl init --name Alice
  sessionctl -p work init --name Alice --json`,
		GroupID: "start",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := a.configFor(cmd, invite)
			if err != nil {
				return err
			}
			tell := a.agreeToTell(cfg.Invitation)
			ctx, cancel := a.UntilStalled(cmd.Context(), 30*time.Second)
			defer cancel()
			phrase, err := a.svc.CreateAccount(ctx, cfg, client.CreateOptions{Name: name, TellPseudonym: tell})
			if errors.Is(err, fault.Exists) && cfg.Invitation != "" && cfg.Cluster.Successor != nil {
				return cli.Fail("profile "+a.Profile+" already has an account", err,
					a.Self()+" net accept "+render.Quote(cfg.Invitation)+"   # move it to the cluster's new host",
					a.Other()+" init --invite "+render.Quote(cfg.Invitation)+"   # create a second one")
			}
			if err != nil {
				return a.createError(err)
			}
			acc := a.Client.Account()
			if err := a.Answer("init", sessionapi.Init{AccountID: acc.ID.String(), Phrase: phrase,
				DeviceID: acc.Device.String(), Name: acc.Name}, func(w io.Writer, st render.Style) {
				fmt.Fprintf(w, "%s %s\n\n", st.Dim("account"), st.Bold(acc.ID.String()))
				fmt.Fprintf(w, "%s\n", st.Yellow(
					"Recovery phrase: write these 24 words down on paper, in this order."))
				fmt.Fprintln(w, "They are shown only once. Anyone who has them can restore the account "+
					"on any machine.")
				fmt.Fprintln(w)
				terminal.WritePhrase(w, st, phrase)
			}); err != nil {
				return a.discardAccount(err)
			}
			a.finishInit(cmd.Context(), cfg)
			a.Next("%s send me \"hello\"", a.Self())
			return nil
		},
	}
	c.Flags().StringVar(&name, "name", "", "`NAME` that contacts see")
	c.Flags().StringVar(&invite, "invite", "",
		"the `LINK` of an invitation to the cluster; - reads it from stdin")
	a.labelFlag(c)
	return c
}

// discardAccount removes a new account whose recovery phrase could not be shown. The phrase is not stored, so
// the account could never be recovered.
func (a *app) discardAccount(unseen error) error {
	e := cli.Describe(unseen)
	e.What, e.Silent = "the recovery phrase could not be shown, so the account was not kept", false
	e.Try = []string{a.Self() + " init   # with output that can be written"}
	if err := a.svc.DiscardAccount(); err != nil {
		return cli.Fail("the recovery phrase could not be shown, and the account could not be removed", err,
			a.Self()+" profile remove")
	}
	return e
}

func (a *app) createError(err error) error {
	switch {
	case client.IsBusy(err):
		return a.OpenError(err)
	case errors.Is(err, client.ErrNotAdmitted):
		return &cli.Error{Cause: err,
			List: []string{"ask the operator for an invitation, and give its link as --invite"}}
	case errors.Is(err, fault.Exists):
		return cli.Fail("profile "+a.Profile+" already has an account", err,
			a.Self()+" account show", a.Other()+" init",
			a.Self()+" profile remove   # delete it from this machine")
	case errors.Is(err, context.DeadlineExceeded):
		return session.NetworkError("make account", err, a.NetworkHints()...)
	}
	return a.WrapError("make account", err)
}

// greetTimeout is how long a new account stays to tell the user who invited it.
const greetTimeout = 5 * time.Second

// finishInit runs after an account is created. It warns about the limits of a small cluster, and sends the
// queued greeting to the inviter.
func (a *app) finishInit(ctx context.Context, cfg client.Config) {
	kept, _ := a.Client.KeptProxy() // it has just been written
	a.sayKeptProxy(kept)
	for _, caveat := range a.Client.Net().Caveats {
		a.Say("Note: %s.", caveat)
	}
	if cfg.Invitation == "" {
		return
	}
	if contacts, err := a.Client.Contacts(ctx); err != nil || len(contacts) == 0 {
		return
	}
	a.Say("The person who invited you is now your contact.")
	if l, err := admission.ParseLink(cfg.Invitation); err == nil && len(l.Groups) > 0 {
		a.Say("You also join their groups; \"%s conv list\" shows them.", a.Self())
	}
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	a.Start(ctx, a.Client)
	_ = a.Client.Idle(ctx) // otherwise the next command sends it
}
