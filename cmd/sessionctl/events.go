package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

func (a *app) eventsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "events",
		Short: "Read the durable event log",
		Long: `events reads the profile's event log: messages and their changes, receipts, requests, and
changes of devices, contacts and groups. Each event has a number, "seq". "sessionctl
schema" lists all kinds.

A consumer is a named reader. Events that it has not acknowledged are delivered again, in
the same order and with the same numbers, even after a crash. A new consumer starts at the
end of the log. The log keeps 30 days and at most a million events; an event of kind
events.gap replaces any that were dropped unread.`,
		GroupID: "bots",
		Example: `  sessionctl events read archive --json --wait 1m
  sessionctl events ack archive 42
  sessionctl listen --json --consumer archive --ack   # the same as a stream`,
	}
	var ack sessionapi.EventsAckRequest
	var name sessionapi.ConsumerRequest
	var aside sessionapi.EventsSetAsideRequest
	setAside := bind(a, &cobra.Command{Use: "set-aside CONSUMER SEQ [--cause TEXT]",
		Args:    exactly("CONSUMER", "SEQ"),
		Example: `  sessionctl events set-aside archive 42 --cause "no room"`},
		(*service.Service).SetAside, withArgs(&aside, &aside.Consumer, &aside.Seq), writeSummary)
	setAside.Flags().StringVar(&aside.Cause, "cause", "", "the reason, as `TEXT`")
	acknowledge := bind(a, &cobra.Command{Use: "ack CONSUMER SEQ", Example: "  sessionctl events ack archive 42",
		Args: exactly("CONSUMER", "SEQ")},
		(*service.Service).AckEvents, withArgs(&ack, &ack.Consumer, &ack.Seq), writeSummary)
	acknowledge.Flags().BoolVar(&ack.Only, "only", false, "acknowledge this event alone, and leave the earlier ones open")
	c.AddCommand(a.eventsReadCommand(), setAside, a.eventsAttemptCommand(),
		bind(a, listCommand("events"), (*service.Service).ListConsumers, noParams, writeConsumers),
		acknowledge,
		bind(a, &cobra.Command{Use: "forget CONSUMER", Example: "  sessionctl events forget archive",
			Args: exactly("CONSUMER")},
			(*service.Service).ForgetConsumer, withArgs(&name, &name.Consumer), writeSummary),
		bind(a, &cobra.Command{Use: "aside CONSUMER", Example: "  sessionctl events aside bot",
			Args: exactly("CONSUMER")}, (*service.Service).ListAside, withArgs(&name, &name.Consumer), a.writeAside),
		bind(a, &cobra.Command{Use: "replay CONSUMER [SEQ...]", Args: atLeast("CONSUMER"),
			Example: "  sessionctl events replay bot\n  sessionctl events replay bot 42"},
			(*service.Service).Replay, func(args []string) sessionapi.EventsReplayRequest {
				return sessionapi.EventsReplayRequest{Consumer: args[0], Seq: args[1:]}
			}, writeSummary))
	return c
}

func (a *app) eventsReadCommand() *cobra.Command {
	var r sessionapi.EventsReadRequest
	c := bind(a, &cobra.Command{Use: "read CONSUMER [--max N] [--wait D]", Args: exactly("CONSUMER"),
		Example: "  sessionctl events read archive --json --max 100 --wait 1m"},
		a.readEvents, withArgs(&r, &r.Consumer),
		func(w io.Writer, st render.Style, events []client.Event) {
			for _, e := range events {
				a.writeEvent(w, st, e)
			}
		})
	c.Flags().IntVar(&r.Max, "max", 100, "print at most `N` events, up to 1000")
	c.Flags().DurationVar(&r.Wait, "wait", 0, "how long to wait for an event if there is none")
	c.Flags().Int64Var(&r.After, "after", 0, "skip events up to `SEQ`; they stay unacknowledged")
	return c
}

// readEvents is ReadEvents, but a wait that an outage has left empty is an error. The method just returns, for callers that poll.
func (a *app) readEvents(svc *service.Service, ctx context.Context, r sessionapi.EventsReadRequest) ([]client.Event, error) {
	events, err := svc.ReadEvents(ctx, r)
	if err != nil || len(events) > 0 || r.Wait == 0 {
		return events, err
	}
	if outage := a.Unreachable(ctx, r.Wait); outage != nil {
		return nil, session.NetworkError("events read", outage, a.NetworkHints()...)
	}
	return nil, nil
}

func (a *app) eventsAttemptCommand() *cobra.Command {
	var r sessionapi.EventsAttemptRequest
	c := bind(a, &cobra.Command{Use: "attempt CONSUMER SEQ [--attempt N --cause TEXT]", Args: exactly("CONSUMER", "SEQ"),
		Example: `  sessionctl events attempt archive 42 --attempt 2 --cause "no room"`},
		(*service.Service).NoteAttempt, withArgs(&r, &r.Consumer, &r.Seq), writeSummary)
	c.Flags().IntVar(&r.Attempt, "attempt", 1, "the attempt's number `N`")
	c.Flags().StringVar(&r.Cause, "cause", "", "why it failed, as `TEXT`; without one, the event is no longer retried")
	return c
}

func writeConsumers(w io.Writer, _ render.Style, all []client.ConsumerStatus) {
	t := render.NewTable("CONSUMER", "SEQ", "BEHIND")
	for _, c := range all {
		t.Row(c.Name, fmt.Sprint(c.Seq), fmt.Sprint(c.Behind))
	}
	t.Write(w)
}

func (a *app) writeAside(w io.Writer, _ render.Style, all []client.Aside) {
	if len(all) == 0 {
		fmt.Fprintln(w, "nothing was set aside")
		return
	}
	t := render.NewTable("SEQ", "AT", "MESSAGE", "CAUSE")
	for _, e := range all {
		text := "-"
		if e.Event != nil && e.Event.Message != nil {
			text = render.Shorten(render.Printable(e.Event.Message.Text), 40)
		}
		t.Row(fmt.Sprint(e.Seq), render.Clock(e.At, a.now()), text, render.Shorten(e.Cause, 60))
	}
	t.Write(w)
}
