package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

func (a *app) groupCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "group",
		Short: "Create, join and manage groups",
		Long: `A group has members, who write; moderators, who can also delete and pin messages; and
admins, who can also change the group. After each removal the remaining members get new
keys. Nodes see neither members nor names. Anyone with a link to a public group joins at
once (see "group create --help").

Keep two admins who are online regularly. A sole admin returns with the recovery phrase
alone; with a second admin, she depends on that one to let her back in. "group show" says
when the other admins have been inactive for 30 days.

G is a group's name, a unique prefix of it, or its ID (03...). The name can begin with #,
which needs quotes in a shell. To write to a group, use "send G TEXT"; @name in the text
mentions a member.`,
		GroupID: "talk",
		Example: `  sessionctl group create team bob carol --describe "Who fixes what"
  sessionctl group create club --public
  sessionctl send team "@bob lunch?"
  sessionctl group show team
  sessionctl group link team --uses 5`,
	}
	var r sessionapi.GroupListRequest
	list := bind(a, listCommand("group"), (*service.Service).ListGroups, withArgs(&r),
		func(w io.Writer, _ render.Style, l service.GroupList) { view.WriteGroups(w, l.Groups, l.Total) })
	list.Flags().BoolVar(&r.All, "all", false, "include groups that you are no longer in")
	decline := a.groupVerb("decline G", exactly("G"), "decline team")
	decline.ValidArgsFunction = a.completeInvitations
	clearMailbox := bind(a, a.groupVerb("clear-mailbox G", exactly("G"), "clear-mailbox team", "clear-mailbox team --yes"),
		(*service.Service).ClearGroupMailbox, groupArg, writeSummary)
	clearMailbox.Long = `clear-mailbox makes room when the last week's messages fill a group's mailbox. It deletes
all of them from the nodes. Devices keep the messages that they have, and those that had not
fetched some are told. Remove whoever filled the mailbox first, with "group remove".`
	takeOver := bind(a, a.groupVerb("take-over G", exactly("G"), "take-over team"), (*service.Service).TakeOverGroup,
		groupArg, writeSummary)
	takeOver.Long = `take-over makes you the only admin of a group whose admins have not been active for the
cluster's keep-days, and at least 60 days. All members are told. It takes effect after seven
days, unless an admin returns, when this device is next online within a week. The group keeps
its members and messages, but not its roles and links. Public groups cannot be taken over.

For a group of a lost cluster that is waiting for an admin to move, it continues the group at
once. A member who is no admin can do that 14 days after the new cluster began. Each of the
others then answers with "group join" or "group decline".`
	c.AddCommand(list, clearMailbox, takeOver, a.groupCreateCommand(), a.groupJoinCommand(), a.groupLinkCommand(),
		bind(a, a.groupVerb("show G", exactly("G"), "show team"), (*service.Service).ShowGroup, groupArg,
			func(w io.Writer, st render.Style, g view.Group) {
				a.drawSmall(w, g.Picture, avatarSize)
				g.Write(w, st, a.now())
			}),
		bind(a, a.groupVerb("dismiss G", exactly("G"), "dismiss team"), (*service.Service).DismissGroupAdvice, groupArg,
			writeSummary),
		bind(a, decline, (*service.Service).DeclineInvitation, groupArg, writeSummary),
		bind(a, a.groupVerb("leave G", exactly("G"), "leave team"), (*service.Service).LeaveGroup, groupArg,
			writeSummary),
		bind(a, a.groupVerb("disband G", exactly("G"), "disband team", "disband team --yes"),
			(*service.Service).DisbandGroup, groupArg, writeSummary))
	c.AddCommand(slices.Concat(a.groupMemberCommands(), a.groupInfoCommands(), a.groupPinCommands())...)
	return c
}

// groupVerb returns a subcommand of "group" whose first argument is a group.
func (a *app) groupVerb(use string, args cobra.PositionalArgs, examples ...string) *cobra.Command {
	return &cobra.Command{Use: use, Args: args, ValidArgsFunction: a.completeGroups,
		Example: "  sessionctl group " + strings.Join(examples, "\n  sessionctl group ")}
}

func (a *app) groupCreateCommand() *cobra.Command {
	var r sessionapi.GroupCreateRequest
	c := &cobra.Command{
		Use: "create NAME [MEMBER...] [--public | --own-keys]",
		Long: `create makes a group with you as its admin, and invites the members. Someone who has you
as a contact joins as soon as one of their devices is online, even if none of yours is.
Others must accept the invitation. Invitees can read messages from the time of the
invitation. "group show" lists the state of each invitation.

The form of a group cannot be changed later:
  (default)   Invitees join at once; an admin's device admits people with a link. Members share a write key,
              so nodes cannot tell their messages apart.
  --public    Anyone with a link joins at once, and can read the messages since the link was created. Each
              member writes with a random key, so nodes can tell members apart, but not who they are.
  --own-keys  For large groups. Each member writes with a random key, which nodes reject as soon as the member
              is removed. Nodes can tell members apart, but not who they are.`,
		Example: `  sessionctl group create team bob carol
  sessionctl group create club --public
  sessionctl group create "Friday lunch" --describe "Where we eat" --expire 7d`,
		Args: atLeast("NAME"),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, prefix string) ([]string,
			cobra.ShellCompDirective) {
			if len(args) == 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return a.completeGroups(cmd, args, prefix)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Name, r.Members = args[0], args[1:]
			g, err := a.svc.CreateGroup(cmd.Context(), r)
			switch err = show(a, cmd, g, err, writeSummary); {
			case err != nil:
			case r.Public:
				a.Next("%s group link %s --uses 50", a.Self(), render.Quote(r.Name))
			default:
				a.Next("%s send %s \"hello\"", a.Self(), render.Quote(r.Name))
			}
			return err
		},
	}
	f := c.Flags()
	f.StringVar(&r.Describe, "describe", "", "the group's description, as `TEXT`")
	f.StringVar(&r.Expire, "expire", "", "delete messages `D` after they are sent, such as 12h or 7d")
	f.BoolVar(&r.Public, "public", false, "anyone with a link joins without an admin")
	f.BoolVar(&r.AdminsOnly, "admins-only", false, "only admins and moderators can post")
	f.BoolVar(&r.OwnKeys, "own-keys", false, "each member writes with their own key; for large groups")
	return c
}

