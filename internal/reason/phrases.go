package reason

import "strings"

// phrases identifies the texts that are stored or come from a node, in which no ID travels. Profiles and nodes of
// earlier releases have these wordings, so they must not change. The first match counts.
var phrases = []struct {
	text string
	id   ID
}{
	{"the cluster does not know this invitation", InvitationUnknown},
	{"the invitation was already used", InvitationUsed},
	{"the invitation was returned", InvitationUsed},
	{"the invitation was revoked", InvitationRevoked},
	{"the operator no longer accepts invitations from users", InvitationRevoked},
	{"the invitation expired on", InvitationExpired},
	{"it admits users by invitation only", InvitationNeeded},
	{"only the operator of this cluster may invite", MayNotInvite},
	{"unused invitations at a time", TooManyInvitations},
	{"too many recent invitations", TooManyInvitations},
	{"the operator has revoked your access: ", AccessRevokedFor},
	{"the operator has revoked your access", AccessRevoked},
	{"your access was revoked", AccessRevoked},
	{"check this machine's clock", ClockWrong},
	{"this machine's clock is", ClockWrong},
	{"this device was removed from its account", DeviceRemoved},
	{"devices were linked within an hour", TooOften},
	{"the message expired before the recipient confirmed it", MessageExpired},
	{"the message expired while this device was offline", MessageUnconfirmed},
	{"the recipient has a new device", RecipientRestored},
	{"was deleted by its owner", RecipientDeleted},
	{"it was queued on a device that was removed", QueuedOnRemoved},
	{"the cluster lost it", LostByCluster},
	{"the file is gone from the profile", FileGone},
	{"no such account in cluster", NoAccount},
	{"is blocked: unblock them first", Blocked},
	{"the account is contested", Contested},
	{"this account is not a member of the group", NotMember},
	{"this account is no longer a member", NotMember},
	{"the nodes return a group log that differs", GroupForked},
	{"the nodes return a different group log", GroupForked},
	{"the cluster does not know the group's current keys", GroupKeysUnknown},
	{"has lost a part of the group's log", GroupLogLost},
	{"and the group has no other admin", GroupKeysLost},
	{"the admins were asked to admit the account again", GroupKeysRequested},
	{"this cluster keeps one copy", OneCopy},
	{"this cluster keeps two copies", TwoCopies},
	{"this cluster is too small for anonymity", NoAnonymity},
	{"paths have two relays instead of three", TwoRelays},
	{"the directory has expired", DirectoryExpired},
	{"two nodes of the path", PathRelated},
	{"also stores mailboxes like the destination", PathStores},
	{"the guard also stores this account's mailbox", PathStores},
	{"is also a hop of the path", PathStores},
	{"the path has fewer than three relays", PathShort},
	{"one node sees both this device's address", PathExposed},
}

// In returns the reason that a stored or received text states, or nil. Its value "rest" is the text after the phrase.
func In(text string) *Reason {
	for _, p := range phrases {
		if _, rest, found := strings.Cut(text, p.text); found {
			return Of(p.id, "rest", rest)
		}
	}
	return nil
}
