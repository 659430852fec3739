package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
)

// invite makes a join token and prints what to type with it.
func (v *orderVerb) invite(cmd *cobra.Command, nodes int, life time.Duration, bySecret bool,
	labels cluster.Labels) error {
	if nodes < 1 || nodes > 1000 || life <= 0 || life > cluster.MaxTicketLife {
		return cli.Usage("%d nodes within %s: want 1 to 1000, within at most %s", nodes, life,
			cluster.MaxTicketLife)
	}
	key, err := v.key(cmd.Context())
	if err != nil {
		return err
	}
	admin, err := v.a.admin(v.t)
	if err != nil {
		return err
	}
	until := time.Now().Add(life)
	ctx, cancel := context.WithTimeout(cmd.Context(), askTimeout)
	defer cancel()
	token, err := admin.Invite(ctx, key, nodes, until, bySecret, labels)
	if err != nil {
		return cli.Fail("create join token", err)
	}
	out, hints := cmd.OutOrStdout(), cmd.ErrOrStderr()
	text := ""
	if token != nil {
		text = token.Text()
	}
	switch {
	case v.a.json:
		return cli.WriteJSON(out, "join-token", map[string]any{"token": text, "nodes": nodes,
			"until": until.UnixMilli()})
	case bySecret:
		fmt.Fprintf(out, "until %s UTC %s may join with the cluster's files and secret, without a token\n",
			until.UTC().Format("15:04"), count(nodes, "node"))
		return nil
	}
	fmt.Fprintln(out, text)
	fmt.Fprintf(hints, "pass it to \"swarmd join\" on the new machine before %s UTC\n",
		until.UTC().Format("15:04"))
	fmt.Fprintln(hints, "anyone with the token can join until it is used: send it as you would a password")
	return nil
}

func (a *app) tokenCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "join-token", Short: "Manage the tokens with which new nodes join"}
	var nodes int
	var life time.Duration
	var bySecret bool
	var given labelFlags
	create := &orderVerb{a: a}
	c := &cobra.Command{
		Use: "create", Short: "Create a token with which a new machine joins", Args: cobra.NoArgs,
		Long: "With --operator, --zone or --weight, the token confirms those for the new node.",
		Example: "  swarmd join-token create --operator ben --zone berlin\n" +
			"  swarmd join-token create --admin-key ./home/admin.key --config ./home/node-1/swarmd.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			labels, err := create.tokenLabels(cmd, &given)
			if err != nil {
				return err
			}
			if create.dryRun {
				fmt.Fprintf(cmd.OutOrStdout(), "would let %s join within %s\n", count(nodes, "node"), life)
				return nil
			}
			return create.invite(cmd, nodes, life, bySecret, labels)
		},
	}
	create.flags(c)
	given.add(c, "")
	c.Flags().IntVar(&nodes, "nodes", 1, "number of nodes that may use it")
	c.Flags().DurationVar(&life, "for", cluster.MaxTicketLife, "lifetime of the token, at most an hour")
	c.Flags().BoolVar(&bySecret, "by-secret", false,
		"create no token; admit any node that has the cluster's files and secret")
	cmd.AddCommand(c, a.tokenList(), a.tokenRevoke())
	return cmd
}

func (a *app) tickets(ctx context.Context, t target) (*node.Admin, []node.JoinTokenStatus, error) {
	admin, err := a.admin(t)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	tickets, err := admin.Tickets(ctx)
	if err != nil {
		return nil, nil, cli.Fail("list join tokens", err, strings.TrimSpace("swarmd status "+t.String()))
	}
	return admin, tickets, nil
}

func (a *app) tokenList() *cobra.Command {
	var t target
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the valid tokens", Args: cobra.NoArgs,
		Example: "  swarmd join-token list --config ./home/node-1/swarmd.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, tickets, err := a.tickets(cmd.Context(), t)
			if err != nil {
				return err
			}
			if a.json {
				return cli.WriteJSON(cmd.OutOrStdout(), "join-token.list", map[string]any{"tokens": tickets})
			}
			for _, k := range tickets {
				confirms := ""
				if k.Labels != nil {
					confirms = "; " + k.Labels.String()
				}
				fmt.Fprintf(cmd.OutOrStdout(), "%s  %s until %s UTC%s\n", k.ID, count(k.Nodes, "node"),
					time.UnixMilli(k.Until).UTC().Format("15:04"), confirms)
			}
			return nil
		},
	}
	configFlag(c, &t.file)
	c.Flags().StringVar(&t.socket, "admin", "", "admin socket `PATH`, instead of the configuration's")
	return c
}

func (a *app) tokenRevoke() *cobra.Command {
	v := &orderVerb{a: a}
	c := &cobra.Command{
		Use: "revoke ID", Short: "Revoke a token by the ID that list shows", Args: cobra.ExactArgs(1),
		Example: "  swarmd join-token revoke 3f2a81c0 --config ./home/node-1/swarmd.yaml",
		RunE: func(cmd *cobra.Command, args []string) error {
			admin, tickets, err := a.tickets(cmd.Context(), v.t)
			if err != nil {
				return err
			}
			key, err := v.key(cmd.Context())
			if err != nil {
				return err
			}
			for _, k := range tickets {
				if k.ID != args[0] {
					continue
				}
				if v.dryRun {
					fmt.Fprintf(cmd.OutOrStdout(), "would revoke %s\n", k.ID)
					return nil
				}
				if err := admin.Revoke(cmd.Context(), key, k); err != nil {
					return cli.Fail("revoke join token", err)
				}
				fmt.Fprintln(cmd.OutOrStdout(), "revoked")
				return nil
			}
			return cli.Fail("find join token "+args[0], fault.NotFound, v.commandLine("join-token list"))
		},
	}
	v.flags(c)
	return c
}
