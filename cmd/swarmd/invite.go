package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
)

func (a *app) linkCommand() *cobra.Command {
	var t target
	var qr bool
	c := &cobra.Command{
		Use: "link", Short: "Print the cluster link", Args: cobra.NoArgs,
		Long: `The link leads a client to the cluster. It is all that a new user of an open cluster needs.
In a cluster that requires invitations, it serves to restore an account or link a device.`,
		Example: "  swarmd link --qr",
		RunE: func(cmd *cobra.Command, _ []string) error {
			link, err := a.link(cmd.Context(), t)
			if err != nil {
				return err
			}
			web := directory.WebLink(link.AppURL(), link.String())
			if a.json {
				return cli.WriteJSON(cmd.OutOrStdout(), "link", map[string]any{"link": link.String(), "web_link": web})
			}
			if qr {
				cli.WriteQR(cmd.OutOrStdout(), cmp.Or(web, link.String()))
			}
			if web != "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "for a phone: %s\n", web)
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), link)
			return err
		},
	}
	t.socketFlags(c)
	c.Flags().BoolVar(&qr, "qr", false, "also draw it as a QR code")
	return c
}

// link asks the node, which knows the cluster's current nodes. If it is stopped, its files serve.
func (a *app) link(ctx context.Context, t target) (directory.Link, error) {
	admin, err := a.admin(t)
	if err != nil {
		return directory.Link{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	link, err := admin.Link(ctx)
	if err == nil || t.socket != "" {
		return link, err
	}
	loaded, err := a.load(t.file, nil)
	if err != nil {
		return directory.Link{}, err
	}
	file, err := node.ReadClusterFile(loaded.Config.ClusterFile)
	if err != nil {
		return directory.Link{}, err
	}
	return cluster.StoredClusterFile(file, loaded.Config.DataDir).Link(), nil
}

func (a *app) inviteCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "invite", Short: "Invite users"}
	cmd.AddCommand(a.inviteCreate(), a.inviteList(), a.inviteRevoke())
	return cmd
}

func (a *app) inviteCreate() *cobra.Command {
	v := &orderVerb{a: a}
	var label, span string
	var uses int
	var qr, canInvite, steward bool
	c := &cobra.Command{
		Use: "create", Short: "Print a link with which a friend creates an account", Args: cobra.NoArgs,
		Long: `The link is all that a friend needs: paste it into the graphical client, or run "sessionctl init
--invite LINK". It is shown once. On a terminal it is also drawn as a QR code. After "swarmd web
enable" it also comes as an https link, which a phone opens.`,
		Example: `  swarmd invite create --label bob
  swarmd invite create --label mum --can-invite
  swarmd invite create --label choir --uses 20 --for 30d`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			life, err := cli.ParseAge("--for", span)
			if err != nil {
				return err
			}
			label = strings.TrimSpace(label)
			if err := admission.CheckInvitation(label, uses, life, admission.MaxLife); err != nil {
				return cli.Usage("%v", err)
			}
			verb := admission.Invite
			switch {
			case steward && uses > 1:
				return cli.Usage("--steward is for one account: leave out --uses")
			case steward:
				verb = admission.InviteSteward
			case canInvite:
				verb = admission.InviteInviters
			}
			until := time.Now().Add(life)
			terms := fmt.Sprintf("%s until %s", count(uses, "account"), date(unixms.Of(until)))
			if v.dryRun {
				fmt.Fprintf(cmd.OutOrStdout(), "would admit %s\n", terms)
				return nil
			}
			var link *admission.Link
			err = v.sign(cmd.Context(), "create invitation",
				func(ctx context.Context, admin *node.Admin, key private.SigningKey) (err error) {
					link, err = admin.InviteUsers(ctx, key, label, uint16(uses), until, verb)
					return err
				})
			if err != nil {
				return err
			}
			id := admission.Key(link.Secret.Signing().Public()).ID()
			web := directory.WebLink(link.Cluster.AppURL(), link.Text())
			if a.json {
				return cli.WriteJSON(cmd.OutOrStdout(), "invite", map[string]any{"id": id, "web_link": web,
					"link": link.Text(), "label": label, "uses": uses, "until": until.UnixMilli(), "can_invite": canInvite || steward,
					"steward": steward})
			}
			if qr || cli.NewOutput(cmd.ErrOrStderr()).Screen() != nil {
				cli.WriteQR(cmd.ErrOrStderr(), cmp.Or(web, link.Text()))
			}
			fmt.Fprintln(cmd.OutOrStdout(), link.Text())
			fmt.Fprintf(cmd.ErrOrStderr(), "invitation %s admits %s; send it as you would a password\n"+
				"your friend starts Starling from its icon and pastes it; docs/use/invited.md has the steps\n", id, terms)
			if web != "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "the same invitation for a phone, which computers accept too:\n%s\n", web)
			}
			return nil
		},
	}
	v.flags(c)
	c.Flags().StringVar(&label, "label", "", "`TEXT` by which \"swarmd user list\" shows those who accept it")
	c.Flags().IntVar(&uses, "uses", 1, "number of accounts that it admits")
	c.Flags().StringVar(&span, "for", "7d", "its lifetime, a `DURATION` such as 12h or 30d")
	c.Flags().BoolVar(&canInvite, "can-invite", false, "let the accounts that it admits invite others")
	c.Flags().BoolVar(&steward, "steward", false, "make the account that it admits a steward, as \"swarmd user set\" does")
	c.Flags().BoolVar(&qr, "qr", false, "draw the QR code even if stderr is no terminal")
	return c
}

