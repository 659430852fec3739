package main

import (
	"context"
	"fmt"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
)

// orderWords has the command with which a steward gives each order.
var orderWords = map[admission.Verb]string{admission.Remove: "revoke", admission.Readmit: "readmit",
	admission.Allow: "can-invite", admission.Forbid: "can-invite --off"}

func (a *app) userOrders() *cobra.Command {
	type row struct {
		ID       string      `json:"id"`
		At       unixms.Time `json:"at"`
		Steward  string      `json:"steward"`
		Order    string      `json:"order"`
		User     string      `json:"user"`
		Reversed bool        `json:"reversed"`
	}
	var t target
	c := &cobra.Command{
		Use: "orders", Short: "List what stewards have done to users", Args: cobra.NoArgs,
		Long:    `The cluster keeps the last 1,024 orders. "swarmd user reverse" undoes them.`,
		Example: "  swarmd user orders",
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := a.roster(cmd.Context(), t)
			if err != nil {
				return err
			}
			if a.json {
				rows := []row{}
				for _, o := range r.Orders {
					rows = append(rows, row{o.Key.ID(), o.At, o.Steward.ID(), orderWords[o.Verb], o.User.ID(), o.Reversed})
				}
				return cli.WriteJSON(cmd.OutOrStdout(), "user.orders", map[string]any{"orders": rows})
			}
			labels := r.Labels()
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			fmt.Fprintln(w, "ID\tGIVEN\tSTEWARD\tORDER\tUSER")
			for _, o := range r.Orders {
				order := orderWords[o.Verb]
				if o.Reversed {
					order += " (reversed)"
				}
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", o.Key.ID(), date(o.At), plain.Line(labels[o.Steward]), order,
					plain.Line(labels[o.User]))
			}
			return w.Flush()
		},
	}
	t.socketFlags(c)
	return c
}

func (a *app) userReverse() *cobra.Command {
	v := &orderVerb{a: a}
	c := &cobra.Command{
		Use: "reverse ORDER...", Short: "Undo orders of stewards", Args: cobra.MinimumNArgs(1),
		Long: `ORDER is an ID from "swarmd user orders". Several are reversed newest first. Invitations that
ended with a revocation stay ended. If a steward's device was stolen, first run "swarmd user
set ID --steward=false --can-invite=false".`,
		Example: "  swarmd user reverse 9c41e07b55d2 02fe6a1c8b30",
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := a.roster(cmd.Context(), v.t)
			if err != nil {
				return err
			}
			var chosen []admission.Order
			for _, typed := range args {
				o, err := pick(v, "order", "user orders", typed, r.Orders,
					func(o admission.Order) (admission.Key, string) { return o.Key, "" })
				if err != nil {
					return err
				}
				chosen = append(chosen, o)
			}
			reversed := []string{}
			for _, o := range slices.Backward(r.Orders) {
				if !slices.Contains(chosen, o) {
					continue
				}
				if err := v.reverse(cmd, o); err != nil {
					return err
				}
				if r.Superseded(o) {
					fmt.Fprintf(cmd.ErrOrStderr(), "user %s stays unchanged: an admin has revoked, invited or appointed that user since\n", o.User.ID())
				}
				reversed = append(reversed, o.Key.ID())
			}
			if !a.json {
				return nil
			}
			return cli.WriteJSON(cmd.OutOrStdout(), "user.reverse", map[string]any{"ids": reversed, "reversed": !v.dryRun})
		},
	}
	v.flags(c)
	return c
}

func (v *orderVerb) reverse(cmd *cobra.Command, o admission.Order) error {
	verb := "would reverse"
	if !v.dryRun {
		verb = "reversed"
		if err := v.sign(cmd.Context(), "reverse order "+o.Key.ID(), func(ctx context.Context, admin *node.Admin, key private.SigningKey) error {
			return admin.ChangeRoster(ctx, key, admission.Change{Verb: admission.Reverse, Subject: o.Key})
		}); err != nil {
			return err
		}
	}
	if v.a.json {
		return nil
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s order %s: %s user %s\n", verb, o.Key.ID(), orderWords[o.Verb], o.User.ID())
	return err
}

// nameFormerStewards says whose right ends because the cluster stops being open.
func (v *orderVerb) nameFormerStewards(cmd *cobra.Command) error {
	r, err := v.a.roster(cmd.Context(), v.t)
	if err != nil {
		return err
	}
	labels := r.Labels()
	for _, u := range r.Users {
		if u.Steward {
			fmt.Fprintf(cmd.ErrOrStderr(), "closing the cluster ends the right of steward %q; once that user has connected again, run: %s\n",
				plain.Line(labels[u.Key]), v.commandLine("user set "+u.Key.ID()+" --steward"))
		}
	}
	return nil
}
