package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

func (a *app) listenCommand() *cobra.Command {
	var since int64
	var ack bool
	var consumer string
	c := &cobra.Command{
		Use:   "listen [--since CURSOR] [--ack] [--consumer NAME]",
		Short: "Print messages as they arrive, until stopped",
		Long: `listen prints new messages, including those sent from your other devices, until Ctrl-C.
Edits, deletions and reactions get their own lines; in JSON they have the kind
message.changed, with the message's current state and the fields "change" and "by". Other
commands of the profile work meanwhile.

In JSON every message has a cursor. --since first prints the messages after a cursor (0
for all). --ack marks printed messages, so that "receive" skips them; without --since it
begins with the unmarked ones.

--consumer NAME reads the event log instead, which also has receipts and changes of
devices, contacts and groups. Events that the consumer has not acknowledged are printed
again next time, even after a crash; --ack acknowledges each printed event. A new consumer
starts at the end of the log, or after the event --since. The log keeps 30 days.`,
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
			return a.listen(cmd.Context(), replay, since, ack)
		},
	}
	c.Flags().Int64Var(&since, "since", 0, "first print everything after `CURSOR`")
	c.Flags().BoolVar(&ack, "ack", false, "mark printed messages as received, or acknowledge printed events")
	c.Flags().StringVar(&consumer, "consumer", "", "print the events that `NAME` has not acknowledged")
	return c
}

// stayOnline connects the open client for a long-running command, and serves other commands until stop.
func (a *app) stayOnline(ctx context.Context) (stop func()) {
	a.LongRunning = true
	a.Start(ctx, a.Client)
	a.NoteOffline(ctx, a.Client)
	return a.hostOrWarn()
}

// openAndHost connects the profile for a command that can take long, and serves other commands until stop.
func (a *app) openAndHost(ctx context.Context) (stop func(), err error) {
	if _, err := a.Online(ctx); err != nil {
		return nil, err
	}
	return a.hostOrWarn(), nil
}

func (a *app) listen(ctx context.Context, replay bool, after int64, ack bool) error {
	c, err := a.Open(ctx)
	if err != nil {
		return err
	}
	deliver := func(m client.Message) error {
		if err := a.printMessage(m); err != nil || !ack || m.Mine {
			return err
		}
		err := a.svc.MarkDelivered(ctx, m)
		for client.IsDiskFull(err) && ctx.Err() == nil {
			select {
			case <-time.After(time.Second):
				err = a.svc.MarkDelivered(ctx, m)
			case <-ctx.Done():
			}
		}
		return err
	}
	if !replay {
		if after, err = c.LastSeq(ctx); err != nil {
			return err
		}
	}
	if ack && !replay {
		missed, err := c.Messages(ctx, client.Filter{NotHandedOut: true})
		if err != nil {
			return err
		}
		for _, m := range slices.DeleteFunc(missed, func(m client.Message) bool { return m.Seq > after }) {
			if err := deliver(m); err != nil {
				return err
			}
		}
	}
	defer a.stayOnline(ctx)()
	return a.svc.Follow(ctx, client.Filter{After: after}, deliver, a.printChange)
}

// consume prints a consumer's unacknowledged events, and then new ones, until ctx ends.
func (a *app) consume(ctx context.Context, name string, replay bool, since int64, ack bool) error {
	c, err := a.Open(ctx)
	if err != nil {
		return err
	}
	log := c.Consumer(name)
	if replay {
		if err := log.Seek(ctx, since); err != nil {
			return cli.Fail("listen", err)
		}
	}
	defer a.stayOnline(ctx)()
	for after := int64(0); ; {
		events, err := log.Read(ctx, client.Page{After: after, Wait: time.Hour})
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return cli.Fail("listen", err)
		}
		for _, e := range events {
			kind, doc := sessionapi.EventOf(e)
			if err := a.Answer(kind, doc, func(w io.Writer, st render.Style) { a.writeEvent(w, st, e) }); err != nil {
				return err
			}
			after = e.Seq
			if !ack {
				continue
			}
			// A printed event is acknowledged even after Ctrl-C.
			if err := log.Ack(context.WithoutCancel(ctx), e.Seq); err != nil && !client.IsDiskFull(err) {
				return cli.Fail("listen", err)
			}
		}
	}
}

// watchSync prints changes of the shared documents until ctx ends.
func (a *app) watchSync(ctx context.Context) error {
	if _, err := a.Open(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	events := a.svc.Subscribe(ctx)
	defer a.stayOnline(ctx)()
	for e := range events {
		d := sessionapi.SyncChange{At: sessionapi.Millis(e.At)}
		switch {
		case e.Kind == client.EventAccount:
			d.Document = e.Text
		case e.Kind == client.EventContact && e.Contact != nil:
			d.Document, d.Subject = "contacts", e.Contact.String()
		case e.Kind == client.EventConversation:
			d.Document, d.Subject = "conversations", e.Conversation
		case e.Kind == client.EventGap:
			a.Warn("some changes arrived too fast to be printed")
			continue
		default:
			continue
		}
		if err := a.Answer("sync.change", d, func(w io.Writer, st render.Style) {
			fmt.Fprintln(w, st.Dim(render.Clock(e.At, a.now())), d.Document, render.Shorten(d.Subject, 10))
		}); err != nil {
			return err
		}
	}
	return nil
}
