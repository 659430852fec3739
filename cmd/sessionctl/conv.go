package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

func (a *app) convCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "conv",
		Short:   "List and organize conversations",
		Long:    "conv lists and organizes conversations. Changes apply to all your devices.",
		GroupID: "talk",
		Example: "  sessionctl conv list",
	}
	var r sessionapi.ConvListRequest
	list := bind(a, listCommand("conv"), (*service.Service).ListConversations, withArgs(&r),
		func(w io.Writer, _ render.Style, all []client.Conversation) { view.WriteConversations(w, all, a.now()) })
	list.Example += "\n  sessionctl conv list -n 20"
	list.Flags().BoolVar(&r.All, "all", false, "include hidden conversations")
	countFlag(list, &r.Number, "number", "n", 0, "print the first `N` conversations (default all)")
	var expire sessionapi.ConvExpireRequest
	c.AddCommand(list, a.convMuteCommand(), a.convExportCommand(),
		a.convSwitchCommand("pin", (*service.Service).PinConversation),
		a.convSwitchCommand("archive", (*service.Service).Archive),
		a.convSwitchCommand("hide", (*service.Service).Hide),
		a.convSwitchCommand("mark-unread", (*service.Service).MarkUnread),
		bind(a, a.peerCommand("clear PEER", "conv clear bob"), (*service.Service).Clear, peerArg, writeSummary),
		bind(a, a.peerCommand("show PEER", "conv show bob --json"), (*service.Service).ShowConversation, peerArg,
			a.writeConversation),
		bind(a, &cobra.Command{
			Use: "expire PEER D[:read]|off", Args: exactly("PEER", "D"), ValidArgsFunction: a.completePeers,
			Long: `expire makes new messages disappear for everyone in a conversation, D after they are sent
or, with ":read", after they are read. In a group only admins can set it.`,
			Example: `  sessionctl conv expire bob 1d
  sessionctl conv expire bob 1h:read
  sessionctl conv expire bob off`,
		}, (*service.Service).SetTimer, withArgs(&expire, &expire.Peer, &expire.Timer), writeSummary))
	return c
}

// peerCommand returns a command whose only argument is a conversation.
func (a *app) peerCommand(use string, examples ...string) *cobra.Command {
	return &cobra.Command{Use: use, Example: "  sessionctl " + strings.Join(examples, "\n  sessionctl "),
		Args: exactly("PEER"), ValidArgsFunction: a.completePeers}
}

func (a *app) convSwitchCommand(name string,
	op func(*service.Service, context.Context, sessionapi.ConvSwitchRequest) (service.ConvChange, error),
) *cobra.Command {
	var r sessionapi.ConvSwitchRequest
	c := bind(a, a.peerCommand(name+" PEER", "conv "+name+" bob"), op, withArgs(&r, &r.Peer), writeSummary)
	c.Flags().BoolVar(&r.Off, "off", false, "undo it")
	return c
}

func (a *app) convMuteCommand() *cobra.Command {
	var r sessionapi.ConvMuteRequest
	c := bind(a, a.peerCommand("mute PEER [--for D]", "conv mute bob --for 8h", "conv mute bob --off"),
		(*service.Service).Mute, withArgs(&r, &r.Peer), writeSummary)
	c.Flags().StringVar(&r.For, "for", "", "mute for `D`, such as 90m, 8h or 2d (default until unmuted)")
	c.Flags().BoolVar(&r.Mentions, "mentions", false, "also mute mentions, and replies to your messages")
	c.Flags().BoolVar(&r.Off, "off", false, "unmute")
	return c
}

func (a *app) writeConversation(w io.Writer, st render.Style, v client.Conversation) {
	view.WriteConversations(w, []client.Conversation{v}, a.now())
	fmt.Fprintf(w, "%s %s\n", st.Dim("disappearing messages"), sessionapi.FormatTimer(v.Timer))
	if v.Draft != "" {
		fmt.Fprintf(w, "%s %s\n", st.Dim("draft"), render.PrintableText(v.Draft))
	}
}

func (a *app) convExportCommand() *cobra.Command {
	var r sessionapi.ConvExportRequest
	c := bind(a, a.peerCommand("export PEER --out DIR [--format html|md|jsonl]", "conv export bob --out bob",
		"conv export bob --files --out bob-with-pictures", "conv export team --format jsonl --out backup"),
		(*service.Service).Export, withArgs(&r, &r.Peer), writeSummary)
	c.Long = `export writes the messages that this device has of a conversation: as a web page that
loads nothing from the network, as Markdown, or as one line of JSON per message. The
export is not encrypted, and leaves out disappearing messages.`
	c.Flags().StringVar(&r.Format, "format", "html", "`FORMAT`: html, md or jsonl")
	c.Flags().BoolVar(&r.Files, "files", false, "include attachments, downloading them if needed")
	c.Flags().StringVar(&r.Out, "out", "", "write into `DIR`, which is created if needed")
	choices(c, "format", "html", "md", "jsonl")
	return c
}

func (a *app) readCommand() *cobra.Command {
	c := bind(a, a.peerCommand("read PEER", "read bob"), (*service.Service).MarkRead, peerArg, writeSummary)
	c.GroupID = "talk"
	c.Long = `read marks a conversation as read on all your devices. A contact gets a read receipt if
the setting receipts is on.`
	return c
}
