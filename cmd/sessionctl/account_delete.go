package main

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
)

func (a *app) accountDeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "delete [--words-file FILE|-]",
		Short: "Delete the account for good",
		Long: `delete ends the account on all its devices. It needs the recovery phrase, which restores
nothing afterwards.

It ends your invitations and group links, hands your groups over and leaves them, releases
your usernames, erases your mailbox and your backup, tells your contacts, and removes this
profile. Your contacts and your other devices keep the messages that they have. If it is
interrupted, run it again.`,
		Example: "  sessionctl account delete --words-file phrase.txt",
		Args:    exactly(),
	}
	return a.withPhrase(c, func(cmd *cobra.Command, words string) error {
		a.OnEvent = nil // this device's own end needs no alert
		doc, err := a.svc.DeleteAccount(cmd.Context(), words)
		if err != nil {
			return err
		}
		a.Close()
		if err := os.RemoveAll(a.ProfileDir()); err != nil {
			return cli.Fail("account delete: the account is deleted, but not its profile", err, a.Self()+" profile remove")
		}
		return a.Answer("account.deleted", doc, func(w io.Writer, st render.Style) {
			fmt.Fprintf(w, "%s deleted account %s and its profile\n", st.Green("✓"), doc.AccountID)
		})
	})
}
