package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/terminal"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/input"
)

func (a *app) deviceCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "device",
		Short:   "Link, list and revoke your devices",
		GroupID: "account",
		Example: `  sessionctl device list
  sessionctl device link
  sessionctl device approve 7K2M-9QXD`,
	}
	var rename sessionapi.DeviceRenameRequest
	c.AddCommand(a.deviceLinkCommand(), a.deviceApproveCommand(), a.historySendCommand(),
		a.deviceRevokeCommand(), a.deviceReviewedCommand(),
		a.deviceContestCommand(), a.deviceResumeCommand(),
		bind(a, listCommand("device"), (*service.Service).ListDevices, noParams,
			func(w io.Writer, st render.Style, all client.Devices) {
				view.WriteDevices(w, st, all, a.Self(), a.now())
				view.WriteReview(w, st, all, a.Self())
			}),
		bind(a, &cobra.Command{
			Use: "rename DEVICE LABEL",
			Long: `rename changes a device's label on all your devices. DEVICE is an ID, an ID prefix or a
label.`,
			Example:           `  sessionctl device rename 3f2a9c01 "kitchen tablet"`,
			Args:              exactly("DEVICE", "LABEL"),
			ValidArgsFunction: a.completeDevices(true),
		}, (*service.Service).RenameDevice, withArgs(&rename, &rename.Device, &rename.Label), writeSummary))
	return c
}

// labelFlag adds --label to a command that creates a device.
func (a *app) labelFlag(c *cobra.Command) {
	c.Flags().StringVar(&a.Label, "label", "",
		"`NAME` of this device in your device list (default PROFILE@HOST)")
}

// historyFlags adds the flags for transferring a history. noHistory is nil if the command always transfers
// one.
func historyFlags(c *cobra.Command, noHistory *bool, files *sessionapi.HistoryFiles) {
	if noHistory != nil {
		c.Flags().BoolVar(noHistory, "no-history", false, "do not transfer this device's messages to the new one")
	}
	c.Flags().BoolVar(&files.NoFiles, "no-files", false, "transfer messages only")
	c.Flags().Var(megabytes{&files.FilesLimit}, "files-limit",
		"transfer at most `MB` of files, the smallest ones, instead of all; a size such as 1.5GB works too")
}

// megabytes is a flag that takes a number of MB, or a size with a unit.
type megabytes struct {
	to **int64 // stays nil unless the flag is set
}

func (m megabytes) Type() string { return "int64" }

func (m megabytes) String() string {
	if *m.to == nil {
		return ""
	}
	return strconv.FormatInt(**m.to, 10)
}

func (m megabytes) Set(s string) error {
	const megabyte = 1_000_000
	size, err := input.SizeIn(s, megabyte)
	if err != nil {
		return err
	}
	*m.to = new(size / megabyte)
	return nil
}

