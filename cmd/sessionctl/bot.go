package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client/bot"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/daemon"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
)

func (a *app) botCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "bot",
		Short:   "Answer messages with your own program",
		GroupID: "bots",
		Example: `  sessionctl -p bot bot run --exec 'jq -r .text | tr a-z A-Z'`,
	}
	var r sessionapi.HookAddRequest
	run := &cobra.Command{
		Use:   "run --exec CMD|--webhook URL",
		Short: "Pass each message to a command or a URL, and send its output as a reply",
		Long: `run passes each incoming message to a command, as one line of JSON on stdin, or posts it
to a URL. The command's output, or a text/plain response, is sent as the reply.

Messages of one conversation are handled in order, and different conversations
concurrently. If the command fails or the URL's status is not 2xx, the message is tried
nine times in about four minutes and then set aside; see "events aside" and "events
replay". Each failure is printed, and shown by "daemon status". Even after a crash, each
message is handled at least once and answered once.

An attempt has five minutes, or --timeout. A command that fails, exceeds that limit or
loses its bot is ended with its whole process group. SESSIONCTL_PROFILE and
SESSIONCTL_HOME name the bot's profile in its environment.

Webhooks carry a Standard Webhooks signature made with the secret in --secret-file. The
bot handles messages from contacts and group members; with --strangers also from others,
whom a reply makes contacts. Its replies are marked as automatic, and it skips the
automatic replies of other bots. It uses the profile's daemon if one is running, and
otherwise acts as the daemon.`,
		Example: `  sessionctl -p bot bot run --exec 'jq -r .text'
  sessionctl -p bot bot run --exec ./answer.py --name answers --strangers
  sessionctl -p bot bot run --webhook https://example.org/hook --secret-file hook.secret`,
		Args: exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error { return a.runBot(cmd.Context(), r) },
	}
	handlerFlags(run, &r)
	run.Flags().StringVar(&r.Name, "name", "bot", "`NAME` of the consumer; each bot of a profile needs its own")
	c.AddCommand(run)
	return c
}

