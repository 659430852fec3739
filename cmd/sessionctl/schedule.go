package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/refs"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/session"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

func (a *app) scheduleCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "schedule",
		Short: "Messages that leave later: see send --at",
		Long: `schedule shows the messages that send --at keeps, on any device of the account. One leaves when its time has
come and a device runs: "listen", or the next command that reaches the cluster. Files wait in a note to yourself
until then, and can do so for a week.`,
		GroupID: "talk",
		Example: `  sessionctl send bob "happy birthday" --at 08:00
  sessionctl schedule list`,
	}
	c.AddCommand(&cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List what is to leave, the soonest first",
		Example: "  sessionctl schedule list --json",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.OpenCached(cmd.Context())
			if err != nil {
				return err
			}
			all, err := c.Scheduled(cmd.Context())
			if err != nil {
				return err
			}
			doc := sessionapi.Schedule{Messages: []sessionapi.Scheduled{}}
			for _, s := range all {
				doc.Messages = append(doc.Messages, sessionapi.ScheduledOf(s))
			}
			return a.Answer("schedule.list", doc, func(w io.Writer, _ render.Style) {
				if len(all) == 0 {
					fmt.Fprintln(w, "nothing is to leave later")
					return
				}
				t := render.NewTable("ID", "AT", "TO", "TEXT")
				for _, s := range all {
					t.Row(s.ID.Short(), s.At.Local().Format("2006-01-02 15:04"), refs.PeerLabel(cmd.Context(), c, s.Peer),
						render.Shorten(render.Printable(s.Text), 40)+withFiles(len(s.Files)))
				}
				t.Write(w)
			})
		},
	}, &cobra.Command{
		Use:     "cancel MESSAGE",
		Short:   "Take back a message that is to leave later",
		Example: "  sessionctl schedule cancel 3f9a2c1b",
		Args:    exactly("MESSAGE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.OpenSynced(cmd.Context())
			if err != nil {
				return err
			}
			s, err := a.findScheduled(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			if err := c.Unschedule(cmd.Context(), s.ID); err != nil {
				return cli.Fail("schedule cancel", err, a.Self()+" schedule list")
			}
			told := a.Answer("schedule.cancelled", sessionapi.ScheduledOf(s), func(w io.Writer, st render.Style) {
				fmt.Fprintf(w, "%s #%s does not leave\n", st.Green("✓"), s.ID.Short())
			})
			return cmp.Or(a.Flush(cmd.Context(), c, "schedule cancel"), told)
		},
	})
	return c
}

func withFiles(n int) string {
	if n == 0 {
		return ""
	}
	return " (" + render.Count(n, "file") + ")"
}

// findScheduled returns the message whose ID begins as it was typed.
func (a *app) findScheduled(ctx context.Context, c *client.Client, typed string) (found client.Scheduled, err error) {
	all, err := c.Scheduled(ctx)
	if err != nil {
		return found, err
	}
	begin, n := ident.PastedID(strings.TrimPrefix(typed, "#")), 0
	for _, s := range all {
		if strings.HasPrefix(s.ID.String(), begin) && begin != "" {
			found, n = s, n+1
		}
	}
	if n != 1 {
		e := cli.Usage("schedule: %d messages that are to leave later begin with %s, want one", n, typed)
		e.Try = []string{a.Self() + " schedule list"}
		return found, e
	}
	return found, nil
}

// schedule has a message leave later, to every peer.
func (a *app) schedule(ctx context.Context, cmd *cobra.Command, c *client.Client, names []string, ids []ident.Peer,
	out client.Outgoing, typed string) error {
	at, err := parseMoment(typed, time.Now())
	if err != nil {
		return err
	}
	var told error
	for i, id := range ids {
		s, err := c.Schedule(ctx, id, a.mentioning(ctx, c, id, out), at)
		if err != nil {
			return cli.Fail("send to "+names[i], err)
		}
		if len(s.Files) > 0 {
			out.Files, out.Forward = nil, s.Files // the next peer gets the same
			if err := a.awaitFiles(ctx, c, s.Files[0].Message()); err != nil {
				return err
			}
		}
		err = a.Answer("schedule", sessionapi.ScheduledOf(s), func(w io.Writer, st render.Style) {
			fmt.Fprintf(w, "%s #%s leaves for %s at %s\n", st.Green("✓"), s.ID.Short(), render.Printable(names[i]),
				at.Local().Format("2006-01-02 15:04"))
		})
		told = cmp.Or(told, err)
	}
	a.Next("%s listen   # or any command, on any of your devices, at that time or later", a.Self())
	return cmp.Or(a.Flush(cmd.Context(), c, "send"), told)
}

// awaitFiles stays until the nodes have the files of a message, so that any device can send them on.
func (a *app) awaitFiles(ctx context.Context, c *client.Client, note ident.MessageID) error {
	ctx, cancel := a.Deadline(ctx, fileTimeout)
	defer cancel()
	defer a.moving(c, "sending", note, true)()
	if _, err := c.Wait(ctx, note, client.StateStored); err != nil {
		return session.NetworkError("send --at: it is kept, but not all of its files have left this device", err,
			a.Self()+" resend "+note.Short()+"   # goes on where it was")
	}
	return nil
}

// parseMoment reads a time to come: of day, with its date, or how far it is from now.
func parseMoment(s string, now time.Time) (time.Time, error) {
	for _, layout := range []string{"2006-01-02 15:04", "2006-01-02T15:04", time.RFC3339} {
		if t, err := time.ParseInLocation(layout, s, now.Location()); err == nil {
			return t, nil
		}
	}
	if t, err := time.Parse("15:04", s); err == nil {
		at := time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), 0, 0, now.Location())
		if !at.After(now) {
			at = time.Date(now.Year(), now.Month(), now.Day()+1, t.Hour(), t.Minute(), 0, 0, now.Location())
		}
		return at, nil
	}
	if d, err := parseAge(s); err == nil && d > 0 {
		return now.Add(d), nil
	}
	return now, cli.Usage("--at %s: want a time such as 18:30, 2d, or 2026-12-24 18:30", s)
}