func (a *app) deviceLinkCommand() *cobra.Command {
	var r sessionapi.DeviceLinkRequest
	var qr bool
	c := &cobra.Command{
		Use: "link [INVITATION]",
		Long: `On the new device, run link without an argument, in a profile that has no account. It
shows an invitation as a QR code and as text, and waits. A revoked device can return in
the same way.

The invitation goes to standard error, because standard output carries the result. With
--json it is the field "invite" of a line of the kind device.invite.

On a device of the account, run link INVITATION to admit the new one; - reads the
invitation from stdin. The new device gets full access to the account, so at a terminal
link asks first.

With --qr it works the other way round, which suits a phone: a device of the account shows a
link, and the new one scans it or runs link LINK. Both then show a code to compare.

An invitation is valid for one device and one use. Keep it private: the new device joins
the account of whoever uses it first, and then shows which account that is.

The new device receives this device's messages, and then its files, unless you pass
--no-history or --no-files.`,
		Example: `  sessionctl -p tablet device link                      # on the new device
  sessionctl device link STARLING-LINK-04H2-...         # on a device of the account
  sessionctl device link --qr                           # link a phone`,
		Args: between(0, "INVITATION"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case qr && len(args) > 0:
				return cli.Usage("device link: --qr takes no invitation")
			case qr:
				var err error
				if r.Invitation, err = a.pair(cmd); err != nil {
					return err
				}
			case len(args) == 0:
				return a.join(cmd, "")
			default:
				r.Invitation = args[0]
			}
			if r.Invitation == "-" {
				b, err := a.readInput(terminal.MaxPhraseBytes)
				if err != nil {
					return fault.Wrap(fault.Invalid, "read invitation", err)
				}
				r.Invitation = string(b)
			}
			if client.IsDeviceLink(r.Invitation) {
				return a.join(cmd, r.Invitation)
			}
			if !qr { // pair has asked
				if err := a.agreeToLink(r.NoHistory); err != nil {
					return err
				}
			}
			d, err := a.svc.LinkDevice(cmd.Context(), r)
			return show(a, cmd, d, err, writeSummary)
		},
	}
	c.Flags().BoolVar(&qr, "qr", false, "show a link for the new device to scan")
	a.labelFlag(c)
	historyFlags(c, &r.NoHistory, &r.HistoryFiles)
	return c
}

func (a *app) agreeToLink(noHistory bool) error {
	return a.Agree(service.LinkWarning(noHistory) + " Link it?")
}

func (a *app) deviceApproveCommand() *cobra.Command {
	var r sessionapi.DeviceApproveRequest
	approve := func(s *service.Service, ctx context.Context, r sessionapi.DeviceApproveRequest) (service.DeviceChange, error) {
		if err := a.agreeToLink(r.NoHistory); err != nil {
			return service.DeviceChange{}, err
		}
		return s.ApproveDevice(ctx, r)
	}
	c := bind(a, &cobra.Command{
		Use: "approve CODE",
		Long: `approve admits a device to the account. Read CODE from the new device's own screen, never
from a message: anyone else who has the recovery phrase could send you their code.

The new device receives this device's messages, and then its files, unless you pass
--no-history or --no-files.`,
		Example: "  sessionctl device approve 7K2M-9QXD",
		Args:    exactly("CODE"),
	}, approve, withArgs(&r, &r.Code), writeSummary)
	historyFlags(c, &r.NoHistory, &r.HistoryFiles)
	return c
}

func (a *app) historySendCommand() *cobra.Command {
	var r sessionapi.HistorySendRequest
	c := bind(a, &cobra.Command{
		Use: "history-send [DEVICE]",
		Long: `history-send copies all conversations to another device, with their states, reactions and
edits. The other device keeps what it has. A new device gets this automatically from the
device that links it; use the command if that was declined or interrupted for too
long, or if another device has more. A device that was linked with --no-history, and
any that it has linked, can pass on only the messages since then.

All files that this device has follow the messages, newest first. The nodes hold about 1 GB
of them at a time, so for more both devices must be online, together or in turns.

DEVICE is an ID, an ID prefix or a label; the default is the newest other device. The
cluster stores the encrypted history until that device fetches it, as long as it keeps mail.
After Ctrl-C, the next command or the daemon resumes the transfer.`,
		Example: `  sessionctl device history-send
  sessionctl device history-send "kitchen tablet" --files-limit 2000`,
		Args:              between(0, "DEVICE"),
		ValidArgsFunction: a.completeDevices(false),
	}, (*service.Service).SendHistory, withArgs(&r, &r.Device), writeSummary)
	historyFlags(c, nil, &r.HistoryFiles)
	return c
}

