package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
)

func (a *app) userCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "user", Short: "List, label and revoke users, and appoint stewards",
		Long: `A user is the admission key of one account. Nodes are not told its account or mailbox, so
users are shown by a label, which each of them also sees in the app. In a small or quiet
cluster, anyone with a node's disk or a backup can still match labels to mailboxes by timing.`}
	cmd.AddCommand(a.userList(), a.userSet(), a.userRevoke(), a.userOrders(), a.userReverse())
	return cmd
}

func (a *app) userList() *cobra.Command {
	type row struct {
		ID        string      `json:"id"`
		Label     string      `json:"label"`
		JoinedAt  unixms.Time `json:"joined_at"`
		InvitedBy string      `json:"invited_by,omitempty"`
		RevokedAt unixms.Time `json:"revoked_at,omitempty"`
		Reason    string      `json:"reason,omitempty"`
		CanInvite bool        `json:"can_invite"`
		Steward   bool        `json:"steward"`
		Undoable  bool        `json:"undoable,omitempty"` // a steward has revoked the user
		left      bool
		inviter   string
	}
	var t target
	var all bool
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the users", Args: cobra.NoArgs,
		Example: "  swarmd user list",
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := a.roster(cmd.Context(), t)
			if err != nil {
				return err
			}
			rows, labels := []row{}, r.Labels()
			for _, u := range r.Users {
				listed := row{ID: u.Key.ID(), Label: labels[u.Key], JoinedAt: u.JoinedAt, RevokedAt: u.RevokedAt,
					Reason: u.Reason, CanInvite: u.CanInvite, Steward: u.Steward, Undoable: u.Undoable, left: u.Left(), inviter: "-"}
				if u.Via != (admission.Key{}) {
					listed.InvitedBy, listed.inviter = inviter(u.InvitedBy), inviterLabel(u.InvitedBy, labels)
				}
				if all || u.RevokedAt == 0 {
					rows = append(rows, listed)
				}
			}
			slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.JoinedAt, b.JoinedAt) })
			if a.json {
				return cli.WriteJSON(cmd.OutOrStdout(), "user.list", map[string]any{"users": rows})
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			fmt.Fprintln(w, "ID\tSTATE\tJOINED\tINVITED BY\tLABEL")
			for _, u := range rows {
				state := "admitted"
				if u.left {
					state = "left"
				} else if u.Undoable {
					state = "revoked by a steward"
				} else if u.RevokedAt != 0 {
					state = "revoked"
				} else if u.Steward {
					state = "admitted, steward"
				} else if u.CanInvite {
					state = "admitted, can invite"
				}
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", u.ID, state, date(u.JoinedAt), u.inviter, plain.Line(u.Label))
			}
			return w.Flush()
		},
	}
	t.socketFlags(c)
	c.Flags().BoolVar(&all, "all", false, "also list revoked users, and those who returned their invitation")
	return c
}

