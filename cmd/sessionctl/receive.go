package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/refs"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/session"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

func (a *app) receiveCommand() *cobra.Command {
	var most int
	var expect string
	c := &cobra.Command{
		Use:   "receive [--max N] [--expect REGEX]",
		Short: "Wait for messages, print them, and end",
		Long: `receive prints messages of others that this profile has not handed out before, waits until --max of
them came, and exits 0; after --timeout it exits 6. With --expect only messages whose text matches are printed
and counted; the others stay for the next receive.`,
		Example: `  sessionctl receive
  sessionctl receive --max 10 --timeout 1m --json
  sessionctl receive --expect '^ACK' --timeout 10s`,
		GroupID: "talk",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if most < 1 {
				return cli.Usage("--max %d: want 1 or more", most)
			}
			re, err := regexp.Compile(expect)
			if err != nil {
				return cli.Usage("--expect: %v", err)
			}
			return a.receive(cmd, most, re)
		},
	}
	c.Flags().IntVar(&most, "max", 1, "end after `N` messages")
	c.Flags().StringVar(&expect, "expect", "", "count only messages whose text matches `REGEX`")
	return c
}

func (a *app) receive(cmd *cobra.Command, most int, re *regexp.Regexp) error {
	c, err := a.Online(cmd.Context())
	if err != nil {
		return err
	}
	ctx, cancel := a.Deadline(cmd.Context(), session.DefaultTimeout)
	defer cancel()
	events := c.Events()
	defer events.Close()
	offline := make(chan error, 1)
	waitCtx, stopWaiting := context.WithCancelCause(ctx)
	defer stopWaiting(nil)
	go func() {
		// No connection is an error at once, not a silent wait.
		if err := c.WaitOnline(ctx); err != nil && ctx.Err() == nil {
			offline <- err
			stopWaiting(err)
		}
	}()
	got, after := 0, int64(0)
	for {
		n, last, err := a.handOut(ctx, c, after, most-got, re)
		if err != nil {
			return err
		}
		got, after = got+n, last
		if got == most {
			a.Linger(cmd.Context(), c)
			return nil
		}
		if _, err := a.nextMessage(waitCtx, c, events); err != nil {
			select {
			case cause := <-offline:
				return a.WrapError("receive", cause)
			default:
			}
			if errors.Is(err, context.DeadlineExceeded) {
				return &cli.Error{What: fmt.Sprintf("receive: %d of %d messages came in time", got, most),
					Cause: err,
					Try:   []string{a.Self() + " receive --timeout 5m"}}
			}
			return err
		}
	}
}

// handOut prints and marks up to most messages of others after the given cursor that match, and returns how
// many and the new cursor.
func (a *app) handOut(ctx context.Context, c *client.Client, after int64, most int,
	re *regexp.Regexp) (n int, last int64, err error) {
	waiting, err := c.Messages(ctx, client.Filter{NotHandedOut: true, After: after})
	if err != nil {
		return 0, after, err
	}
	for _, m := range waiting {
		if n == most {
			break
		}
		after = m.Seq
		if !re.MatchString(m.Text) {
			continue
		}
		if err := a.printMessage(m); err != nil {
			return n, after, err
		}
		if err := markPrinted(ctx, c, m); err != nil {
			return n, after, err
		}
		n++
	}
	return n, after, nil
}

// markPrinted marks a message as handed out, after it is printed: a crash in between prints it twice rather
// than never. It is marked even if ctx ended meanwhile: Ctrl-C is how listening ends, and no crash.
func markPrinted(ctx context.Context, c *client.Client, m client.Message) error {
	return c.Message(m.Ref()).MarkHandedOut(context.WithoutCancel(ctx))
}

func (a *app) printMessage(m client.Message) error {
	if m.Notice != nil {
		a.groups.Forget() // names may be others now
	}
	return a.Answer("message", sessionapi.MessageOf(m), func(w io.Writer, st render.Style) {
		view.WriteMessage(w, st, m, a.placeOf(m), time.Now())
		view.WriteAttachments(w, st, m, a.drawPreviews(m))
		view.WriteReactions(w, st, m, a.called)
	})
}

// called is what people are called beside their messages.
func (a *app) called(id ident.AccountID) string {
	if a.Client == nil || a.Client.Account().ID == id {
		return "me"
	}
	return refs.Called(context.Background(), a.Client, id)
}

// printChange prints what was done to a message that came earlier.
func (a *app) printChange(e client.Event) error {
	return a.Answer("message.changed", sessionapi.MessageChangeOf(e), func(w io.Writer, st render.Style) {
		view.WriteChange(w, st, e, a.placeOf(*e.Message), a.called, time.Now())
	})
}

