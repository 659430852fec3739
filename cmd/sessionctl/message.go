package main

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/session"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// onMessage is a verb that changes one message. What waits to be sent is changed before anything connects: it
// would leave first.
func (a *app) onMessage(use, short, example string,
	do func(ctx context.Context, c *client.Client, m client.Message, args []string) (client.Message, error),
	names ...string) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Example: example, GroupID: "talk",
		Args: exactly(append([]string{"MESSAGE"}, names...)...),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Open(cmd.Context())
			if err != nil {
				return err
			}
			find := a.find(c).Message
			switch cmd.Name() {
			case "edit", "cancel":
				find = a.find(c).OwnMessage
			case "delete":
				find = a.find(c).MessageToDelete
			}
			m, err := find(cmd.Context(), args[0])
			waits := err == nil && m.Mine && m.State == client.StateQueued
			if !waits {
				a.Start(cmd.Context(), c)
				stop := a.Waiting("fetching")
				err = a.Sync(cmd.Context(), c)
				stop()
				if err != nil {
					return err
				}
				if m, err = find(cmd.Context(), args[0]); err != nil {
					return err
				}
			}
			if m, err = do(cmd.Context(), c, m, args[1:]); err != nil {
				return a.refused(cmd.CommandPath(), err)
			}
			if waits {
				a.Start(cmd.Context(), c)
			}
			told := a.printMessage(m)
			return cmp.Or(a.Flush(cmd.Context(), c, cmd.CommandPath()), told)
		},
	}
}

func (a *app) reactCommand() *cobra.Command {
	return a.onMessage("react MESSAGE EMOJI", "Put an emoji on a message", "  sessionctl react last:bob 👍",
		func(ctx context.Context, c *client.Client, m client.Message, args []string) (client.Message, error) {
			return c.Message(m.Ref()).React(ctx, args[0])
		}, "EMOJI")
}

func (a *app) unreactCommand() *cobra.Command {
	return a.onMessage("unreact MESSAGE EMOJI", "Take your emoji off a message",
		"  sessionctl unreact last:bob 👍",
		func(ctx context.Context, c *client.Client, m client.Message, args []string) (client.Message, error) {
			return c.Message(m.Ref()).Unreact(ctx, args[0])
		}, "EMOJI")
}

func (a *app) editCommand() *cobra.Command {
	return a.onMessage("edit MESSAGE TEXT", "Replace the text of a message of yours, for everyone",
		`  sessionctl edit last:bob "lunch at one?"`,
		func(ctx context.Context, c *client.Client, m client.Message, args []string) (client.Message, error) {
			return c.Message(m.Ref()).Edit(ctx, args[0])
		}, "TEXT")
}

func (a *app) deleteCommand() *cobra.Command {
	everyone := false
	cmd := a.onMessage("delete MESSAGE [--for-everyone]",
		"Delete a message from your devices, or one of yours for everyone",
		`  sessionctl delete 3f9a2c1b
  sessionctl delete last:bob --for-everyone`,
		func(ctx context.Context, c *client.Client, m client.Message, _ []string) (client.Message, error) {
			if everyone {
				return c.Message(m.Ref()).DeleteForEveryone(ctx)
			}
			return c.Message(m.Ref()).Delete(ctx)
		})
	cmd.Flags().BoolVar(&everyone, "for-everyone", false,
		"a mark stays with its readers; whoever has read it may remember")
	return cmd
}

func (a *app) cancelCommand() *cobra.Command {
	return a.onMessage("cancel MESSAGE", "Take a message back that still waits to be sent, or failed",
		"  sessionctl cancel last:bob",
		func(ctx context.Context, c *client.Client, m client.Message, _ []string) (client.Message, error) {
			return c.Message(m.Ref()).Cancel(ctx)
		})
}

func (a *app) resendCommand() *cobra.Command {
	return &cobra.Command{
		Use: "resend MESSAGE", Short: "Send a message again that failed, or try one now that still waits",
		Example: "  sessionctl resend last:bob", GroupID: "talk", Args: exactly("MESSAGE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Open(cmd.Context()) // connected it may leave by itself, and there is nothing to do
			if err != nil {
				return err
			}
			m, err := a.find(c).OwnMessage(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			s, err := c.Message(m.Ref()).Resend(cmd.Context())
			if err != nil {
				return a.refused(cmd.CommandPath(), err)
			}
			to, err := ident.ParsePeer(s.Conversation)
			if err != nil {
				return err
			}
			a.Start(cmd.Context(), c)
			ctx, cancel := a.Deadline(cmd.Context(), timeoutFor(len(m.Attachments)))
			defer cancel()
			failed, told := a.outcome(ctx, c, to.Short(), to, s, client.StateStored)
			if failed == nil {
				a.Linger(cmd.Context(), c)
			}
			return cmp.Or(failed, told)
		},
	}
}

func (a *app) typingCommand() *cobra.Command {
	stopped := false
	cmd := &cobra.Command{
		Use:               "typing PEER [--stop]",
		Short:             "Tell a contact that you are writing, if the setting typing is on",
		Example:           "  sessionctl typing bob",
		GroupID:           "talk",
		Args:              exactly("PEER"),
		ValidArgsFunction: a.completeAccounts,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Online(cmd.Context())
			if err != nil {
				return err
			}
			ctx, cancel := a.Deadline(cmd.Context(), session.DefaultTimeout)
			defer cancel()
			id, err := a.find(c).Account(ctx, args[0])
			if err != nil {
				return err
			}
			tell := client.ConversationHandle.Typing
			if stopped {
				tell = client.ConversationHandle.StoppedTyping
			}
			if err := tell(c.Conversation(id), ctx); err != nil {
				return a.WrapError("typing", err)
			}
			if err := c.Flush(ctx); err != nil {
				return a.WrapError("typing", err)
			}
			return a.Answer("typing", sessionapi.Typing{To: id.String()},
				func(w io.Writer, st render.Style) { fmt.Fprintf(w, "%s told\n", st.Green("✓")) })
		},
	}
	cmd.Flags().BoolVar(&stopped, "stop", false, "you are not writing any more")
	return cmd
}
