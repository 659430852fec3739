package main

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

func (a *app) hookCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "hook",
		Short: "Have the daemon pass messages to a command or a URL",
		Long: `A hook is a bot that is stored in the profile and run by its daemon (see "bot run"). It
receives each event as one line of JSON on stdin, or as an HTTP POST. When the daemon
restarts, it receives what it missed.

An event that fails nine times is set aside; see "events aside NAME" and "events replay
NAME".`,
		GroupID: "bots",
		Example: `  sessionctl hook add notify --exec 'jq -r .text | xargs -0 notify-send --'
  sessionctl hook list
  sessionctl hook rm notify`,
	}
	c.AddCommand(a.hookAddCommand(), bind(a, listCommand("hook"), (*service.Service).ListHooks,
		noParams, writeHooks),
		bind(a, &cobra.Command{Use: "rm NAME", Example: "  sessionctl hook rm notify", Args: exactly("NAME")},
			(*service.Service).RemoveHook, nameArg, writeSummary))
	return c
}

func (a *app) hookAddCommand() *cobra.Command {
	var r sessionapi.HookAddRequest
	c := &cobra.Command{
		Use: "add NAME --exec CMD|--webhook URL",
		Long: `add passes each incoming message to a command, or posts it to a URL with a Standard
Webhooks signature. The command runs in the current directory, with the daemon's
environment. With --all it receives every event; with --answer its output is sent as a
reply. NAME is also the name of its consumer in "events list".

Anyone who can write to you chooses the text. If you pass it to another program, put --
before it.`,
		Example: `  sessionctl hook add notify --exec 'jq -r .text | xargs -0 notify-send --'
  sessionctl hook add archive --all --webhook https://example.org/hook --secret-file hook.secret
  sessionctl hook add shout --answer --exec 'jq -r .text | tr a-z A-Z'`,
		Args: exactly("NAME"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			r.Name = args[0]
			if r.Secret, err = a.webhookSecret(r); err != nil {
				return err
			}
			hook, err := a.svc.AddHook(cmd.Context(), r)
			return show(a, cmd, hook, err, writeSummary)
		},
	}
	handlerFlags(c, &r)
	c.Flags().BoolVar(&r.All, "all", false, "deliver every event, not only incoming messages")
	c.Flags().BoolVar(&r.Answer, "answer", false, "send the output as a reply")
	return c
}

// handlerFlags adds the flags that hooks and bots share.
func handlerFlags(c *cobra.Command, r *sessionapi.HookAddRequest) {
	f := c.Flags()
	f.StringVar(&r.Exec, "exec", "", "run `CMD` in a shell for each message")
	f.StringVar(&r.Webhook, "webhook", "", "post each message to `URL`")
	f.StringVar(&r.SecretFile, "secret-file", "", "`FILE` with the webhook's signing secret")
	f.BoolVar(&r.Strangers, "strangers", false, "include messages from people who are not contacts")
	f.BoolVar(&r.Automatic, "automatic", false, "also answer the replies of other bots, which can cause loops")
}

// webhookSecret validates the handler flags, and reads the secret if they name a webhook.
func (a *app) webhookSecret(r sessionapi.HookAddRequest) (string, error) {
	if err := a.svc.CheckHandler(r.Exec, r.Webhook); err != nil || r.Webhook == "" {
		return "", err
	}
	if r.SecretFile != "" {
		return process.ReadSharedSecret(a.Process, r.SecretFile)
	}
	return a.ReadPassword("The webhook's secret", "", "--secret-file")
}

func writeHooks(w io.Writer, _ render.Style, all sessionapi.Hooks) {
	t := render.NewTable("NAME", "RECEIVES", "BEHIND", "HANDLER")
	for _, h := range all.Hooks {
		receives := "messages"
		if h.All {
			receives = "events"
		}
		t.Row(h.Name, receives, fmt.Sprint(h.Behind), cmp.Or(h.Exec, h.Webhook))
	}
	t.Write(w)
}