// nextMessage returns when an event says that a message came or was changed, or that none will ever come: the
// device is no longer part of the account.
func (a *app) nextMessage(ctx context.Context, c *client.Client, events *client.Subscription) (client.Event,
	error) {
	for {
		if err := c.Out(); err != nil {
			return client.Event{}, cli.Fail("receive", err, a.RemovedHints()...)
		}
		e, err := events.Next(ctx)
		if errors.Is(err, fault.Limited) {
			return client.Event{}, nil // too many came at once: the store has them all
		}
		if err != nil || e.Kind == client.EventMessage || e.Kind == client.EventUpdate ||
			e.Kind == client.EventNotice && e.Message != nil {
			return e, err
		}
	}
}

func (a *app) listenCommand() *cobra.Command {
	var since int64
	var ack bool
	var consumer string
	c := &cobra.Command{
		Use:   "listen [--since CURSOR] [--ack] [--consumer NAME]",
		Short: "Print messages as they come, until stopped",
		Long: `listen prints messages as they come, those of your own other devices included, until it is stopped
with Ctrl-C. Edits, deletions and reactions are lines of their own, in JSON of kind message.changed: the
message as it is now, with "change" and "by".

Other commands of the profile work meanwhile, but for those that need it for themselves, such as another
listen.

Every message has a cursor in JSON: --since prints all messages after it first (0: everything). --ack marks
what is printed as handed out; without --since it begins with what "receive" has not handed out yet.

--consumer NAME reads the log of events instead: not only messages, but also what reached whom, requests,
devices, contacts and groups, each with a number, "seq". What a consumer has not acknowledged (--ack does it
for each event that is printed) comes again the next time, after any crash. A new one begins with what happens
from now on, or behind the event --since. The log keeps 30 days.`,
		Example: `  sessionctl listen
  sessionctl listen --json --ack
  sessionctl listen --json --since 42
  sessionctl listen --json --consumer archive --ack >> archive.jsonl`,
		GroupID: "talk",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			replay := cmd.Flags().Changed("since")
			if consumer != "" {
				return a.consume(cmd.Context(), consumer, replay, since, ack)
			}
			return a.listen(cmd, replay, since, ack)
		},
	}
	c.Flags().Int64Var(&since, "since", 0, "print what came after `CURSOR` first")
	c.Flags().BoolVar(&ack, "ack", false, "mark printed messages as handed out, or events as dealt with")
	c.Flags().StringVar(&consumer, "consumer", "", "print the events that `NAME` has not acknowledged yet")
	return c
}

func (a *app) listen(cmd *cobra.Command, replay bool, since int64, ack bool) error {
	ctx := cmd.Context()
	c, err := a.Open(ctx)
	if err != nil {
		return err
	}
	a.LongRunning = true
	events := c.Events()
	defer events.Close()
	show := func(m client.Message) error {
		if err := a.printMessage(m); err != nil || !ack || m.Mine {
			return err
		}
		err := markPrinted(ctx, c, m)
		for client.IsDiskFull(err) && ctx.Err() == nil {
			select {
			case <-time.After(time.Second):
				err = markPrinted(ctx, c, m)
			case <-ctx.Done():
			}
		}
		return err
	}
	after := since
	if !replay {
		if after, err = c.LastSeq(ctx); err != nil {
			return err
		}
		if ack {
			missed, err := c.Messages(ctx, client.Filter{NotHandedOut: true})
			if err != nil {
				return err
			}
			for _, m := range missed {
				if m.Seq <= after {
					if err := show(m); err != nil {
						return err
					}
				}
			}
		}
	}
	a.Start(ctx, c)
	defer a.host()()
	a.NoteOffline(ctx, c)
	err = a.follow(ctx, c, events, client.Filter{After: after}, show)
	if ctx.Err() != nil {
		return nil // Ctrl-C is how listening ends
	}
	return err
}

// follow calls show for every message that f selects, now and as they come, and prints what is done to
// earlier ones, until ctx ends.
func (a *app) follow(ctx context.Context, c *client.Client, events *client.Subscription, f client.Filter,
	show func(client.Message) error) error {
	for {
		found, err := c.Messages(ctx, f)
		if err != nil {
			return err
		}
		for _, m := range found {
			if err := show(m); err != nil {
				return err
			}
			f.After = max(f.After, m.Seq)
		}
		e, err := a.nextMessage(ctx, c, events)
		if err != nil {
			return err
		}
		if m := e.Message; e.Kind == client.EventUpdate && e.Text != "" && m.Seq <= f.After &&
			(f.Conversation == "" || f.Conversation == m.Conversation) {
			if err := a.printChange(e); err != nil {
				return err
			}
		}
	}
}

// placeOf returns where a message stands.
func (a *app) placeOf(m client.Message) (p view.Place) {
	if a.Client == nil {
		return p
	}
	ctx := context.Background()
	if id, err := ident.ParseGroupID(m.Conversation); err == nil {
		p = a.groups.Of(ctx, a.Client, id)
		p.Hidden = a.oneGroup
	}
	p.Namesake = !m.Mine && !m.Request && a.groups.IsNamesake(ctx, a.Client, m.From, m.FromName)
	return p
}
