package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
)

func (a *app) userSet() *cobra.Command {
	v := &orderVerb{a: a}
	var label string
	var canInvite bool
	c := &cobra.Command{
		Use: "set ID", Short: "Change a user's label, or let the user invite others", Args: cobra.ExactArgs(1),
		Long: `The user sees the label in the app. After --can-invite=false, the user's unused invitations
no longer work, unless "swarmd admission --user-invites" lets everyone invite. A label can
stand for the ID.`,
		Example: `  swarmd user set choir-3f2a --label "Carol Meyer"
  swarmd user set bob --can-invite`,
		RunE: func(cmd *cobra.Command, args []string) error {
			label = strings.TrimSpace(label)
			if err := admission.CheckText("--label", label); err != nil {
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
			if !cmd.Flags().Changed("label") {
				label = u.Label
			} else if err := checkLabelIsFree(r, u, label); err != nil {
				return err
			}
			if !cmd.Flags().Changed("can-invite") {
				canInvite = u.CanInvite
			}
			return v.setUser(cmd, u, label, canInvite)
		},
	}
	v.flags(c)
	c.Flags().StringVar(&label, "label", "", "`TEXT` by which \"swarmd user list\" shows the user")
	c.Flags().BoolVar(&canInvite, "can-invite", false, "let the user invite others; --can-invite=false ends that")
	c.MarkFlagsOneRequired("label", "can-invite")
	return c
}

func checkLabelIsFree(r *admission.Roster, u admission.User, label string) error {
	labels := r.Labels()
	for _, other := range r.Users {
		if other.Key != u.Key && other.RevokedAt == 0 && strings.EqualFold(labels[other.Key], label) {
			return cli.Usage("user %s has the label %q already; choose another", other.Key.ID(), label)
		}
	}
	return nil
}

func (v *orderVerb) setUser(cmd *cobra.Command, u admission.User, label string, canInvite bool) error {
	verb := "would be"
	if !v.dryRun {
		verb = "is"
		err := v.sign(cmd.Context(), "change user "+u.Key.ID(),
			func(ctx context.Context, admin *node.Admin, key private.SigningKey) error {
				return admin.ChangeRoster(ctx, key, admission.SetUser(u, label, canInvite, unixms.Of(time.Now())))
			})
		if err != nil {
			return err
		}
	}
	if v.a.json {
		return cli.WriteJSON(cmd.OutOrStdout(), "user.set",
			map[string]any{"id": u.Key.ID(), "label": label, "can_invite": canInvite, "changed": !v.dryRun})
	}
	right := "not allowed"
	if canInvite {
		right = "allowed"
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "user %s %s labelled %q, and %s to invite\n", u.Key.ID(), verb,
		plain.Line(label), right)
	return err
}

// pickUser returns the user whom typed names: by ID, by the listed label, or by a label that nobody shares.
func (v *orderVerb) pickUser(r *admission.Roster, typed string) (admission.User, error) {
	labels := r.Labels()
	listed := func(u admission.User) (admission.Key, string) { return u.Key, labels[u.Key] }
	if u, err := pick(v, "user", typed, r.Users, listed); err == nil {
		return u, nil
	}
	return pick(v, "user", typed, r.Users, func(u admission.User) (admission.Key, string) { return u.Key, u.Label })
}
