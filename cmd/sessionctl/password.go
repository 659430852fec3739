package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

// givenPassword reads the password from --password-file or the environment.
func (a *app) givenPassword() (err error) {
	a.Password = a.getenv("SESSIONCTL_PASSWORD")
	switch {
	case a.passwordFile == "" || a.Forwarded: // a forwarded command's profile is already open
	case a.several(a.Profile) || slices.Contains(a.ProfileNames(), a.Profile):
		a.Password, err = a.ReadPassword("The password", a.passwordFile, "--password-file")
	default: // it will protect a new profile
		a.Password, err = a.NewPassword("The password", a.passwordFile, "--password-file")
	}
	return err
}

func (a *app) passwordCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "password",
		Short:   "Protect the profile on this machine with a password",
		GroupID: "account",
		Example: "  sessionctl password set",
	}
	var file string
	var system bool
	set := &cobra.Command{
		Use:   "set [--keyring]",
		Short: "Require a password to open the profile",
		Long: `set encrypts the key that protects the profile's data on this machine. Every command then
asks for the password; scripts pass it with --password-file. The profile cannot be opened
without it: the recovery phrase restores the account, but not the messages.

With --keyring, a random password is generated and stored in the system keyring, which
your login unlocks. The recovery phrase then serves as the password too, in case the keyring
is reset or out of reach, as under cron or SSH.`,
		Example: `  sessionctl password set
  sessionctl password set --keyring
  sessionctl password set --new-file password.txt`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if system && file != "" {
				return cli.Usage("--keyring generates its own password: omit --new-file")
			}
			old, err := a.currentPassword(cmd.Context()) // fail before asking for a new password
			if err != nil {
				return err
			}
			password, entry := "", ""
			if system {
				if password, entry, err = (systemKeyring{a.Profile}).Add(); err != nil {
					return cli.Fail("password set: cannot store the password in the system keyring", err,
						a.Self()+" password set")
				}
			} else if password, err = a.NewPassword("The new password", file, "--new-file"); err != nil {
				return err
			}
			return a.setPassword(cmd, old, password, entry, "the profile now requires the new password")
		},
	}
	set.Flags().StringVar(&file, "new-file", "", "`FILE` with the new password")
	set.Flags().BoolVar(&system, "keyring", false, "generate a password and store it in the system "+
		"keyring")
	c.AddCommand(set, &cobra.Command{
		Use:     "remove",
		Short:   "Remove the profile's password",
		Example: "  sessionctl password remove",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			old, err := a.currentPassword(cmd.Context())
			if err != nil {
				return err
			}
			return a.setPassword(cmd, old, "", "", "the profile opens without a password")
		},
	})
	return c
}

// currentPassword returns the profile's password after checking it, or "" if there is none. It leaves the profile
// closed, so that other commands need not wait for the user's next answer.
func (a *app) currentPassword(ctx context.Context) (password string, err error) {
	c, err := a.Open(ctx)
	if err != nil {
		return "", err
	}
	a.Yields = false // the user is asked only once
	if !a.Forwarded {
		a.Close()
		return a.Password, nil
	}
	locked, isLocked := errors.AsType[*client.Locked](c.CheckPassword(""))
	switch {
	case !isLocked:
		return "", nil
	case a.passwordFile != "":
		password, err = a.ReadPassword("The password", a.passwordFile, "--password-file")
	case a.Password != "":
		password = a.Password
	default:
		password, err = a.askPassword(locked)
	}
	if err != nil {
		return "", err
	}
	if err := c.CheckPassword(password); err != nil {
		return "", a.OpenError(err)
	}
	return password, nil
}

func (a *app) setPassword(cmd *cobra.Command, old, password, entry, done string) (err error) {
	if a.Forwarded {
		err = a.Client.SetPassword(old, password, entry)
	} else {
		err = a.WithLock(cmd.Context(), func(string) error {
			return client.SetPassword(a.ProfileDir(), old, password, entry)
		})
	}
	if err != nil {
		return a.OpenError(err)
	}
	return a.Answer("password", sessionapi.Password{Set: password != "", Keyring: entry != ""},
		func(w io.Writer, st render.Style) { fmt.Fprintf(w, "%s %s\n", st.Green("✓"), done) })
}