// sign calls do with the node and the admin key.
func (v *orderVerb) sign(ctx context.Context, what string,
	do func(context.Context, *node.Admin, private.SigningKey) error) error {
	admin, err := v.a.admin(v.t)
	if err != nil {
		return err
	}
	key, err := v.key(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if err := do(ctx, admin, key); err != nil {
		return cli.Fail(what, err, strings.TrimSpace("swarmd status "+v.t.String()))
	}
	return nil
}

// revoke submits revocations, unless this is a dry run, and reports them. The first is the one that was asked for.
func (v *orderVerb) revoke(cmd *cobra.Command, noun string, changes ...admission.Change) error {
	verb := "revoked"
	if v.dryRun {
		verb = "would revoke"
	}
	var ids []string
	for _, c := range changes {
		if !v.dryRun {
			if err := v.sign(cmd.Context(), "revoke "+noun+" "+c.Subject.ID(),
				func(ctx context.Context, admin *node.Admin, key private.SigningKey) error {
					return admin.ChangeRoster(ctx, key, c)
				}); err != nil {
				return err
			}
		}
		ids = append(ids, c.Subject.ID())
		if v.a.json {
			continue
		}
		if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%s %s %s\n", verb, noun, c.Subject.ID()); err != nil {
			return err
		}
	}
	if !v.a.json {
		return nil
	}
	return cli.WriteJSON(cmd.OutOrStdout(), noun+".revoke",
		map[string]any{"id": ids[0], "revoked": !v.dryRun, "also_revoked": ids[1:]})
}

func (a *app) roster(ctx context.Context, t target) (*admission.Roster, error) {
	admin, err := a.admin(t)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return admin.Roster(ctx)
}

func date(t unixms.Time) string { return t.Time().UTC().Format("2006-01-02 15:04 UTC") }

// inviter names the author of an invitation.
func inviter(k admission.Key) string {
	if k == (admission.Key{}) {
		return "operator"
	}
	return k.ID()
}

// inviterLabel is like inviter, for people to read. labels is the result of Roster.Labels.
func inviterLabel(k admission.Key, labels map[admission.Key]string) string {
	return cmp.Or(plain.Line(labels[k]), inviter(k))
}

// pick returns the one item that typed names, by its ID, at least four digits of it, or its label. list is the
// command that shows the items.
func pick[T any](v *orderVerb, noun, list, typed string, items []T, name func(T) (admission.Key, string)) (T,
	error) {
	typed = strings.TrimSpace(typed)
	var ids []string
	found := slices.DeleteFunc(slices.Clone(items), func(item T) bool {
		key, label := name(item)
		match := len(typed) >= 4 && strings.HasPrefix(key.ID(), strings.ToLower(typed)) ||
			typed != "" && strings.EqualFold(label, typed)
		if match {
			ids = append(ids, key.ID())
		}
		return !match
	})
	// A label that somebody chose must not hide an ID.
	if i := slices.Index(ids, strings.ToLower(typed)); i >= 0 || len(found) == 1 {
		return found[max(i, 0)], nil
	}
	err := fault.New(fault.NotFound, "", "none has this ID or label")
	if len(found) > 1 {
		err = fault.New(fault.Invalid, "", "several match: name one of %s", strings.Join(ids, ", "))
	}
	return *new(T), cli.Fail(fmt.Sprintf("find %s %q", noun, typed), err, v.commandLine(list))
}

func (a *app) inviteList() *cobra.Command {
	var t target
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the invitations", Args: cobra.NoArgs,
		Example: "  swarmd invite list",
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := a.roster(cmd.Context(), t)
			if err != nil {
				return err
			}
			rows, labels := []map[string]any{}, r.Labels()
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			table := "ID\tSTATE\tUSED\tEXPIRES\tBY\tLABEL\n"
			for _, i := range r.Invitations {
				state := i.State(unixms.Of(time.Now()))
				rows = append(rows, map[string]any{"id": i.Key.ID(), "label": i.Label, "state": state,
					"uses": i.Uses, "used": i.Used, "until": i.Until, "by": inviter(i.By), "can_invite": i.CanInvite,
					"steward": i.Steward})
				if i.Steward {
					state += ", for a steward"
				}
				table += fmt.Sprintf("%s\t%s\t%d of %d\t%s\t%s\t%s\n", i.Key.ID(), state, i.Used, i.Uses,
					date(i.Until), inviterLabel(i.By, labels), cmp.Or(plain.Line(i.Label), "-"))
			}
			if a.json {
				return cli.WriteJSON(cmd.OutOrStdout(), "invite.list", map[string]any{"invites": rows})
			}
			fmt.Fprint(w, table)
			return w.Flush()
		},
	}
	t.socketFlags(c)
	return c
}

func (a *app) inviteRevoke() *cobra.Command {
	v := &orderVerb{a: a}
	c := &cobra.Command{
		Use: "revoke ID", Short: "End an invitation; those who have accepted it stay",
		Args:    cobra.ExactArgs(1),
		Example: "  swarmd invite revoke 3f2a81c0d4e7",
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := a.roster(cmd.Context(), v.t)
			if err != nil {
				return err
			}
			i, err := pick(v, "invite", "invite list", args[0], r.Invitations,
				func(i admission.Invitation) (admission.Key, string) { return i.Key, i.Label })
			if err != nil {
				return err
			}
			return v.revoke(cmd, "invite", admission.Change{Verb: admission.Withdraw, Subject: i.Key})
		},
	}
	v.flags(c)
	return c
}
