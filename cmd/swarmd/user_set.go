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
	var canInvite, steward bool
	c := &cobra.Command{
		Use: "set ID", Short: "Change a user's label or rights", Args: cobra.ExactArgs(1),
		Long: `The user sees the label in the app. A label can stand for the ID. Once a user is neither a
steward nor allowed to invite, the user's unused invitations end for good.

A steward sees the cluster's problems and users in the app, and can invite. Up to ten times a
day, a steward can revoke a user, undo that, or let a user invite: see "swarmd user orders".`,
		Example: `  swarmd user set choir-3f2a --label "Carol Meyer"
  swarmd user set bob --can-invite
  swarmd user set bob --steward`,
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
			if cmd.Flags().Changed("label") {
				if err := checkLabelIsFree(r, u, label); err != nil {
					return err
				}
				u.Label = label
			}
			if cmd.Flags().Changed("can-invite") {
				u.CanInvite = canInvite
			}
			if cmd.Flags().Changed("steward") {
				u.Steward = steward
			}
			if err := v.setUser(cmd, u); err != nil || !steward {
				return err
			}
			if s, err := a.ask(cmd.Context(), v.t); err == nil && !s.InviteOnly() {
				fmt.Fprintf(cmd.ErrOrStderr(), "an open cluster has no stewards; repeat this after: %s\n", v.commandLine("admission invite-only"))
			}
			return nil
		},
	}
	v.flags(c)
	c.Flags().StringVar(&label, "label", "", "`TEXT` by which \"swarmd user list\" shows the user")
	c.Flags().BoolVar(&canInvite, "can-invite", false, "let the user invite others; --can-invite=false ends that")
	c.Flags().BoolVar(&steward, "steward", false, "make the user a steward; --steward=false ends that")
	c.MarkFlagsOneRequired("label", "can-invite", "steward")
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

// setUser gives a user the fields of u that the command's flags name.
func (v *orderVerb) setUser(cmd *cobra.Command, u admission.User) error {
	verb := "would be"
	if !v.dryRun {
		verb = "is"
		err := v.sign(cmd.Context(), "change user "+u.Key.ID(), func(ctx context.Context, admin *node.Admin, key private.SigningKey) error {
			if cmd.Flags().Changed("steward") {
				change := admission.AppointUser(u, u.Steward, unixms.Of(time.Now()))
				if err := admin.ChangeRoster(ctx, key, change); err != nil {
					return err
				}
				u.SetAt = change.Time
			}
			if !cmd.Flags().Changed("label") && !cmd.Flags().Changed("can-invite") {
				return nil
			}
			return admin.ChangeRoster(ctx, key, admission.SetUser(u, u.Label, u.CanInvite, unixms.Of(time.Now())))
		})
		if err != nil {
			return err
		}
	}
	if v.a.json {
		return cli.WriteJSON(cmd.OutOrStdout(), "user.set", map[string]any{"id": u.Key.ID(), "label": u.Label,
			"can_invite": u.CanInvite, "steward": u.Steward, "changed": !v.dryRun})
	}
	right := "not allowed to invite"
	if u.Steward {
		right = "a steward"
	} else if u.CanInvite {
		right = "allowed to invite"
	}
	if !u.Steward && cmd.Flags().Changed("steward") {
		right += ", and no steward"
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "user %s %s labelled %q, and %s\n", u.Key.ID(), verb, plain.Line(u.Label), right)
	return err
}

// pickUser returns the user whom typed names: by ID, by the listed label, or by a label that nobody shares.
func (v *orderVerb) pickUser(r *admission.Roster, typed string) (admission.User, error) {
	labels := r.Labels()
	listed := func(u admission.User) (admission.Key, string) { return u.Key, labels[u.Key] }
	if u, err := pick(v, "user", "user list", typed, r.Users, listed); err == nil {
		return u, nil
	}
	return pick(v, "user", "user list", typed, r.Users, func(u admission.User) (admission.Key, string) { return u.Key, u.Label })
}
