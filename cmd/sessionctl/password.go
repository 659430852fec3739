package main

import (
	"crypto/rand"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/zalando/go-keyring"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// keyringService is this program's name in the system keyring.
const keyringService = "starling"

// givenPassword reads the password from --password-file or the environment.
func (a *app) givenPassword() (err error) {
	a.Password = a.getenv("SESSIONCTL_PASSWORD")
	if a.passwordFile != "" && !a.Forwarded { // a forwarded command's profile is already open
		a.Password, err = a.ReadPassword("The password", a.passwordFile, "--password-file")
	}
	return err
}

// askPassword gets the profile's password from the system keyring or from the user.
func (a *app) askPassword(locked *client.Locked) (string, error) {
	if locked.Entry == "" {
		return a.ReadPassword("Password of profile "+a.Profile, "", "--password-file")
	}
	password, err := keyring.Get(keyringService, locked.Entry)
	if err != nil {
		return "", &cli.Error{What: "open profile " + a.Profile + ": its password is in the system's keyring, " +
			"which does not give it", Cause: err, Code: "STO-107", Exit: cli.ExitDenied}
	}
	return password, nil
}

func (a *app) passwordCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "password",
		Short:   "What opens the profile on this machine",
		GroupID: "account",
		Example: "  sessionctl password set",
	}
	var file string
	var system bool
	set := &cobra.Command{
		Use:   "set [--keyring]",
		Short: "Have the profile open with a password only",
		Long: `set encrypts the key of everything that the profile has on this machine. Every command asks for the
password then; scripts give it with --password-file. Nobody can open the profile without it: the recovery
phrase brings the account back, not the messages.

With --keyring a password that nobody needs to know is made and kept in the system's keyring, which opens
with your login.`,
		Example: `  sessionctl password set
  sessionctl password set --keyring
  sessionctl password set --new-file password.txt`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if system && file != "" {
				return cli.Usage("--keyring makes a password of its own: want no --new-file")
			}
			if _, err := a.Open(cmd.Context()); err != nil { // fail before asking for a new password
				return err
			}
			a.Close()
			password, entry := "", ""
			if system {
				password, entry = rand.Text(), a.Profile+"-"+rand.Text()[:8]
				if err := keyring.Set(keyringService, entry, password); err != nil {
					return cli.Fail("password set: the system's keyring does not take it", err, a.Self()+" password set")
				}
			} else if password, err = a.NewPassword("The new password", file, "--new-file"); err != nil {
				return err
			}
			return a.setPassword(cmd, password, entry, "the profile opens with the new password only")
		},
	}
	set.Flags().StringVar(&file, "new-file", "", "`FILE` with the new password")
	set.Flags().BoolVar(&system, "keyring", false, "make a password, and keep it in the system's keyring")
	c.AddCommand(set, &cobra.Command{
		Use:     "remove",
		Short:   "Have the profile open without a password",
		Example: "  sessionctl password remove",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.setPassword(cmd, "", "", "the profile opens without a password")
		},
	})
	return c
}

func (a *app) setPassword(cmd *cobra.Command, password, entry, done string) error {
	err := a.WithLock(cmd.Context(), func(old string) error {
		return client.SetPassword(a.ProfileDir(), old, password, entry)
	})
	if err != nil {
		return a.OpenError(err)
	}
	return a.Answer("password", sessionapi.Password{Set: password != "", Keyring: entry != ""},
		func(w io.Writer, st render.Style) { fmt.Fprintf(w, "%s %s\n", st.Green("✓"), done) })
}