func (a *app) deviceRevokeCommand() *cobra.Command {
	var lost bool
	var wordsFile string
	c := &cobra.Command{
		Use: "revoke DEVICE [--lost [--words-file FILE|-]]",
		Long: `revoke replaces the account's keys and leaves the device out. The device keeps the
messages that it already has, but can no longer invite. Contacts are not notified. People who
accept an earlier invitation of yours arrive as message requests.

Use --lost if someone else may have the device. The removal is then signed with the
recovery phrase, which overrides any device. A cluster that requires invitations stops
admitting the device, and ends your unused invitations. If the thief has already removed this
device, --lost restores the account to this device alone. Contacts see that the account was
restored.

revoke then lists what the device changed in its last 30 days. --lost also cancels its
scheduled messages and its recent verifications of contacts.`,
		Example: `  sessionctl device revoke tablet
  sessionctl device revoke 3f2a9c01 --lost --words-file phrase.txt`,
		Args:              exactly("DEVICE"),
		ValidArgsFunction: a.completeDevices(false),
		RunE: func(cmd *cobra.Command, args []string) error {
			r := sessionapi.DeviceRequest{Device: args[0]}
			if !lost && wordsFile == "" {
				d, err := a.svc.RevokeDevice(cmd.Context(), r)
				return a.showRemoval(cmd, d, err)
			}
			phrase, err := a.ReadPhrase(wordsFile)
			if err = cmp.Or(err, service.CheckPhrase(phrase)); err != nil {
				return err
			}
			d, err := a.svc.RevokeLostDevice(cmd.Context(), r, phrase)
			return a.showRemoval(cmd, d, err)
		},
	}
	c.Flags().BoolVar(&lost, "lost", false, "the device was lost or stolen: sign with the recovery phrase")
	c.Flags().StringVar(&wordsFile, "words-file", "", "`FILE` with the 24 words; - is stdin")
	return c
}

func (a *app) deviceContestCommand() *cobra.Command {
	var wordsFile string
	contest := func(s *service.Service, ctx context.Context, r sessionapi.NoParams) (sessionapi.DeviceContest, error) {
		if wordsFile == "" {
			return s.Contest(ctx, r)
		}
		phrase, err := a.ReadPhrase(wordsFile)
		if err = cmp.Or(err, service.CheckPhrase(phrase)); err != nil {
			return sessionapi.DeviceContest{}, err
		}
		return s.ContestWithPhrase(ctx, phrase)
	}
	c := bind(a, &cobra.Command{
		Use: "contest [--words-file FILE|-]",
		Long: `Use contest if someone else has restored your account from its recovery phrase. It stores
an objection that nobody can delete, and notifies your recent contacts. They stop writing
to the account until they have compared safety numbers with you. A cluster that requires
invitations no longer admits this device: give the phrase with --words-file.

If you restored the account yourself, use "device link" to add this device again.`,
		Example: "  sessionctl device contest",
		Args:    exactly(),
	}, contest, noParams, func(w io.Writer, st render.Style, r sessionapi.DeviceContest) {
		fmt.Fprintf(w, "%s contested; %s notified", st.Green("✓"), render.Count(r.Told, "contact"))
		if r.Failed > 0 {
			fmt.Fprintf(w, ", %d could not be reached: run it again", r.Failed)
		}
		fmt.Fprintln(w)
		if !r.Recorded {
			fmt.Fprintln(w, st.Yellow("The objection could not be stored, so only notified contacts see it."))
		}
		fmt.Fprintln(w, "Anyone with the recovery phrase can take the account again. Create a new account "+
			"and tell your contacts in person.")
	})
	c.Flags().StringVar(&wordsFile, "words-file", "", "`FILE` with the 24 words; - is stdin")
	return c
}

func (a *app) deviceResumeCommand() *cobra.Command {
	return bind(a, &cobra.Command{
		Use: "resume",
		Long: `resume is for a profile restored from a backup or disk image when the original was used
afterwards. A device can run in only one place, so the copy refuses to fetch or send.
resume makes this copy the device; if the original still exists, it stops working.

To keep both, use "device link", which makes this copy a separate device.`,
		Example: "  sessionctl device resume",
		Args:    exactly(),
	}, (*service.Service).ResumeDevice, noParams, func(w io.Writer, st render.Style, _ client.Account) {
		fmt.Fprintf(w, "%s this copy of the profile is the device now\n", st.Green("✓"))
	})
}
