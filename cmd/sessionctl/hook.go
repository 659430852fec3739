package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/bot"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/session"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

func (a *app) hookCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "hook",
		Short: "Have the daemon hand what happens to a program or a URL",
		Long: `hook keeps programs in the profile that its daemon runs for each message that comes, as "bot run" does:
with the event as one line of JSON on standard input, or posted to a URL. They run as long as the daemon does,
and get what came meanwhile when it is back.

What a hook could not deal with in nine tries is set aside: see "events aside NAME" and "events replay NAME".`,
		GroupID: "bots",
		Example: `  sessionctl hook add tell --exec 'jq -r .text | xargs -0 notify-send'
  sessionctl hook list
  sessionctl hook rm tell`,
	}
	h := handlers{}
	k := sessionapi.KeptHook{}
	add := &cobra.Command{
		Use:   "add NAME --exec CMD|--webhook URL",
		Short: "Hand what happens from now on to a command or a URL",
		Long: `add hands each message that others write to a command, or posts it to a URL, signed as
standardwebhooks.com says. The command runs where you type this. With --all it gets every event of the log,
with --answer what it says is sent as the answer. NAME is that of its consumer: see "events list".`,
		Example: `  sessionctl hook add tell --exec 'jq -r .text | xargs -0 notify-send'
  sessionctl hook add archive --all --webhook https://example.org/hook --secret-file hook.secret
  sessionctl hook add shout --answer --exec 'jq -r .text | tr a-z A-Z'`,
		Args: exactly("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if k.Name = args[0]; !session.ValidProfile(k.Name) {
				return cli.Usage("hook add %s: want a name of 1 to 64 letters and digits", k.Name)
			}
			if k.All && k.Answer {
				return cli.Usage("hook add: --answer is for messages, not for --all")
			}
			h.secret = a.Path(h.secret)
			var err error
			if k.Secret, err = a.secretOf(h); err != nil {
				return err
			}
			k.Exec, k.Webhook = h.exec, h.webhook
			if k.Dir = a.Dir; k.Dir == "" {
				if k.Dir, err = os.Getwd(); err != nil {
					return cli.Fail("hook add", err)
				}
			}
			if _, err := a.Open(cmd.Context()); err != nil {
				return err
			}
			if err := a.addHook(cmd.Context(), k); err != nil {
				return cli.Fail("hook add", err, a.Self()+" hook list")
			}
			if err := a.Answer("hook", k.Hook, func(w io.Writer, st render.Style) {
				fmt.Fprintf(w, "%s %s gets what happens from now on\n", st.Green("✓"), k.Name)
			}); err != nil || a.daemon != nil {
				return err
			}
			a.Say("it runs as long as a daemon does: %s daemon run", a.Self())
			return nil
		},
	}
	f := add.Flags()
	f.StringVar(&h.exec, "exec", "", "run `CMD` in a shell for each message")
	f.StringVar(&h.webhook, "webhook", "", "post each message to `URL`")
	f.StringVar(&h.secret, "secret-file", "", "`FILE` with the secret that signs what is posted")
	f.BoolVar(&k.All, "all", false, "every event of the log, not only what others write")
	f.BoolVar(&k.Answer, "answer", false, "send what it says as the answer")
	f.BoolVar(&k.Strangers, "strangers", false, "also what people write who are no contacts")
	c.AddCommand(add, &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the hooks and how far they are behind",
		Example: "  sessionctl hook list --json",
		Args:    exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Open(cmd.Context())
			if err != nil {
				return err
			}
			all, err := a.hooks(cmd.Context())
			consumers, consumersErr := c.Consumers(cmd.Context())
			if err = cmp.Or(err, consumersErr); err != nil {
				return cli.Fail("hook list", err)
			}
			doc := sessionapi.Hooks{Hooks: []sessionapi.Hook{}}
			t := render.NewTable("NAME", "GETS", "BEHIND", "RUNS")
			for _, k := range all {
				for _, r := range consumers {
					if r.Name == k.Name {
						k.Behind = r.Behind
					}
				}
				doc.Hooks = append(doc.Hooks, k.Hook)
				gets := "messages"
				if k.All {
					gets = "events"
				}
				t.Row(k.Name, gets, fmt.Sprint(k.Behind), render.Printable(cmp.Or(k.Exec, k.Webhook)))
			}
			return a.Answer("hook.list", doc, func(w io.Writer, _ render.Style) { t.Write(w) })
		},
	}, &cobra.Command{
		Use:     "rm NAME",
		Short:   "Remove a hook, and what it has not had yet",
		Example: "  sessionctl hook rm tell",
		Args:    exactly("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := a.Open(cmd.Context()); err != nil {
				return err
			}
			if err := a.removeHook(cmd.Context(), args[0]); err != nil {
				return cli.Fail("hook rm", err, a.Self()+" hook list")
			}
			return a.Answer("hook.removed", sessionapi.HookRemoved{Name: args[0]},
				func(w io.Writer, st render.Style) { fmt.Fprintf(w, "%s %s is removed\n", st.Green("✓"), args[0]) })
		},
	})
	return c
}

