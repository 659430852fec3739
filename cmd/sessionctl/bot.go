package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/creachadair/jrpc2"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client/bot"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/daemon"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

func (a *app) botCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "bot",
		Short:   "Answer messages with a program of yours",
		GroupID: "bots",
		Example: `  sessionctl -p bot bot run --exec 'jq -r .text | tr a-z A-Z'`,
	}
	var h handlers
	log := remoteLog{app: a}
	run := &cobra.Command{
		Use:   "run --exec CMD|--webhook URL",
		Short: "Hand each message to a command or a URL, and send back what it answers",
		Long: `run hands each message that comes to a command, as one line of JSON on its standard input, or posts
it to a URL. What the command prints, or the text that the URL answers with, is sent as the answer.

Messages of one conversation are handled in order, those of several at the same time. If the command's exit
code is not 0, or the URL does not answer with 2xx, the message is tried again after growing pauses, nine
times in about four minutes, and then set aside: see "events aside" and "events replay". Each message is
handled at least once, whatever is killed in between, and answered once.

The webhook is signed as standardwebhooks.com says, with the secret in --secret-file. Only what contacts and
members of groups write is handled, unless --strangers is given; an answer makes a stranger a contact. The bot
uses the profile's daemon if one runs, and keeps the profile itself otherwise.`,
		Example: `  sessionctl -p bot bot run --exec 'jq -r .text'
  sessionctl -p bot bot run --exec ./answer.py --name answers --strangers
  sessionctl -p bot bot run --webhook https://example.org/hook --secret-file hook.secret`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			secret, err := a.secretOf(h)
			if err != nil {
				return err
			}
			handle := a.handlerOf(sessionapi.KeptHook{
				Hook: sessionapi.Hook{Exec: h.exec, Webhook: h.webhook}, Secret: secret})
			ctx := cmd.Context()
			if conn := a.DialHost(ctx); conn != nil {
				_ = conn.Close()
			} else {
				ready, stop, err := a.startDaemon(ctx)
				if err != nil {
					return err
				}
				defer stop()
				ctx = ready
			}
			a.Say("%s hears as consumer %s", a.Profile, log.name)
			err = bot.Run(ctx, log, handle)
			if ctx.Err() != nil {
				return nil // Ctrl-C is how it ends
			}
			return err
		},
	}
	f := run.Flags()
	f.StringVar(&h.exec, "exec", "", "run `CMD` in a shell for each message")
	f.StringVar(&h.webhook, "webhook", "", "post each message to `URL`")
	f.StringVar(&h.secret, "secret-file", "", "`FILE` with the secret that signs what is posted")
	f.StringVar(&log.name, "name", "bot", "`NAME` of the consumer, one for each bot of a profile")
	f.BoolVar(&log.strangers, "strangers", false, "also handle what people write who are no contacts")
	c.AddCommand(run)
	return c
}

// remoteLog is the log of events as the process gives it that has the profile. While none does, it waits.
type remoteLog struct {
	app       *app
	name      string
	strangers bool
	all       bool // every event is handled
}

// redial is how often a bot looks for a daemon that is gone.
const redial = time.Second

// call asks until there is an answer. Errors: the method's; ctx's.
func (l remoteLog) call(ctx context.Context, method string, params map[string]any) (json.RawMessage, error) {
	for {
		if conn := l.app.DialHost(ctx); conn != nil {
			result, err := daemon.Call(ctx, conn, method, params, func(json.RawMessage) error { return nil })
			_ = conn.Close()
			var answer *jrpc2.Error
			if err == nil || errors.As(err, &answer) && !isEnding(answer) {
				return result, daemon.Explain(err)
			}
		}
		select {
		case <-time.After(redial):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// isEnding reports whether a call failed only because the daemon ends.
func isEnding(e *jrpc2.Error) bool { return e.Code == jrpc2.Cancelled || e.Code == cli.ExitCancelled }

func (l remoteLog) Read(ctx context.Context, after int64) (out []bot.Item[json.RawMessage], err error) {
	for len(out) == 0 {
		result, err := l.call(ctx, "events.read",
			map[string]any{"consumer": l.name, "after": after, "max": 200, "wait": "1m"})
		if err != nil {
			return nil, err
		}
		var read sessionapi.Events
		if err := json.Unmarshal(result, &read); err != nil {
			return nil, fault.Wrap(fault.Invalid, "read events", err)
		}
		for _, raw := range read.Events {
			var e sessionapi.Received
			if err := json.Unmarshal(raw, &e); err != nil {
				return nil, fault.Wrap(fault.Invalid, "read events", err)
			}
			it := bot.Item[json.RawMessage]{Seq: e.Seq, Message: raw}
			switch {
			case l.all:
				it.Conversation = cmp.Or(e.Conversation, e.To, "-") // in order within each
			case e.Kind == "message" && e.State == nil && e.Notice == nil && !e.Deleted &&
				(l.strangers || !e.Request):
				it.Conversation = e.Conversation
			}
			out = append(out, it)
		}
	}
	return out, nil
}

func (l remoteLog) Ack(ctx context.Context, seq int64) error {
	_, err := l.call(ctx, "events.ack", map[string]any{"consumer": l.name, "seq": seq})
	return err
}

func (l remoteLog) SetAside(ctx context.Context, seq int64, cause error) error {
	l.app.Warn("event %d is set aside: %v", seq, cause)
	_, err := l.call(ctx, "events.set-aside", map[string]any{"consumer": l.name, "seq": seq,
		"cause": fmt.Sprint(cause)})
	return err
}

func (l remoteLog) Answer(ctx context.Context, to bot.Item[json.RawMessage], text string) error {
	var m sessionapi.Received
	err := json.Unmarshal(to.Message, &m)
	ref, parseErr := m.Ref()
	if err = errors.Join(err, parseErr); err != nil {
		return err
	}
	_, err = l.call(ctx, "send", map[string]any{"to": to.Conversation, "text": text, "reply": ref.String(),
		"id": bot.AnswerIDFor(l.name, ref).String()})
	return err
}
