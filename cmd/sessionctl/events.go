package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

func (a *app) eventsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "events",
		Short: "The log of what happened, for programs that must miss nothing",
		Long: `events reads the profile's log of events: messages and what was done to them, what reached whom,
requests, devices, contacts and groups, each with a number, "seq".

A consumer is a reader with a name. What it has not acknowledged comes again the next time, after any crash,
in the same order and with the same numbers. A new one begins with what happens from now on. The log keeps 30
days, and at most a million events; "events.gap" stands for what was cut before it was read.`,
		GroupID: "bots",
		Example: `  sessionctl events read archive --json --wait 1m
  sessionctl events ack archive 42
  sessionctl listen --json --consumer archive --ack   # the same as a stream`,
	}
	page := client.Page{}
	read := &cobra.Command{
		Use:     "read CONSUMER [--max N] [--wait D]",
		Short:   "Print what a consumer has not acknowledged, the oldest first",
		Example: "  sessionctl events read archive --json --max 100 --wait 1m",
		Args:    exactly("CONSUMER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Online(cmd.Context())
			if err != nil {
				return err
			}
			events, err := c.Consumer(args[0]).Read(cmd.Context(), page)
			if err != nil {
				return cli.Fail("events read", err)
			}
			doc, err := sessionapi.EventsOf(events)
			if err != nil || a.JSON {
				return cmp.Or(err, a.Answer("events", doc, nil))
			}
			for _, e := range events {
				if err := a.printEvent(cmd.Context(), e); err != nil {
					return err
				}
			}
			return nil
		},
	}
	read.Flags().IntVar(&page.Max, "max", 100, "print at most `N` events, up to 1000")
	read.Flags().DurationVar(&page.Wait, "wait", 0, "wait so long for an event if there is none")
	read.Flags().Int64Var(&page.After, "after", 0, "leave out events up to the number `SEQ`, which stay")
	c.AddCommand(read, &cobra.Command{
		Use:     "ack CONSUMER SEQ",
		Short:   "Say that a consumer has dealt with all events up to a number",
		Example: "  sessionctl events ack archive 42",
		Args:    exactly("CONSUMER", "SEQ"),
		RunE: func(cmd *cobra.Command, args []string) error {
			seq, err := parseSeq(args[1])
			if err != nil {
				return err
			}
			return a.onConsumer(cmd, args[0], func(ctx context.Context, r client.Consumer) error {
				return r.Ack(ctx, seq)
			})
		},
	}, &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the consumers and how far they are behind",
		Example: "  sessionctl events list --json",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Open(cmd.Context())
			if err != nil {
				return err
			}
			all, err := c.Consumers(cmd.Context())
			if err != nil {
				return cli.Fail("events list", err)
			}
			doc := sessionapi.Consumers{Consumers: []sessionapi.Consumer{}}
			t := render.NewTable("CONSUMER", "SEQ", "BEHIND")
			for _, r := range all {
				doc.Consumers = append(doc.Consumers, sessionapi.ConsumerOf(r))
				t.Row(r.Name, fmt.Sprint(r.Seq), fmt.Sprint(r.Behind))
			}
			return a.Answer("events.list", doc, func(w io.Writer, _ render.Style) { t.Write(w) })
		},
	}, &cobra.Command{
		Use:     "forget CONSUMER",
		Short:   "Forget a consumer; the log stays",
		Example: "  sessionctl events forget archive",
		Args:    exactly("CONSUMER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.onConsumer(cmd, args[0], func(ctx context.Context, r client.Consumer) error {
				return r.Forget(ctx)
			})
		},
	}, a.asideCommand(), a.setAsideCommand(), a.replayCommand())
	return c
}

// onConsumer changes a consumer and says how far it is then.
func (a *app) onConsumer(cmd *cobra.Command, name string,
	change func(context.Context, client.Consumer) error) error {
	c, err := a.Open(cmd.Context())
	if err != nil {
		return err
	}
	if err := change(cmd.Context(), c.Consumer(name)); err != nil {
		return cli.Fail(verb(cmd), err, a.Self()+" events list")
	}
	all, err := c.Consumers(cmd.Context())
	if err != nil {
		return cli.Fail(verb(cmd), err)
	}
	now := client.ConsumerStatus{Name: name}
	for _, r := range all {
		if r.Name == name {
			now = r
		}
	}
	return a.Answer("events.consumer", sessionapi.ConsumerOf(now), func(w io.Writer, st render.Style) {
		if now.AckedAt.IsZero() {
			fmt.Fprintf(w, "%s %s is forgotten\n", st.Green("✓"), render.Printable(name))
			return
		}
		fmt.Fprintf(w, "%s %s is at event %d, %d behind\n", st.Green("✓"), render.Printable(name), now.Seq,
			now.Behind)
	})
}

// consume prints the events that a named consumer of the log has not acknowledged, and those that come, until
// ctx ends.
func (a *app) consume(ctx context.Context, name string, replay bool, since int64, ack bool) error {
	c, err := a.Open(ctx)
	if err != nil {
		return err
	}
	a.LongRunning = true
	log := c.Consumer(name)
	if replay {
		if err := log.Seek(ctx, since); err != nil {
			return cli.Fail("listen", err)
		}
	}
	a.Start(ctx, c)
	defer a.host()()
	a.NoteOffline(ctx, c)
	for after := int64(0); ; {
		events, err := log.Read(ctx, client.Page{After: after, Wait: time.Hour})
		if ctx.Err() != nil {
			return nil // Ctrl-C is how listening ends
		}
		if err != nil {
			return cli.Fail("listen", err)
		}
		for _, e := range events {
			if err := a.printEvent(ctx, e); err != nil {
				return err
			}
			after = e.Seq
			if !ack {
				continue
			}
			// What is printed is dealt with, also if Ctrl-C came meanwhile.
			if err := log.Ack(context.WithoutCancel(ctx), e.Seq); err != nil && !client.IsDiskFull(err) {
				return cli.Fail("listen", err)
			}
		}
	}
}

// printEvent prints an event of the log; people are spared what is of use to programs only.
func (a *app) printEvent(ctx context.Context, e client.Event) error {
	kind, doc := sessionapi.EventOf(e)
	switch {
	case a.JSON:
		return a.Answer(kind, doc, nil)
	case e.Kind == client.EventUpdate:
		return a.printChange(e)
	case e.Message != nil:
		return a.printMessage(*e.Message)
	}
	text := e.Text
	if e.Kind != client.EventGap {
		text = (&view.Alerts{Self: a.Self()}).Text(ctx, a.Client, e)
	}
	if text == "" {
		return nil
	}
	return a.Answer(kind, doc, func(w io.Writer, st render.Style) {
		_, _ = io.WriteString(w, render.Clock(e.At, time.Now())+" "+st.Dim(render.PrintableText(text))+"\n")
	})
}