// hooksKept is the name under which the profile keeps them. Two commands that this process plays change them
// one after the other; others wait for the profile.
const hooksKept = "hooks"

var changingHooks sync.Mutex

func (a *app) hooks(ctx context.Context) (all []sessionapi.KeptHook, err error) {
	text, err := a.Client.Preference(ctx, hooksKept)
	if err != nil || text == "" {
		return nil, err
	}
	return all, json.Unmarshal([]byte(text), &all)
}

func (a *app) keepHooks(ctx context.Context, all []sessionapi.KeptHook) error {
	b, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return a.Client.SetPreference(ctx, hooksKept, string(b))
}

func (a *app) addHook(ctx context.Context, k sessionapi.KeptHook) error {
	changingHooks.Lock()
	defer changingHooks.Unlock()
	consumers, err := a.Client.Consumers(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(consumers, func(r client.ConsumerStatus) bool { return r.Name == k.Name }) {
		return fault.New(fault.Exists, "", "a hook, a bot or another consumer is called %s", k.Name)
	}
	all, err := a.hooks(ctx)
	if err == nil {
		err = a.keepHooks(ctx, append(all, k))
	}
	if err == nil {
		_, err = a.Client.Consumer(k.Name).Read(ctx, client.Page{Max: 1}) // it begins here
	}
	if err == nil && a.daemon != nil {
		a.daemon.hook(k)
	}
	return err
}

func (a *app) removeHook(ctx context.Context, name string) error {
	changingHooks.Lock()
	defer changingHooks.Unlock()
	all, err := a.hooks(ctx)
	if err != nil {
		return err
	}
	rest := slices.DeleteFunc(slices.Clone(all), func(k sessionapi.KeptHook) bool { return k.Name == name })
	if len(rest) == len(all) {
		return fault.New(fault.NotFound, "", "no hook is called %s", name)
	}
	if err := a.keepHooks(ctx, rest); err != nil {
		return err
	}
	if a.daemon != nil {
		a.daemon.unhook(name)
	}
	return a.Client.Consumer(name).Forget(ctx)
}

// hook runs one of the profile's hooks until unhook, or until the daemon ends.
func (r *daemonState) hook(k sessionapi.KeptHook) {
	ctx, stop := context.WithCancel(r.ctx)
	ended := make(chan struct{})
	r.mu.Lock()
	r.hooks[k.Name] = func() {
		stop()
		<-ended
	}
	r.mu.Unlock()
	go func() {
		defer close(ended)
		handle := r.app.handlerOf(k)
		if !k.Answer {
			silent := handle
			handle = func(ctx context.Context, event json.RawMessage) (string, error) {
				_, err := silent(ctx, event)
				return "", err
			}
		}
		log := remoteLog{app: r.app, name: k.Name, strangers: k.Strangers, all: k.All}
		if err := bot.Run(ctx, log, handle); ctx.Err() == nil {
			r.app.Warn("hook %s has ended: %v", k.Name, err)
		}
	}()
}

// unhook ends a hook and waits for that; "" is all of them.
func (r *daemonState) unhook(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for one, end := range r.hooks {
		if one == name || name == "" {
			end()
			delete(r.hooks, one)
		}
	}
}
