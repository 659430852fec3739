package main

import (
	"cmp"
	"fmt"
	"io"

	"github.com/mdp/qrterminal/v3"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

func (a *app) accountCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "account",
		Short:   "Show who this profile is",
		GroupID: "account",
		Example: `  sessionctl account show
  sessionctl account qr`,
	}
	c.AddCommand(a.wipeCommand())
	c.AddCommand(&cobra.Command{
		Use:     "show",
		Short:   "Print the account ID, the name, the cluster and the link to share",
		Example: "  sessionctl account show --json",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Open(cmd.Context())
			if err != nil {
				return err
			}
			acc := c.Account()
			return a.Answer("account", sessionapi.AccountOf(acc), func(w io.Writer, st render.Style) {
				a.drawPicture(cmd.Context(), w, acc.ID)
				for _, r := range [][2]string{
					{"account", st.Bold(acc.ID.String())}, {"name", render.Printable(acc.Name)},
					{"device", acc.Device.String() + " (" + render.Printable(acc.Label) + ")"},
					{"cluster", render.Printable(acc.ClusterName)}, {"link", acc.Link},
				} {
					fmt.Fprintf(w, "%s %s\n", st.Dim(fmt.Sprintf("%-8s", r[0])), r[1])
				}
				if acc.Revoked {
					fmt.Fprintln(w, st.Red("This device was removed from the account: it can neither fetch "+
						"nor send."))
				}
				if acc.Copied {
					fmt.Fprintln(w, st.Red("Another copy of this profile is in use: this one can neither fetch "+
						"nor send."))
				}
				for _, line := range a.RemovedHints() {
					fmt.Fprintln(w, "  "+line)
				}
			})
		},
	})
	c.AddCommand(&cobra.Command{
		Use:     "qr",
		Short:   "Draw the link to this account as a QR code",
		Example: "  sessionctl account qr",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Open(cmd.Context())
			if err != nil {
				return err
			}
			acc := c.Account()
			return a.Answer("account", sessionapi.AccountOf(acc), func(w io.Writer, st render.Style) {
				qrterminal.GenerateWithConfig(acc.Link, qrterminal.Config{
					Level: qrterminal.L, Writer: w, HalfBlocks: true, QuietZone: 2,
					BlackChar: qrterminal.BLACK_BLACK, WhiteChar: qrterminal.WHITE_WHITE,
					BlackWhiteChar: qrterminal.BLACK_WHITE, WhiteBlackChar: qrterminal.WHITE_BLACK,
				})
				fmt.Fprintln(w, acc.Link)
			})
		},
	})
	c.AddCommand(a.accountRenameCommand(), a.accountAvatarCommand())
	return c
}

func (a *app) accountAvatarCommand() *cobra.Command {
	var none bool
	c := &cobra.Command{
		Use:   "avatar FILE|--none",
		Short: "Give the account a picture, on all your devices, or take it away",
		Long: `avatar makes a small picture of FILE, a JPEG, PNG, GIF or WebP, without what the file says of place, time
and camera. Contacts and groups get it with your next message to them.`,
		Example: `  sessionctl account avatar me.jpg
  sessionctl account avatar --none`,
		Args: func(cmd *cobra.Command, args []string) error {
			if none {
				return exactly()(cmd, args)
			}
			return exactly("FILE")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			var picture []byte
			line := "your account has no picture any more"
			if !none {
				var err error
				if picture, err = a.smallPicture("account avatar", args[0]); err != nil {
					return err
				}
				line = "this is your picture now"
			}
			c, err := a.Online(cmd.Context())
			if err != nil {
				return err
			}
			if err := c.SetPicture(cmd.Context(), picture); err != nil {
				return cli.Fail("account avatar", err)
			}
			told := a.Answer("account", sessionapi.AccountOf(c.Account()), func(w io.Writer, st render.Style) {
				fmt.Fprintf(w, "%s %s\n", st.Green("✓"), line)
				a.drawSmall(w, picture, besideName)
			})
			return cmp.Or(a.Flush(cmd.Context(), c, "account avatar"), told)
		},
	}
	c.Flags().BoolVar(&none, "none", false, "take the picture away")
	return c
}

func (a *app) accountRenameCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "rename NAME",
		Short:   "Give the account another name, on all your devices; contacts see it with your next message",
		Example: `  sessionctl account rename "Alice B."`,
		Args:    exactly("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Online(cmd.Context())
			if err != nil {
				return err
			}
			if err := c.Rename(cmd.Context(), args[0]); err != nil {
				return cli.Fail("account rename", err)
			}
			told := a.Answer("account", sessionapi.AccountOf(c.Account()),
				func(w io.Writer, st render.Style) {
					fmt.Fprintf(w, "%s your name is %s\n", st.Green("✓"), render.Printable(args[0]))
				})
			return cmp.Or(a.Flush(cmd.Context(), c, "account rename"), told)
		},
	}
}