func (a *app) runBot(ctx context.Context, r sessionapi.HookAddRequest) error {
	secret, err := a.webhookSecret(r)
	if err != nil {
		return err
	}
	hook := sessionapi.KeptHook{Secret: secret, Hook: sessionapi.Hook{Name: r.Name, Exec: r.Exec,
		Webhook: r.Webhook, Answer: true, Strangers: r.Strangers, Automatic: r.Automatic}}
	a.LongRunning = true
	call := a.callHost
	if conn := a.DialHost(ctx); conn != nil {
		_ = conn.Close()
		if err := a.passFlagsToHolder(ctx); err != nil {
			return err
		}
	} else {
		running, stop, err := a.startDaemon(ctx, false, 0) // a bot accepts strangers, who could fill its disk
		if err != nil {
			return err
		}
		defer stop()
		ctx, call = running, a.callService
	}
	a.Say("%s is listening as consumer %s", a.Profile, r.Name)
	err = bot.Run(ctx, botLog{hook.Hook, call, a.Warn}, a.handlerOf(hook))
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// callService calls a method in this process.
func (a *app) callService(ctx context.Context, method string,
	params map[string]any) (json.RawMessage, error) {
	encoded, err := json.Marshal(params)
	if err != nil {
		return nil, err
	}
	out, err := a.svc.Call(ctx, service.Lookup(method), encoded, nil)
	return out.Result, err
}

// redialInterval is how often a bot looks for a daemon that has stopped.
const redialInterval = time.Second

// callHost calls a method in the process that holds the profile. It waits while there is none.
func (a *app) callHost(ctx context.Context, method string, params map[string]any) (json.RawMessage, error) {
	for {
		if conn := a.DialHost(ctx); conn != nil {
			result, err := daemon.Call(ctx, conn, method, params)
			_ = conn.Close()
			if e, answered := errors.AsType[*cli.Error](err); err == nil || answered && e.Exit != cli.ExitCancelled {
				return result, err
			}
		}
		select {
		case <-time.After(redialInterval):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// botLog is the event log of a bot or a hook, read through the methods that any program can call.
type botLog struct {
	hook sessionapi.Hook
	call func(ctx context.Context, method string, params map[string]any) (json.RawMessage, error)
	warn func(format string, args ...any)
}

func (l botLog) Read(ctx context.Context, after int64) (items []bot.Item[json.RawMessage], err error) {
	for len(items) == 0 {
		result, err := l.call(ctx, "events.read",
			map[string]any{"consumer": l.hook.Name, "after": after, "max": 200, "wait": "1m"})
		if err != nil {
			return nil, err
		}
		var page sessionapi.Events
		if err := json.Unmarshal(result, &page); err != nil {
			return nil, fault.Wrap(fault.Invalid, "read events", err)
		}
		for _, raw := range page.Events {
			var e sessionapi.Received
			if err := json.Unmarshal(raw, &e); err != nil {
				return nil, fault.Wrap(fault.Invalid, "read events", err)
			}
			items = append(items, bot.Item[json.RawMessage]{Seq: e.Seq, Message: raw, Conversation: l.queueOf(e)})
		}
	}
	return items, nil
}

// queueOf returns the conversation in whose order an event is handled, or "" if it is skipped.
func (l botLog) queueOf(e sessionapi.Received) string {
	switch h := l.hook; {
	case h.All:
		return cmp.Or(e.Conversation, e.To, "-")
	case e.Kind != "message" || e.State != nil || e.Notice != nil || e.Deleted,
		e.Request && !h.Strangers, e.Automatic && h.Answer && !h.Automatic:
		return ""
	}
	return e.Conversation
}

func (l botLog) Ack(ctx context.Context, seq int64) error {
	_, err := l.call(ctx, "events.ack", map[string]any{"consumer": l.hook.Name, "seq": seq})
	return err
}

func (l botLog) AckOnly(ctx context.Context, seq int64) error {
	_, err := l.call(ctx, "events.ack", map[string]any{"consumer": l.hook.Name, "seq": seq, "only": true})
	return err
}

func (l botLog) SetAside(ctx context.Context, seq int64, cause error) error {
	l.warn("%s: event %d was set aside: %v", l.hook.Name, seq, cause)
	_, err := l.call(ctx, "events.set-aside",
		map[string]any{"consumer": l.hook.Name, "seq": seq, "cause": fmt.Sprint(cause)})
	return err
}

func (l botLog) Failed(ctx context.Context, seq int64, try int, pause time.Duration, cause error) {
	l.warn("%s: attempt %d of %d at event %d failed: %v; its chat waits for the next in %v", l.hook.Name, try, bot.Tries, seq,
		cause, pause)
	// A report must not stop the bot.
	_, _ = l.call(ctx, "events.attempt", map[string]any{"consumer": l.hook.Name, "seq": seq, "attempt": try, "cause": cause.Error()})
}

func (l botLog) Ended(ctx context.Context, seq int64) {
	_, _ = l.call(ctx, "events.attempt", map[string]any{"consumer": l.hook.Name, "seq": seq})
}

func (l botLog) Answer(ctx context.Context, to bot.Item[json.RawMessage], text string) error {
	var m sessionapi.Received
	if err := json.Unmarshal(to.Message, &m); err != nil {
		return err
	}
	ref, err := m.Ref()
	if err != nil {
		return err
	}
	params := map[string]any{"to": to.Conversation, "text": text, "reply": ref.String(), "automatic": true,
		"id": bot.AnswerIDFor(l.hook.Name, ref).String()}
	if _, err = l.call(ctx, "send", params); err != nil && cli.Describe(err).Exit == cli.ExitNotFound {
		delete(params, "reply") // the message expired or was removed while it was handled
		_, err = l.call(ctx, "send", params)
	}
	return err
}
