package main

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

func (a *app) groupMemberCommands() []*cobra.Command {
	var up sessionapi.GroupPromoteRequest
	promote := bind(a, a.groupVerb("promote G MEMBER [--moderator]", exactly("G", "MEMBER"), "promote team bob",
		"promote team bob --moderator   # can delete and pin messages"),
		(*service.Service).Promote, withArgs(&up, &up.Group, &up.Member), writeSummary)
	promote.Flags().BoolVar(&up.Moderator, "moderator", false, "make them a moderator instead of an admin")

	var down sessionapi.GroupDemoteRequest
	demote := bind(a, a.groupVerb("demote G MEMBER [--to member|moderator]", exactly("G", "MEMBER"),
		"demote team bob", "demote team bob --to moderator"),
		(*service.Service).Demote, withArgs(&down, &down.Group, &down.Member), writeSummary)
	demote.Flags().StringVar(&down.To, "to", "member", "the new `ROLE`: member or moderator")
	choices(demote, "to", "member", "moderator")

	var r sessionapi.GroupMemberRequest
	approve := bind(a, a.groupVerb("approve G MEMBER [--history DAYS]", exactly("G", "MEMBER"), "approve team bob",
		"approve team bob --history 7"),
		(*service.Service).ApproveMember, withArgs(&r, &r.Group, &r.Member), writeSummary)
	approve.Long = `approve admits a member who recently restored their account from the recovery phrase and
lost the group's keys. First make sure that it was really them, with "contact verify
MEMBER". They get what the group wrote from the day of their recovery on.`
	historyFlag(approve, &r.History)
	var kept sessionapi.GroupKeepRequest
	keep := bind(a, a.groupVerb("keep G MEMBER", exactly("G", "MEMBER"), "keep team bob"),
		(*service.Service).KeepMember, withArgs(&kept, &kept.Group, &kept.Member), writeSummary)
	keep.Long = `keep answers a member who says that MEMBER was removed before a restore of the cluster. MEMBER
stays, and everybody sends the messages that they held back. The other answer is "group remove".`
	anyway := bind(a, a.groupVerb("send-anyway G", exactly("G"), "send-anyway team"),
		(*service.Service).SendToGroupAnyway, groupArg, writeSummary)
	anyway.Long = `send-anyway sends the messages that wait on this device because a restore of the cluster has undone
somebody's removal. That person can read them, and all later ones. "group show" names them.`
	return []*cobra.Command{a.groupAddCommand(), a.groupRemoveCommand(), promote, demote, approve, keep, anyway}
}

func (a *app) groupAddCommand() *cobra.Command {
	var r sessionapi.GroupAddRequest
	c := bind(a, a.groupVerb("add G MEMBER... [--history DAYS]", atLeast("G", "MEMBER"), "add team dave",
		"add team dave erin --history 7", "add team dave --wait joined --timeout 5m"),
		(*service.Service).AddMembers, func(args []string) sessionapi.GroupAddRequest {
			r.Group, r.Members = args[0], args[1:]
			return r
		}, writeSummary)
	c.Long = `add invites people, including anyone who was banned or who lost or declined an invitation.
Someone who has you as a contact joins as soon as one of their devices is online, even if
none of yours is. Others must accept the invitation, which is valid once and as long as the
cluster keeps mail. --history lets them read recent messages, as far back as this device
has keys: about 16 days.`
	historyFlag(c, &r.History)
	c.Flags().StringVar(&r.Wait, "wait", "invited", "wait until they are `STATE`: invited or joined")
	choices(c, "wait", "invited", "joined")
	return c
}

func historyFlag(c *cobra.Command, days *int) {
	c.Flags().IntVar(days, "history", 0, "let them read the last `DAYS`, about 16 at most")
}

func (a *app) groupRemoveCommand() *cobra.Command {
	var r sessionapi.GroupRemoveRequest
	c := bind(a, a.groupVerb("remove G MEMBER... [--ban]", atLeast("G", "MEMBER"), "remove team dave",
		"remove team dave --ban   # links no longer admit them"),
		(*service.Service).RemoveMembers, func(args []string) sessionapi.GroupRemoveRequest {
			r.Group, r.Members = args[0], args[1:]
			return r
		}, writeSummary)
	c.Long = `remove removes members and gives the others new keys. In a public group with an open link,
removed members cannot write or rejoin by that link, but they can still read. To stop
that, also run "group link revoke G --all".

The open links that they made are revoked too, unless you pass --keep-links.`
	c.Aliases = []string{"rm"}
	c.Flags().BoolVar(&r.Ban, "ban", false, "they cannot rejoin until an admin adds them")
	c.Flags().BoolVar(&r.RevokeLinks, "revoke-links", false, "revoke the open links that they made (the default)")
	c.Flags().BoolVar(&r.KeepLinks, "keep-links", false, "leave the links that they made open")
	return c
}
