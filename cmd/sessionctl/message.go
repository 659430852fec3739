package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

// messageVerb returns a top-level command whose first argument is a message.
func messageVerb(use, example string, more ...string) *cobra.Command {
	return &cobra.Command{Use: use, Example: "  sessionctl " + example, GroupID: "talk",
		Args: exactly(append([]string{"MESSAGE"}, more...)...)}
}

// messageCommands returns the top-level commands that act on one message.
func (a *app) messageCommands() []*cobra.Command {
	var react sessionapi.ReactRequest
	var edit sessionapi.EditRequest
	var del sessionapi.DeleteRequest
	deleteCommand := bind(a, messageVerb("delete MESSAGE [--for-everyone]", "delete 3f9a2c1b"),
		(*service.Service).Delete, withArgs(&del, &del.Message), a.writeMessage)
	deleteCommand.Example += "\n  sessionctl delete last:bob --for-everyone"
	deleteCommand.Flags().BoolVar(&del.ForEveryone, "for-everyone", false,
		"also delete it for the recipients, who see a placeholder")
	resend := messageVerb("resend MESSAGE", "resend last:bob")
	resend.RunE = func(cmd *cobra.Command, args []string) error {
		sent, err := a.svc.Resend(cmd.Context(), messageArg(args))
		return a.showSent(cmd, sent, err)
	}
	return []*cobra.Command{
		deleteCommand, resend,
		bind(a, messageVerb("react MESSAGE EMOJI", "react last:bob 👍", "EMOJI"),
			(*service.Service).React, withArgs(&react, &react.Message, &react.Emoji), a.writeMessage),
		bind(a, messageVerb("unreact MESSAGE EMOJI", "unreact last:bob 👍", "EMOJI"),
			(*service.Service).Unreact, withArgs(&react, &react.Message, &react.Emoji), a.writeMessage),
		bind(a, messageVerb("edit MESSAGE TEXT", `edit last:bob "lunch at one?"`, "TEXT"),
			(*service.Service).Edit, withArgs(&edit, &edit.Message, &edit.Text), a.writeMessage),
		bind(a, messageVerb("cancel MESSAGE", "cancel last:bob"), (*service.Service).Cancel, messageArg,
			a.writeMessage),
	}
}

func (a *app) messageCommand() *cobra.Command {
	c := &cobra.Command{Use: "message", Short: "Inspect a message", GroupID: "talk",
		Example: "  sessionctl message show last:bob"}
	c.AddCommand(bind(a, &cobra.Command{Use: "show MESSAGE", Example: "  sessionctl message show 3f9a2c1b",
		Args: exactly("MESSAGE")}, (*service.Service).ShowMessage, messageArg,
		func(w io.Writer, st render.Style, d service.MessageDetails) {
			a.writeMessage(w, st, d.Message)
			fmt.Fprintln(w)
			view.WriteDetails(w, d.Message, d.Receipt, a.zone)
			view.WriteReaders(w, d.Readers, d.Names, a.zone)
		}))
	return c
}

func (a *app) typingCommand() *cobra.Command {
	var r sessionapi.TypingRequest
	c := bind(a, &cobra.Command{Use: "typing PEER [--stop]", Example: "  sessionctl typing bob", GroupID: "talk",
		Args: exactly("PEER"), ValidArgsFunction: a.completeAccounts},
		(*service.Service).Typing, withArgs(&r, &r.Peer), writeSummary)
	c.Flags().BoolVar(&r.Stop, "stop", false, "you have stopped typing")
	return c
}
