package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
)

func (a *app) recoveryCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "recovery",
		Short:   "Verify, display or remove the recovery phrase",
		GroupID: "account",
		Example: `  sessionctl recovery verify
  sessionctl recovery hide`,
	}
	c.AddCommand(a.recoveryVerifyCommand(), a.recoveryQRCommand(), &cobra.Command{
		Use:   "hide",
		Short: "Remove the recovery phrase from this device",
		Long: `hide destroys the phrase that "recovery verify --keep" stored on this device. Your written
copy is then the only one.`,
		Example: "  sessionctl recovery hide",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Open(cmd.Context())
			if err != nil {
				return err
			}
			if isKept(c) && !service.PhraseIsSaved(cmd.Context(), c) {
				if err := a.Permit("You have never confirmed a copy of the recovery phrase. Erase it here anyway?"); err != nil {
					return err
				}
			}
			had, err := c.ForgetPhrase()
			if err != nil {
				return err
			}
			return a.Answer("recovery", sessionapi.Recovery{AccountID: c.Account().ID.String()},
				func(w io.Writer, st render.Style) {
					if had {
						fmt.Fprintln(w, st.Green("✓")+" the recovery phrase is no longer on this device")
						return
					}
					fmt.Fprintln(w, "the recovery phrase was not on this device")
				})
		},
	})
	return c
}

func (a *app) recoveryVerifyCommand() *cobra.Command {
	var wordsFile string
	var keep bool
	cmd := &cobra.Command{
		Use:   "verify [--words-file FILE|-] [--keep]",
		Short: "Check that the words you wrote down are this account's phrase",
		Long: `verify reads the 24 words and reports whether they restore this account. It never sends
them, and stores them only if you pass --keep. A stored phrase can be shown by "recovery qr",
and read by anyone who has the unlocked device.`,
		Example: `  sessionctl recovery verify
  sessionctl recovery verify --words-file phrase.txt`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Open(cmd.Context())
			if err != nil {
				return err
			}
			words, err := a.ReadPhrase(wordsFile)
			if err != nil {
				return err
			}
			if err := service.CheckPhrase(words); err != nil {
				return err
			}
			if err := c.NotePhraseSaved(words); err != nil {
				return a.phraseError(err)
			}
			if keep {
				if err := c.KeepPhrase(words); err != nil {
					return err
				}
			}
			valid := true
			return a.Answer("recovery",
				sessionapi.Recovery{AccountID: c.Account().ID.String(), Valid: &valid, Kept: isKept(c)},
				func(w io.Writer, st render.Style) {
					fmt.Fprintln(w, st.Green("✓")+" these words restore this account")
				})
		},
	}
	cmd.Flags().StringVar(&wordsFile, "words-file", "", "`FILE` with the 24 words; - is stdin")
	cmd.Flags().BoolVar(&keep, "keep", false, "keep the phrase on this device")
	return cmd
}

func (a *app) recoveryQRCommand() *cobra.Command {
	var wordsFile string
	cmd := &cobra.Command{
		Use:   "qr [--words-file FILE|-]",
		Short: "Draw the recovery phrase as a QR code",
		Long: `qr draws the phrase that is stored on this device or, if there is none, the one that you
enter. Anyone who sees the code can take over the account.`,
		Example: "  sessionctl recovery qr --words-file phrase.txt",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Open(cmd.Context())
			if err != nil {
				return err
			}
			words, err := c.KeptPhrase()
			if wordsFile != "" || errors.Is(err, fault.NotFound) {
				if words, err = a.ReadPhrase(wordsFile); err == nil {
					err = service.CheckPhrase(words)
				}
				if err == nil {
					err = a.phraseError(c.CheckPhrase(words))
				}
			}
			if err != nil {
				return err
			}
			if a.JSON {
				return cli.Usage("recovery qr: a QR code has no JSON form")
			}
			cli.WriteQR(a.Out, words)
			return nil
		},
	}
	cmd.Flags().StringVar(&wordsFile, "words-file", "", "`FILE` with the 24 words; - is stdin")
	return cmd
}

func (a *app) phraseError(err error) error {
	if errors.Is(err, fault.Denied) {
		return cli.Fail("recovery: these words are the phrase of another account", err,
			"sessionctl profile list")
	}
	return err
}

func isKept(c *client.Client) bool {
	_, err := c.KeptPhrase()
	return err == nil
}

func (a *app) backupContinueCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "continue [--words-file FILE|-]",
		Short: "Continue a backup whose key no device has",
		Long: `continue opens the backup with the recovery phrase. This device then gets all its messages, even
if it was linked with --no-history, and keeps it up to date. No device is removed.`,
		Example: "  sessionctl backup continue --words-file phrase.txt",
		Args:    exactly(),
	}
	return a.withPhrase(c, func(cmd *cobra.Command, words string) error {
		done, err := a.svc.ContinueBackup(cmd.Context(), words)
		if err != nil {
			return err
		}
		defer a.svc.AwaitBackup(cmd.Context())
		return a.Answer("backup", sessionapi.BackupOf(done.Value), func(w io.Writer, st render.Style) {
			writeSummary(w, st, done)
		})
	})
}

// withPhrase gives c the flag --words-file, and makes it open the profile and call run with the recovery phrase.
func (a *app) withPhrase(c *cobra.Command, run func(cmd *cobra.Command, words string) error) *cobra.Command {
	var wordsFile string
	c.Flags().StringVar(&wordsFile, "words-file", "", "`FILE` with the 24 words; - is stdin")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		if _, err := a.Open(cmd.Context()); err != nil {
			return err
		}
		words, err := a.ReadPhrase(wordsFile)
		if err != nil {
			return err
		}
		return run(cmd, words)
	}
	return c
}
