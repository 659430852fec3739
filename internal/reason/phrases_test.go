package reason

import "testing"

// Earlier releases store, send and match these texts. Add rows, but never change one.
func TestPhrasesAreFrozen(t *testing.T) {
	frozen := []struct {
		got, want string
		id        ID
	}{
		{TextInvitationUnknown, "the cluster does not know this invitation", InvitationUnknown},
		{TextKeysBehind, "this device has missed a change of the account's keys, so contacts reject its mail", KeysBehind},
		{TextGroupStranded, "the group has yet to move to the new server", GroupStranded},
		{TextInvitationUsed, "the invitation was already used", InvitationUsed},
		{TextInvitationReturned, "the invitation was returned", InvitationUsed},
		{TextInvitationRevoked, "the invitation was revoked", InvitationRevoked},
		{TextUserInvitationsOff, "the operator no longer accepts invitations from users", InvitationRevoked},
		{TextInvitationExpired, "the invitation expired on", InvitationExpired},
		{TextInvitationNeeded, "it admits users by invitation only", InvitationNeeded},
		{TextMayNotInvite, "only the operator of this cluster may invite", MayNotInvite},
		{TextUnusedInvitations, "unused invitations at a time", TooManyInvitations},
		{TextRecentInvitations, "too many recent invitations", TooManyInvitations},
		{TextAccessRevokedFor, "the operator has revoked your access: ", AccessRevokedFor},
		{TextAccessRevoked, "the operator has revoked your access", AccessRevoked},
		{TextAccessWasRevoked, "your access was revoked", AccessRevoked},
		{TextCheckClock, "check this machine's clock", ClockWrong},
		{TextClockOffset, "this machine's clock is", ClockWrong},
		{TextDeviceRemoved, "this device was removed from its account", DeviceRemoved},
		{TextLinkedTooOften, "devices were linked within an hour", TooOften},
		{TextMessageExpired, "the message expired before the recipient confirmed it", MessageExpired},
		{TextMessageUnconfirmed, "the message expired while this device was offline", MessageUnconfirmed},
		{TextRecipientRestored, "the recipient has a new device", RecipientRestored},
		{TextRecipientDeleted, "was deleted by its owner", RecipientDeleted},
		{TextQueuedOnRemoved, "it was queued on a device that was removed", QueuedOnRemoved},
		{TextLostByCluster, "the cluster lost it", LostByCluster},
		{TextFileGone, "the file is gone from the profile", FileGone},
		{TextNoAccount, "no such account in cluster", NoAccount},
		{TextBlocked, "is blocked: unblock them first", Blocked},
		{TextContested, "the account is contested", Contested},
		{TextNotMember, "this account is not a member of the group", NotMember},
		{TextNoLongerMember, "this account is no longer a member", NotMember},
		{TextGroupTakenOver, "a member has taken over the group", GroupTakenOver},
		{TextRemovedIsBack, "the group was taken over, and now includes an account that you had removed", RemovedIsBack},
		{TextLogDiffers, "the nodes return a group log that differs", GroupForked},
		{TextLogDiffersFromPeer, "the nodes return a different group log", GroupForked},
		{TextGroupKeysUnknown, "the cluster does not know the group's current keys", GroupKeysUnknown},
		{TextGroupLogLost, "has lost a part of the group's log", GroupLogLost},
		{TextNoOtherAdmin, "and the group has no other admin", GroupKeysLost},
		{TextGroupKeysRequested, "the admins were asked to admit the account again", GroupKeysRequested},
		{TextOneCopy, "this cluster keeps one copy", OneCopy},
		{TextTwoCopies, "this cluster keeps two copies", TwoCopies},
		{TextNoAnonymity, "this cluster is too small for anonymity", NoAnonymity},
		{TextTwoRelays, "paths have two relays instead of three", TwoRelays},
		{TextDirectoryExpired, "the directory has expired", DirectoryExpired},
		{TextPathRelated, "two nodes of the path", PathRelated},
		{TextStoresLikeDestination, "also stores mailboxes like the destination", PathStores},
		{TextGuardStoresOwn, "the guard also stores this account's mailbox", PathStores},
		{TextStorageOnPath, "is also a hop of the path", PathStores},
		{TextPathShort, "the path has fewer than three relays", PathShort},
		{TextPathExposed, "one node sees both this device's address", PathExposed},
		{TextNoSteward, "this account is no steward of the cluster", NoSteward},
		{TextIsSteward, "only the admin can change a steward", IsSteward},
		{TextUserChanged, "the user's entry has changed meanwhile", UserChanged},
		{TextRevokedByAdmin, "the admin has revoked the user, and only a new invitation from the admin undoes that", RevokedByAdmin},
		{TextTooManyOrders, "a steward gives at most ten orders a day", TooManyOrders},
	}
	if len(frozen) != len(phrases) {
		t.Errorf("got %d phrases, of which %d are frozen", len(phrases), len(frozen))
	}
	for _, p := range frozen {
		if p.got != p.want {
			t.Errorf("got %q, want %q", p.got, p.want)
		}
		if got := In("op: " + p.want + "tail"); got == nil || got.ID != p.id {
			t.Errorf("%q: got %v, want %s", p.want, got, p.id)
		}
	}
	if want := "no other node can take"; TextNoTaker != want {
		t.Errorf("got %q, want %q", TextNoTaker, want)
	}
}
