package reason

import "testing"

// Profiles hold these texts. Add rows, but never change one.
func TestPhrasesAreFrozen(t *testing.T) {
	frozen := []struct {
		got, want string
		id        ID
	}{
		{TextKeysBehind, "this device has missed a change of the account's keys, so contacts reject its mail", KeysBehind},
		{TextGroupStranded, "the group has yet to move to the new server", GroupStranded},
		{TextInvitationReturned, "the invitation was returned", InvitationUsed},
		{TextInvitationRevoked, "the invitation was revoked", InvitationRevoked},
		{TextInvitationLost, "the invitation has ended with the old server", InvitationLost},
		{TextInvitationNeeded, "it admits users by invitation only", InvitationNeeded},
		{TextAccessRevokedFor, "the operator has revoked your access: ", AccessRevokedFor},
		{TextAccessRevoked, "the operator has revoked your access", AccessRevoked},
		{TextClockOffset, "this machine's clock is", ClockWrong},
		{TextDeviceRemoved, "this device was removed from its account", DeviceRemoved},
		{TextMessageExpired, "the message expired before the recipient confirmed it", MessageExpired},
		{TextMessageUnconfirmed, "the message expired while this device was offline", MessageUnconfirmed},
		{TextRecipientRestored, "the recipient has a new device", RecipientRestored},
		{TextRecipientDeleted, "was deleted by its owner", RecipientDeleted},
		{TextRecipientKeyless, "its devices have been offline for longer than the cluster keeps mail, or have yet to move to it", RecipientAway},
		{TextRecipientAbsent, "the cluster has lost the recipient's mailbox", RecipientAway},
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
		{TextAudienceGrown, "the message may not have reached everybody", AudienceGrown},
		{TextRemovalUndone, "a restore of the cluster has undone the removal of", RemovalUndone},
		{TextLogDiffers, "the nodes return a group log that differs", GroupForked},
		{TextLogDiffersFromPeer, "the nodes return a different group log", GroupForked},
		{TextGroupKeysUnknown, "the cluster does not know the group's current keys", GroupKeysUnknown},
		{TextGroupLogLost, "has lost a part of the group's log", GroupLogLost},
		{TextNoOtherAdmin, "and the group has no other admin", GroupKeysLost},
		{TextGroupKeysRequested, "the admins were asked to admit the account again", GroupKeysRequested},
	}
	if len(frozen) != len(phrases) {
		t.Errorf("got %d phrases, of which %d are frozen", len(phrases), len(frozen))
	}
	for _, p := range frozen {
		if p.got != p.want {
			t.Errorf("got %q, want %q", p.got, p.want)
		}
		if got := InStored("op: " + p.want + "tail"); got == nil || got.ID != p.id {
			t.Errorf("%q: got %v, want %s", p.want, got, p.id)
		}
	}
}
