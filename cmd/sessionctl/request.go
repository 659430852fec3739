package main

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

func (a *app) requestCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "request",
		Short:   "Review messages from people who are not contacts",
		GroupID: "people",
		Example: `  sessionctl request list
  sessionctl request show carol
  sessionctl request accept carol
  sessionctl request decline 05... --block`,
	}
	list := bind(a, listCommand("request"), (*service.Service).ListRequests, noParams,
		func(w io.Writer, _ render.Style, all []client.Request) {
			view.WriteRequests(w, all, a.now())
		})
	list.Long = `list shows who has written to you without being a contact. "claims to be NAME" marks a
message whose sender is not verified. It moves to that conversation once it is verified,
is deleted if it is forged, and stays if a removed device may have written it.`
	show := bind(a, &cobra.Command{Use: "show PEER", Args: exactly("PEER"), ValidArgsFunction: a.completeRequests,
		Example: "  sessionctl request show carol"}, (*service.Service).ShowRequest, peerArg,
		func(w io.Writer, st render.Style, all []client.Message) { view.WriteRequest(w, st, all, a.now()) })
	var r sessionapi.DeclineRequest
	decline := bind(a, &cobra.Command{
		Use: "decline PEER", Args: exactly("PEER"), ValidArgsFunction: a.completeRequests,
		Example: `  sessionctl request decline 05...
  sessionctl request decline 05... --block`,
	}, (*service.Service).DeclineRequest, withArgs(&r, &r.Peer), writeSummary)
	decline.Flags().BoolVar(&r.Block, "block", false, "also block the sender")
	c.AddCommand(list, show, decline, bind(a, &cobra.Command{Use: "accept PEER", Args: exactly("PEER"),
		Example: "  sessionctl request accept carol", ValidArgsFunction: a.completeRequests},
		(*service.Service).AcceptRequest, peerArg, writeSummary))
	return c
}
