package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/text/input"
)

func (a *app) inviteCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "invite", Short: "Invite people to the cluster", GroupID: "people",
		Example: "  sessionctl invite create --label carol",
	}
	var r sessionapi.InviteRequest
	create := bind(a, &cobra.Command{
		Use: "create", Args: exactly(), Example: "  sessionctl invite create --label carol --group family --for 2d",
		Long: `create prints a link with which somebody creates an account in your cluster, if its operator
lets you invite. The two of you then become contacts, and the newcomer joins the groups that
you name. The link also works for people who have an account.`,
	}, (*service.Service).CreateInvite, withArgs(&r), func(w io.Writer, st render.Style,
		i sessionapi.Invite) {
		if render.IsTerminal(a.Err) {
			cli.WriteQR(a.Err, cmp.Or(i.WebLink, i.Link))
		}
		fmt.Fprintln(w, st.Bold(i.Link))
		a.sayWebLink(i.WebLink)
		if !i.Admits {
			a.Say("It works only for people who have an account in this cluster.")
		}
		if i.AsksPseudonym {
			a.Say("It asks new users for their pseudonyms, so that \"steward users\" shows their names; --no-pseudonym makes one that does not.")
		}
		a.Say("Send it as you would a password. It expires on %s.",
			time.UnixMilli(i.Until).In(a.zone).Format("2006-01-02 at 15:04"))
	})
	create.Flags().StringVar(&r.Label, "label", "", "`TEXT` that the operator sees beside the new user")
	create.Flags().StringArrayVar(&r.Groups, "group", nil, "`GROUP` that the new user joins, if you are its admin; repeatable")
	create.Flags().IntVar(&r.Uses, "uses", 1, "number of accounts that it admits")
	create.Flags().StringVar(&r.For, "for", "7d", "its lifetime, a `DURATION` of at most 30d")
	create.Flags().IntVar(&r.History, "history", 0, "let newcomers read the last `DAYS` of the groups' messages")
	create.Flags().BoolVar(&r.NoAdmission, "no-admission", false, "make a link that does not admit to the cluster, and needs no permission")
	create.Flags().BoolVar(&r.NoPseudonym, "no-pseudonym", false, "as a steward, do not ask new users for their pseudonyms")
	list := bind(a, &cobra.Command{Use: "list", Args: exactly(), Example: "  sessionctl invite list"},
		(*service.Service).ListInvites, withArgs(new(sessionapi.NoParams)), a.writeInvites)
	var withdrawal sessionapi.RevokeInviteRequest
	revoke := bind(a, &cobra.Command{
		Use: "revoke INVITATION", Args: exactly("INVITATION"), Example: "  sessionctl invite revoke carol",
		Long: `revoke ends the invitation with a label or an ID, and closes its links to groups. Those who
are already in stay.`,
	}, (*service.Service).RevokeInvite, withArgs(&withdrawal, &withdrawal.ID), writeSummary)
	status := bind(a, &cobra.Command{Use: "status", Args: exactly(), Example: "  sessionctl invite status"},
		(*service.Service).InviteStatus, withArgs(new(sessionapi.NoParams)),
		func(w io.Writer, st render.Style, s sessionapi.InviteStatus) {
			may := "You may invite others."
			if s.Steward {
				may = "You are a steward, and may invite others."
			} else if !s.CanInvite {
				may = "To let you invite others, the operator runs: swarmd user set " + s.ID + " --can-invite"
			}
			fmt.Fprintf(w, "The operator lists you as %s (%s).\n%s\n", st.Bold(s.Label), s.ID, may)
		})
	var accept sessionapi.AcceptInviteRequest
	c.AddCommand(create, list, revoke, status, bind(a, &cobra.Command{
		Use: "accept LINK", Args: exactly("LINK"),
		Example: "  sessionctl invite accept starling:invite/AQ3f...",
		Long: `accept admits an existing account that the cluster refuses: its access was revoked, or the
cluster was restored from an earlier backup. Any account gets the invitation's contact and
groups. To create an account, use "init --invite".`,
	}, (*service.Service).AcceptInvite, withArgs(&accept, &accept.Link), writeSummary))
	return c
}

func (a *app) writeInvites(w io.Writer, _ render.Style, list sessionapi.InviteList) {
	if len(list.Invites) == 0 {
		a.Say("You have no open invitations.")
		return
	}
	t := render.NewTable("ID", "LABEL", "USED", "UNTIL", "STATE", "GROUPS")
	for _, i := range list.Invites {
		var groups []string
		for _, g := range i.Groups {
			groups = append(groups, refs.Cell(g.Name))
		}
		t.Row(i.ID, refs.Cell(i.Label), fmt.Sprintf("%d of %d", i.Used, i.Uses),
			time.UnixMilli(i.Until).In(a.zone).Format("2006-01-02 15:04"), i.State, strings.Join(groups, ", "))
	}
	t.Write(w)
}

// configFor returns the configuration for a new profile from the value of --invite, which may be empty.
func (a *app) configFor(cmd *cobra.Command, invite string) (client.Config, error) {
	if invite == "-" {
		text, err := io.ReadAll(io.LimitReader(a.In, 16<<10))
		if err == nil {
			text, err = input.Text(text)
		}
		if err != nil {
			return client.Config{}, cli.Fail("read invitation", err)
		}
		invite = string(text)
	}
	if cmd.Flags().Changed("invite") && strings.TrimSpace(invite) == "" {
		return client.Config{}, cli.Usage("--invite is empty: give the invitation's link")
	}
	if err := a.refuseDeviceLink(invite); err != nil {
		return client.Config{}, err
	}
	cfg, err := a.ConfigFor(cmd.Context(), invite)
	if err == nil && invite != "" && cmd.Flags().Changed("cluster") {
		cfg.Cluster, err = a.ClusterFile(cmd.Context()) // the client refuses another cluster's invitation
	}
	return cfg, err
}

// sayWebLink mentions the web form of a link, if there is one. It is not part of the output, which scripts read.
func (a *app) sayWebLink(web string) {
	if web != "" {
		a.Say("For a phone: %s", web)
	}
}
