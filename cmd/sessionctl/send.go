package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/input"
)

func (a *app) sendCommand() *cobra.Command {
	var r sessionapi.SendRequest
	c := &cobra.Command{
		Use: "send PEER... TEXT|- [-f FILE...]",
		Long: `send adds a message to the durable outbox and waits until a majority of replicas has it on
disk.

PEER is a name from "contact list" or "group list", a unique prefix of one, an account ID
(05...), a group ID (03...), a link, or "me". Your nicknames take precedence over the
names that others choose. In a group, @name mentions a member, and a nickname there is sent
as the member's own name. TEXT "-" is stdin.

If the cluster is unreachable, send exits with code 3 after a few seconds, or after
--timeout. The message stays queued, and the next command sends it. A message that is
repeated with its --id is not sent twice. Another message under a used --id is an error.

With -f, TEXT is optional (for several peers, pass ""). Files are read at once and kept
encrypted in the profile until they are uploaded. "resend" resumes an interrupted upload,
and other messages do not wait for it. A message has at most 32 files, and the cluster
limits the size of each.

Location, time and camera are removed from pictures, videos and sounds. If a format does
not allow that, send asks first on a terminal, and otherwise needs --yes or --original.`,
		Example: `  sessionctl send bob "lunch?"
  uname -a | sessionctl send bob carol -
  sessionctl send bob "lunch?" --wait delivered --timeout 1m
  sessionctl send bob "yes" --reply last:bob
  sessionctl send bob "happy birthday" --at 08:00
  sessionctl send team "@bob lunch?"
  sessionctl send bob "from the beach" -f one.jpg -f two.jpg
  sessionctl send bob --location 52.5163,13.3777
  tar cz notes | sessionctl send me -f - --name notes.tar.gz`,
		GroupID: "talk",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return exactly("PEER", "TEXT")(cmd, args)
			}
			return nil
		},
		ValidArgsFunction: a.completePeers,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if r.To, r.Text, err = a.sendArgs(args, r.Files, r.Record || r.Location != ""); err != nil {
				return err
			}
			sent, err := a.svc.Send(cmd.Context(), r)
			if err = a.showSent(cmd, sent, a.suggestQuotes(args, err)); err == nil && r.At != "" {
				a.Next("%s listen   # or any command on any of your devices, at or after that time", a.Self())
			}
			return err
		},
	}
	sendFlags(c, &r.SendOptions)
	keepFlag(c, &r.Keep)
	f := c.Flags()
	originalFlag(c, &r.Original)
	f.BoolVar(&r.Voice, "voice", false, "the file is a voice message (Ogg Opus or WAV)")
	f.BoolVar(&r.Record, "record", false, `record a voice message with the command in the setting recorder`)
	f.StringVar(&r.Location, "location", "", "send the place at `LAT,LON` as a geo: link; TEXT is then optional")
	f.StringVar(&r.At, "at", "", "send at `TIME`: 18:30, tomorrow 8am, 2d, or 2026-12-24 18:30")
	f.StringVar(&r.Reply, "reply", "", "reply to `MESSAGE`: ID, ID@AUTHOR, last, or last:PEER")
	return c
}

func originalFlag(c *cobra.Command, original *bool) {
	c.Flags().BoolVar(original, "original", false, "keep the files' metadata (location, time, camera)")
}

func sendFlags(c *cobra.Command, o *sessionapi.SendOptions) {
	f := c.Flags()
	f.StringArrayVarP(&o.Files, "file", "f", nil, "attach `FILE`; - is stdin; can be repeated")
	f.StringVar(&o.Name, "name", "", "the file `NAME` that recipients see")
	f.StringVar(&o.Expire, "expire", "", "delete the message after `D`, such as 1h or 1h:read; off keeps it")
	f.BoolVar(&o.Automatic, "automatic", false, "mark it as a bot's reply, which bots do not answer")
	f.StringArrayVar(&o.Mention, "mention", nil, "the `MEMBER` that an @name means if several have that name; can be repeated")
	f.BoolVar(&o.MentionAll, "mention-all", false, "mention every member of the group, which admins and moderators can")
	deliveryFlags(c, &o.ID, &o.Wait)
}

func deliveryFlags(c *cobra.Command, id, wait *string) {
	f := c.Flags()
	f.StringVar(id, "id", "", "a `UUID` of your choice; a message that is repeated with it is sent once")
	f.StringVar(wait, "wait", "stored", "wait until `STATE`: queued, stored, delivered or read")
	choices(c, "wait", "queued", "stored", "delivered", "read")
}