func (a *app) groupJoinCommand() *cobra.Command {
	var r sessionapi.GroupJoinRequest
	c := a.groupVerb("join LINK|G", exactly("LINK|G"), "join starling:group/...", "join team",
		"join team --wait joined --timeout 10m")
	c.Long = `join accepts an invitation or follows a link. With an invitation, or a link to a public
group, you join at once without an admin; if that fails, join says why and asks the
admins. With any other link it always asks them. The request is stored until an admin's
device is online, and your next command completes the join.`
	c.ValidArgsFunction = a.completeInvitations
	c.RunE = func(cmd *cobra.Command, args []string) error {
		a.alerts.Joining = true
		g, err := a.svc.JoinGroup(cmd.Context(), withArgs(&r, &r.Link)(args))
		return show(a, cmd, g, err, func(w io.Writer, st render.Style,
			g view.Group) {
			view.WriteJoin(w, st, g.Group)
		})
	}
	c.Flags().StringVar(&r.Wait, "wait", "asked", "wait until you have `STATE`: asked or joined")
	choices(c, "wait", "asked", "joined")
	return c
}

// maxDescription limits a description that is read from stdin, in bytes.
const maxDescription = 1 << 16

func (a *app) groupInfoCommands() []*cobra.Command {
	describe := a.groupVerb("describe G TEXT|-", exactly("G", "TEXT"), `describe team "Who fixes what"`,
		"describe team - < about.txt")
	describe.RunE = func(cmd *cobra.Command, args []string) error {
		r := sessionapi.GroupDescribeRequest{Group: args[0], Text: args[1]}
		if r.Text == "-" {
			text, err := a.readText(maxDescription)
			if err != nil {
				return err
			}
			r.Text = strings.TrimSpace(text)
		}
		g, err := a.svc.DescribeGroup(cmd.Context(), r)
		return show(a, cmd, g, err, writeSummary)
	}
	var pic sessionapi.GroupPictureRequest
	picture := bind(a, a.groupVerb("picture G FILE|--none", lastUnless(&pic.None, "G", "FILE"),
		"picture team team.png", "picture team --none"),
		(*service.Service).SetGroupPicture, withArgs(&pic, &pic.Group, &pic.File), writeSummary)
	picture.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string,
		cobra.ShellCompDirective) {
		if len(args) == 0 {
			return a.completeGroups(cmd, args, prefix)
		}
		return nil, cobra.ShellCompDirectiveDefault
	}
	picture.Flags().BoolVar(&pic.None, "none", false, "remove the picture")
	var rename sessionapi.GroupRenameRequest
	var expire sessionapi.GroupExpireRequest
	var who sessionapi.GroupPostingRequest
	posting := bind(a, a.groupVerb("posting G admins|all", exactly("G", "WHO"), "posting news admins", "posting news all"),
		(*service.Service).SetGroupPosting, withArgs(&who, &who.Group, &who.Who), writeSummary)
	posting.Long = `posting sets who can post in a group. With "admins", only admins and moderators can; the
others react and vote. Clients enforce it: what another member still writes is marked as
folded, is not unread, and is left out by "receive" and by bots.`
	return []*cobra.Command{
		describe, picture, posting,
		bind(a, a.groupVerb("rename G NAME", exactly("G", "NAME"), `rename team "The team"`),
			(*service.Service).RenameGroup, withArgs(&rename, &rename.Group, &rename.Name), writeSummary),
		bind(a, a.groupVerb("expire G D|off", exactly("G", "D"), "expire team 7d", "expire team off"),
			(*service.Service).SetGroupTimer, withArgs(&expire, &expire.Group, &expire.Timer), writeSummary),
		bind(a, a.groupVerb("rekey G", exactly("G"), "rekey team"), (*service.Service).RekeyGroup, groupArg,
			writeSummary),
	}
}

func (a *app) groupPinCommands() []*cobra.Command {
	return []*cobra.Command{
		bind(a, &cobra.Command{Use: "pin MESSAGE", Example: "  sessionctl group pin last:team",
			Args: exactly("MESSAGE")}, (*service.Service).PinMessage, messageArg, a.writeMessage),
		bind(a, &cobra.Command{Use: "unpin MESSAGE", Example: "  sessionctl group unpin 3f9a2c1b",
			Args: exactly("MESSAGE")}, (*service.Service).UnpinMessage, messageArg, a.writeMessage),
		bind(a, a.groupVerb("pinned G", exactly("G"), "pinned team"), (*service.Service).PinnedMessages, groupArg,
			func(w io.Writer, st render.Style, pinned []client.Message) {
				if len(pinned) == 0 {
					fmt.Fprintln(w, "nothing is pinned")
				}
				a.oneConversation = true
				a.writeMessages(w, st, pinned)
			}),
	}
}
