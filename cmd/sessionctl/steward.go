package main

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

func (a *app) stewardCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "steward", Short: "Watch the cluster and manage its users", GroupID: "people",
		Long: `These commands need the right that "swarmd user set ID --steward" gives. The founder of a
cluster has it. USER is a peer whom you have invited, or a label or an ID from "steward users".
You can give ten orders a day, and none about a steward.`,
		Example: "  sessionctl steward status\n  sessionctl steward revoke carol",
	}
	status := bind(a, &cobra.Command{Use: "status", Args: exactly(), Example: "  sessionctl steward status"},
		(*service.Service).StewardStatus, withArgs(new(sessionapi.NoParams)), writeStewardStatus)
	var selection sessionapi.StewardUsersRequest
	users := bind(a, &cobra.Command{Use: "users", Args: exactly(), Example: "  sessionctl steward users --search flyer"},
		(*service.Service).StewardUsers, withArgs(&selection), a.writeUsers)
	users.Flags().StringVar(&selection.Search, "search", "", "list only users whose name, label or ID contains `TEXT`")
	users.Flags().BoolVar(&selection.All, "all", false, "also list those whom the operator has revoked")
	var order sessionapi.StewardOrderRequest
	revoke := bind(a, &cobra.Command{
		Use: "revoke USER", Args: exactly("USER"), Example: "  sessionctl steward revoke flyer-f627",
		Long: `revoke cuts off all devices of a user within a minute, and ends the user's unused invitations.
"steward readmit" lets the user back in.`,
	}, (*service.Service).RevokeUser, withArgs(&order, &order.User), writeSummary)
	readmit := bind(a, &cobra.Command{Use: "readmit USER", Args: exactly("USER"), Example: "  sessionctl steward readmit carol"},
		(*service.Service).ReadmitUser, withArgs(&order, &order.User), writeSummary)
	var right sessionapi.StewardCanInviteRequest
	canInvite := bind(a, &cobra.Command{Use: "can-invite USER", Args: exactly("USER"), Example: "  sessionctl steward can-invite carol"},
		(*service.Service).SetCanInvite, withArgs(&right, &right.User), writeSummary)
	canInvite.Flags().BoolVar(&right.Off, "off", false, "end the right")
	c.AddCommand(status, users, revoke, readmit, canInvite)
	return c
}

func writeStewardStatus(w io.Writer, st render.Style, s sessionapi.StewardStatus) {
	if s.OK {
		fmt.Fprintln(w, st.Bold("All is well."))
	}
	for _, p := range s.Problems {
		fmt.Fprintf(w, "%s %s\n  on a node, run: %s\n", st.Yellow("problem:"), p.What, p.Try)
	}
	free, backup := "not known", "none; on a node, run: swarmd backup schedule DIR"
	if s.FreeBytes != nil {
		free = render.Size(*s.FreeBytes)
	}
	if s.LastBackup != nil {
		backup = render.Ago(time.UnixMilli(*s.LastBackup), time.Now())
	}
	fmt.Fprintf(w, "\nnodes        %d of %d answer\nspace left   %s\nlast backup  %s\nusers        %d\norders left  %d\n",
		s.NodesUp, s.Nodes, free, backup, s.Users, s.OrdersLeft)
}

func (a *app) writeUsers(w io.Writer, _ render.Style, list sessionapi.StewardUsers) {
	if len(list.Users) == 0 {
		a.Say("No user matches.")
		return
	}
	t := render.NewTable("ID", "NAME", "LABEL", "JOINED", "INVITED BY", "STATE")
	for _, u := range list.Users {
		state := "admitted"
		switch {
		case u.Undoable:
			state = "revoked by a steward"
		case u.Revoked:
			state = "revoked"
		case u.Steward:
			state = "steward"
		case u.CanInvite:
			state = "can invite"
		}
		t.Row(u.ID, refs.Cell(cmp.Or(u.Name, "-")), refs.Cell(u.Label), time.UnixMilli(u.JoinedAt).In(a.zone).Format(time.DateOnly),
			refs.Cell(cmp.Or(u.InviterName, "-")), state)
	}
	t.Write(w)
}

// What a person reads and is asked before accepting an invitation that asks for the pseudonym.
const (
	pseudonymWarning = "the person who invites you asks for your pseudonym, which tells them which of the cluster's users you are. " +
		"If they run a node, they can then tie your account to your IP address. The account is created either way"
	pseudonymQuestion = "Tell them your pseudonym"
)

// agreeToTell reports whether the user lets a new account tell its pseudonym. Only an answer or --yes counts, because the
// user must have been able to read the warning first.
func (a *app) agreeToTell(invitation string) bool {
	if !client.AsksPseudonym(invitation) {
		return false
	}
	if !a.Yes && (a.JSON || a.NoInput || !render.IsTerminal(a.In)) {
		a.Warn("the invitation asks for your pseudonym, with which its maker could tie your account to your IP address. " +
			"Without a terminal or --yes it is not told, so they see a label instead of your name")
		return false
	}
	a.Warn(pseudonymWarning)
	return a.Permit(pseudonymQuestion+"?") == nil
}
