package main

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/cli"
)

func (a *app) groupLinkCommand() *cobra.Command {
	var r sessionapi.GroupLinkRequest
	var qr bool
	c := bind(a, a.groupVerb("link G", exactly("G"), "link team", "link team --expires 1d --uses 20 --qr",
		"link list team", "link revoke team 50939898"), (*service.Service).CreateLink, withArgs(&r, &r.Group),
		func(w io.Writer, st render.Style, l service.NewLink) {
			if qr {
				cli.WriteQR(w, cmp.Or(l.Link.WebLink, l.Link.Link))
			}
			fmt.Fprintln(w, l.Link.Link)
			a.sayWebLink(l.Link.WebLink)
			a.Say("%s", render.StyleFor(a.Err).Dim(view.LinkTerms(l.Group, l.Link, a.Self()+" ", a.now())))
		})
	c.Long = `link prints a link with which anyone can ask to join, until it expires or is used up. An
admin's device admits them. Share it only with people who may join. The cluster stores the
link's encrypted data for 30 days, so no link is valid for longer.

In a public group, anyone with the link joins without an admin. Even without joining, they
can read the messages from the day it was created until it is revoked. Revoking it gives
all members new keys. A public group can have at most 8 open links.`
	c.Flags().StringVar(&r.Expires, "expires", "7d", "valid for `D`, such as 12h or 7d, at most 30d")
	countFlag(c, &r.Uses, "uses", "", 1, "`N` people can join with it")
	historyFlag(c, &r.History)
	c.Flags().BoolVar(&qr, "qr", false, "also draw it as a QR code")

	list := bind(a, a.groupVerb("list G", exactly("G"), "link list team"),
		(*service.Service).ShowGroup, groupArg,
		func(w io.Writer, _ render.Style, g view.Group) {
			if len(g.Links) == 0 {
				fmt.Fprintln(w, "no open links")
				return
			}
			view.WriteGroupLinks(w, g.Group, a.now())
		})
	list.Aliases = []string{"ls"}
	c.AddCommand(list, a.groupLinkRevokeCommand())
	return c
}

func (a *app) groupLinkRevokeCommand() *cobra.Command {
	var r sessionapi.GroupLinkRevokeRequest
	c := bind(a, a.groupVerb("revoke G NUMBER|--all", lastUnless(&r.All, "G", "NUMBER"),
		"link revoke team 50939898", "link revoke team --all"),
		(*service.Service).RevokeLink, withArgs(&r, &r.Group, &r.Number), writeSummary)
	c.Long = `revoke makes a link invalid. People who joined with it stay members until "group remove".
In a public group all members get new keys, because the link contains the current ones.`
	c.Flags().BoolVar(&r.All, "all", false, "revoke all open links of the group")
	return c
}