func (a *app) userRevoke() *cobra.Command {
	v := &orderVerb{a: a}
	var reason string
	var withInvitees, forgetDevices bool
	c := &cobra.Command{
		Use: "revoke ID", Short: "Exclude a user from the cluster", Args: cobra.ExactArgs(1),
		Long: `All devices of the user lose their connections within a minute, and show the reason. The
user's unused invitations end too. A new invitation from you lets the user return with the
same account; no steward can undo it. Those whom the user has invited stay, unless you pass --with-invitees. A label
can stand for the ID. Nodes that have not received the revocation are named.

Devices that the user has removed stay out when the user returns. If a thief has made the
cluster refuse the user's own devices and recovery phrase, pass --forget-devices.`,
		Example: `  swarmd user revoke 3f2a81c0d4e7 --reason "left the club"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := admission.CheckText("--reason", reason); err != nil {
				return cli.Usage("%v", err)
			}
			r, err := a.roster(cmd.Context(), v.t)
			if err != nil {
				return err
			}
			u, err := v.pickUser(r, args[0])
			if err != nil {
				return err
			}
			change := admission.Change{Verb: admission.Revoke, Subject: u.Key, Time: u.JoinedAt, Text: reason}
			if forgetDevices {
				change.Uses = admission.ForgetDevices
			}
			if err := v.revokeUser(cmd, r, change, withInvitees); err != nil {
				return err
			}
			for _, i := range r.Invitations {
				if i.Key == u.Via && i.State(unixms.Of(time.Now())) == "valid" {
					fmt.Fprintf(cmd.ErrOrStderr(), "the user's invitation still admits new accounts: %s\n",
						v.commandLine("invite revoke "+i.Key.ID()))
				}
			}
			switch s, err := a.ask(cmd.Context(), v.t); {
			case err != nil:
				fmt.Fprintf(cmd.ErrOrStderr(), "cannot tell whether all nodes are up to date: %s\n", v.commandLine("status"))
			case !s.InviteOnly():
				fmt.Fprintf(cmd.ErrOrStderr(), "this has no effect while the cluster is open: %s\n",
					v.commandLine("admission invite-only"))
			case !v.dryRun:
				fmt.Fprint(cmd.ErrOrStderr(), revocationLag(s.Nodes))
			}
			return nil
		},
	}
	v.flags(c)
	c.Flags().StringVar(&reason, "reason", "", "`TEXT` that the user's devices show")
	c.Flags().BoolVar(&withInvitees, "with-invitees", false, "also revoke those whom the user has invited, and theirs")
	c.Flags().BoolVar(&forgetDevices, "forget-devices", false, "let any device of the account, also a removed one, accept the next invitation")
	return c
}

// revocationLag returns a line for each node that may not know of a revocation.
func revocationLag(nodes []node.NodeStatus) string {
	var b strings.Builder
	for _, n := range nodes {
		var why string
		switch {
		case n.RosterBehind:
			why = "lacks the revocation"
		case !n.Reachable && n.State != "removed":
			why = "does not answer"
		default:
			continue
		}
		fmt.Fprintf(&b, "node %.8s at %s %s: it may serve the user until it has caught up\n", n.ID, plain.Line(n.PeerAddr), why)
	}
	return b.String()
}

// revokeUser submits the revocation c, and either revokes or names the users whom its user has invited.
func (v *orderVerb) revokeUser(cmd *cobra.Command, r *admission.Roster, c admission.Change, withInvitees bool) error {
	revocation := func(u admission.User) admission.Change {
		return admission.Change{Verb: admission.Revoke, Subject: u.Key, Time: u.JoinedAt, Text: c.Text}
	}
	changes, labels := []admission.Change{c}, r.Labels()
	var staying []string
	for _, invitee := range r.Invitees(c.Subject) {
		if withInvitees {
			changes = append(changes, revocation(invitee))
		} else {
			staying = append(staying, plain.Line(labels[invitee.Key]))
		}
	}
	if err := v.revoke(cmd, "user", changes...); err != nil || len(staying) == 0 {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "those whom the user has invited stay: %s\nto revoke them too: %s\n",
		strings.Join(staying, ", "), v.commandLine("user revoke "+c.Subject.ID()+" --with-invitees"))
	return nil
}

func (a *app) admissionCommand() *cobra.Command {
	v := &orderVerb{a: a}
	c := &cobra.Command{
		Use: "admission [open|invite-only]", Short: "Show or change who may create accounts",
		Long: `In an open cluster anyone who has the link can create accounts. Otherwise new users need an
invitation. Switching locks out no present user: an account registers with an open cluster
when it connects. Accounts that have not connected since their client was upgraded can still
register during a grace period, as can anyone with a modified client; "swarmd user list"
marks these.`,
		Example:   "  swarmd admission invite-only\n  swarmd admission --user-invites 3",
		Args:      cobra.MatchAll(cobra.MaximumNArgs(1), cobra.OnlyValidArgs),
		ValidArgs: []string{"open", "invite-only"},
		RunE: func(cmd *cobra.Command, args []string) error {
			var set []string
			for _, name := range []string{"user-invites", "grace-days"} {
				if f := cmd.Flags().Lookup(name); f.Changed {
					set = append(set, name+"="+f.Value.String())
				}
			}
			if len(args) == 1 {
				set = append(set, map[string]string{"open": "invite-only=0",
					"invite-only": "invite-only=1"}[args[0]])
			}
			return v.setAdmission(cmd, set)
		},
	}
	v.flags(c)
	c.Flags().Uint("user-invites", 0, "unused invitations that each user may have made; 0: only you invite")
	c.Flags().Uint("grace-days", 0, "length of the grace period (default 14, or 0 after swarmd create)")
	return c
}

// setAdmission changes the given limits, if any, and prints the resulting rules.
func (v *orderVerb) setAdmission(cmd *cobra.Command, set []string) error {
	ctx := cmd.Context()
	s, err := v.a.ask(ctx, v.t)
	if err != nil {
		return err
	}
	p, err := v.limits(s, set)
	if err != nil {
		return err
	}
	if p.InviteOnly() && !s.InviteOnly() {
		if err := v.nameFormerStewards(cmd); err != nil {
			return err
		}
	}
	if len(set) > 0 && !v.dryRun {
		if err := v.order(ctx, limitOrder(s, set, p)); err != nil {
			return err
		}
		// The rules apply once the signers have signed them.
		pending := func(l directory.Limit) bool { return s.Limits[l.Name] != l.Of(p) }
		for began := time.Now(); slices.ContainsFunc(directory.Limits, pending); {
			if time.Since(began) > askTimeout || retry.Sleep(ctx, 50*time.Millisecond) != nil {
				return &cli.Error{What: "the change is stored, but the signers have not signed it yet",
					Code: "NET-102", Exit: cli.ExitTimeout, Try: []string{v.commandLine("signer list")}}
			}
			if s, err = v.a.ask(ctx, v.t); err != nil {
				return err
			}
		}
	}
	r, err := v.a.roster(ctx, v.t)
	if err != nil {
		return err
	}
	mode, grace := "open", unixms.Time(0)
	if p.InviteOnly() {
		mode = "invite-only"
		if r.GraceUntil > unixms.Of(time.Now()) {
			grace = r.GraceUntil
		}
	}
	if v.a.json {
		return cli.WriteJSON(cmd.OutOrStdout(), "admission", map[string]any{"mode": mode, "users": s.Users,
			"user_invites": p.UserInvites(), "grace_until": grace})
	}
	lines := []string{"admission     " + mode, fmt.Sprint("users         ", s.Users),
		fmt.Sprint("user invites  ", p.UserInvites())}
	if grace != 0 {
		lines = append(lines, "grace period  unlisted accounts can register until "+date(grace),
			"              their users must upgrade sessionctl first")
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), strings.Join(lines, "\n"))
	return err
}
