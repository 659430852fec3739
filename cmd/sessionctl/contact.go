package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

func (a *app) contactCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "contact",
		Short:   "Manage your contacts",
		GroupID: "people",
		Example: `  sessionctl contact list
  sessionctl contact add 05... --nick bob`,
	}
	var add sessionapi.ContactAddRequest
	addCommand := bind(a, &cobra.Command{
		Use: "add @USERNAME|ID|LINK [--nick NAME]", Args: exactly("ID"),
		Example: `  sessionctl contact add @bob
  sessionctl contact add 05... --nick bob
  sessionctl contact add "$(cat bob.link)"`,
	}, (*service.Service).AddContact, withArgs(&add, &add.ID), writeSummary)
	addCommand.Flags().StringVar(&add.Nick, "nick", "", "a `NAME` that only you see")
	var nick sessionapi.ContactNickRequest
	c.AddCommand(addCommand, a.contactVerifyCommand(),
		bind(a, listCommand("contact"), (*service.Service).ListContacts, noParams,
			func(w io.Writer, _ render.Style, all []client.Contact) { view.WriteContacts(w, all, a.zone) }),
		bind(a, &cobra.Command{
			Use: "nick PEER NAME", Args: exactly("PEER", "NAME"), ValidArgsFunction: a.completeAccounts,
			Example: `  sessionctl contact nick bob "Bob from work"
  sessionctl contact nick bob ""`,
		}, (*service.Service).SetNick, withArgs(&nick, &nick.Peer, &nick.Name), writeSummary),
		bind(a, &cobra.Command{
			Use: "remove PEER", Aliases: []string{"rm"}, Example: "  sessionctl contact remove bob",
			Args: exactly("PEER"), ValidArgsFunction: a.completeAccounts,
		}, (*service.Service).RemoveContact, peerArg, writeSummary),
		bind(a, &cobra.Command{
			Use: "resend PEER", Example: "  sessionctl contact resend bob",
			Long: `resend sends again the messages that were waiting for a contact who has since restored the
account from its recovery phrase. If you are not sure that it was them, use "contact verify"
instead, which also sends them.`,
			Args: exactly("PEER"), ValidArgsFunction: a.completeAccounts,
		}, (*service.Service).ResendToContact, peerArg, writeSummary),
		bind(a, &cobra.Command{
			Use: "show PEER", Example: "  sessionctl contact show bob --json",
			Args: exactly("PEER"), ValidArgsFunction: a.completeAccounts,
		}, (*service.Service).ShowContact, peerArg, func(w io.Writer, _ render.Style, p client.Contact) {
			if p.Approved {
				a.drawAvatar(w, p.ID)
			}
			view.WriteContacts(w, []client.Contact{p}, a.zone)
		}))
	return c
}

func (a *app) blockCommand() *cobra.Command {
	return bind(a, &cobra.Command{Use: "block PEER", Example: "  sessionctl block 05...", GroupID: "people",
		Args: exactly("PEER"), ValidArgsFunction: a.completeAccounts},
		(*service.Service).Block, peerArg, writeSummary)
}

func (a *app) unblockCommand() *cobra.Command {
	return bind(a, &cobra.Command{Use: "unblock PEER", Example: "  sessionctl unblock 05...", GroupID: "people",
		Args: exactly("PEER"), ValidArgsFunction: a.completeAccounts},
		(*service.Service).Unblock, peerArg, writeSummary)
}

func (a *app) contactVerifyCommand() *cobra.Command {
	var r sessionapi.ContactVerifyRequest
	c := &cobra.Command{
		Use: "verify PEER [--number DIGITS]",
		Long: `verify shows the safety number. Compare it with the contact's, in person or on a call
where you know the voice. If the numbers match, nobody is intercepting your messages. The
number does not change when devices are added or removed.

While the contact's account is contested, you compare the number of its certificate chain
instead, which their own "contact verify" shows. --number does the comparison for you; -y
says that you have done it.`,
		Example: `  sessionctl contact verify bob
  sessionctl contact verify bob --number "12345 67890 ..."`,
		Args:              exactly("PEER"),
		ValidArgsFunction: a.completeAccounts,
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Peer, r.Confirmed = args[0], a.Yes
			if !a.JSON {
				s, err := a.svc.VerifyContact(cmd.Context(), sessionapi.ContactVerifyRequest{Peer: r.Peer})
				if err != nil {
					return err
				}
				view.WriteSafety(a.Out, render.StyleFor(a.Out), s.Safety, r.Peer, a.zone)
				if !a.Yes && r.Number == "" && !r.Undo && !s.Verified && render.IsTerminal(a.In) && !a.NoInput {
					r.Confirmed = a.Agree("Do they see the same number?") == nil
				}
			}
			s, err := a.svc.VerifyContact(cmd.Context(), r)
			return show(a, cmd, s, err, func(w io.Writer, st render.Style, s service.Safety) {
				if s.Verified {
					fmt.Fprintf(w, "%s %s is verified\n", st.Green("✓"), render.Printable(r.Peer))
				}
			})
		},
	}
	c.Flags().StringVar(&r.Number, "number", "", "the `DIGITS` that the contact sees")
	c.Flags().BoolVar(&r.Undo, "undo", false, "remove the verified mark")
	return c
}