func (a *app) replyCommand() *cobra.Command {
	var r sessionapi.ReplyRequest
	c := &cobra.Command{
		Use: "reply MESSAGE TEXT|-",
		Example: `  sessionctl reply last:bob "yes"
  sessionctl reply 3f9a2c1b "see you there"`,
		GroupID: "talk",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && len(r.Files) > 0 {
				return nil
			}
			return exactly("MESSAGE", "TEXT")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if _, r.Text, err = a.sendArgs(args, r.Files, false); err != nil {
				return err
			}
			r.Message = args[0]
			sent, err := a.svc.Reply(cmd.Context(), r)
			return a.showSent(cmd, sent, err)
		},
	}
	sendFlags(c, &r.SendOptions)
	return c
}

func (a *app) forwardCommand() *cobra.Command {
	var r sessionapi.ForwardRequest
	c := &cobra.Command{
		Use: "forward MESSAGE PEER...",
		Long: `forward sends a message's text and files as a message of your own, without naming its
author. Metadata is removed as by send. Files are uploaded again for each peer.`,
		Example: "  sessionctl forward last:bob carol",
		GroupID: "talk",
		Args:    atLeast("MESSAGE", "PEER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Message, r.To = args[0], args[1:]
			sent, err := a.svc.Forward(cmd.Context(), r)
			return a.showSent(cmd, sent, err)
		},
	}
	originalFlag(c, &r.Original)
	return c
}

// sendArgs splits the arguments into peers and text. A single argument is a peer; its text is read from a
// pipe, unless the message has files or other content.
func (a *app) sendArgs(args, files []string, hasContent bool) (peers []string, text string, err error) {
	peers, text = args[:len(args)-1], args[len(args)-1]
	switch {
	case len(args) > 1:
	case len(files) > 0 || hasContent:
		return args, "", nil
	case render.IsTerminal(a.In):
		e := cli.Usage("send %s: no text", args[0])
		e.Needs = []string{"hello"}
		return nil, "", e
	default:
		peers, text = args, "-"
	}
	if text != "-" {
		return peers, text, nil
	}
	if slices.ContainsFunc(files, service.IsStdin) {
		return nil, "", cli.Usage("send: stdin cannot be both the text and a file")
	}
	text, err = a.readText(client.MaxText)
	return peers, text, err
}

// readText returns stdin as a text. If that is longer than limit bytes, so is the result.
func (a *app) readText(limit int) (string, error) {
	most := 4*limit + 8 // a line break takes four bytes in UTF-16
	b, err := a.readInput(most)
	if err != nil {
		return "", cli.Fail("read stdin", err)
	}
	if len(b) == most {
		return string(b), nil
	}
	text, err := input.Prose(b)
	if err != nil {
		return "", cli.Fail("read stdin", err)
	}
	return text, nil
}

// suggestQuotes improves the error for an unknown peer that follows a known one. It is probably the first
// word of a text without quotes.
func (a *app) suggestQuotes(args []string, err error) error {
	unknown, ok := errors.AsType[*service.RecipientError](err)
	if !ok || unknown.Index == 0 || args[len(args)-1] == "-" || !errors.Is(err, fault.NotFound) {
		return err
	}
	line := a.Self() + " send"
	for _, peer := range args[:unknown.Index] {
		line += " " + render.Quote(peer)
	}
	e := cli.Describe(err)
	e.Cause = fmt.Errorf("%w; a text of several words needs quotes", e.Cause)
	e.Try = append([]string{line + " " + render.Quote(strings.Join(args[unknown.Index:], " "))}, e.Try...)
	return e
}

// showSent prints the outcome of an operation that sends messages.
func (a *app) showSent(cmd *cobra.Command, sent []service.Sent, err error) error {
	writeErr := show(a, cmd, sent, nil, func(w io.Writer, st render.Style, sent []service.Sent) {
		for _, s := range sent {
			if m := s.Scheduled; m != nil {
				fmt.Fprintf(w, "%s #%s is scheduled for %s at %s\n", st.Green("✓"), m.ID.Short(),
					render.Printable(s.To), render.Minute(m.At, a.zone))
			} else {
				view.WriteSent(w, st, s.Receipt, s.To, s.ToStranger)
			}
			if s.Existed {
				fmt.Fprintln(w, "  "+st.Dim("this message already existed, and is not sent twice"))
			}
		}
	}, a.Warnings...)
	if err == nil && writeErr != nil { // a script that retries on failure would send it twice
		return &cli.Error{What: "sent, but the result could not be written", Cause: errors.Unwrap(writeErr)}
	}
	return err
}
