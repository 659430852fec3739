package reason

import "strings"

// Parts of texts that are stored without an ID: why a message, a join or a backup failed, and a group's warning. A node's
// refusal is among them if it can become such a cause. Their producers build them from these constants. Profiles and
// rosters hold these wordings, so they must not change.
const (
	TextInvitationReturned = "the invitation was returned"
	TextInvitationRevoked  = "the invitation was revoked"
	TextInvitationLost     = "the invitation has ended with the old server"
	TextInvitationNeeded   = "it admits users by invitation only"
	TextAccessRevokedFor   = "the operator has revoked your access: "
	TextAccessRevoked      = "the operator has revoked your access"
	TextClockOffset        = "this machine's clock is"
	TextDeviceRemoved      = "this device was removed from its account"
	TextMessageExpired     = "the message expired before the recipient confirmed it"
	TextMessageUnconfirmed = "the message expired while this device was offline"
	TextRecipientRestored  = "the recipient has a new device"
	TextRecipientDeleted   = "was deleted by its owner"
	TextRecipientKeyless   = "its devices have been offline for longer than the cluster keeps mail, or have yet to move to it"
	TextRecipientAbsent    = "the cluster has lost the recipient's mailbox"
	TextQueuedOnRemoved    = "it was queued on a device that was removed"
	TextLostByCluster      = "the cluster lost it"
	TextFileGone           = "the file is gone from the profile"
	TextNoAccount          = "no such account in cluster"
	TextBlocked            = "is blocked: unblock them first"
	TextContested          = "the account is contested"
	TextNotMember          = "this account is not a member of the group"
	TextNoLongerMember     = "this account is no longer a member"
	TextGroupTakenOver     = "a member has taken over the group"
	TextKeysBehind         = "this device has missed a change of the account's keys, so contacts reject its mail"
	TextGroupStranded      = "the group has yet to move to the new server"
	TextRemovedIsBack      = "the group was taken over, and now includes an account that you had removed"
	TextAudienceGrown      = "the message may not have reached everybody"
	TextRemovalUndone      = "a restore of the cluster has undone the removal of"
	TextLogDiffers         = "the nodes return a group log that differs"
	TextLogDiffersFromPeer = "the nodes return a different group log"
	TextGroupKeysUnknown   = "the cluster does not know the group's current keys"
	TextGroupLogLost       = "has lost a part of the group's log"
	TextNoOtherAdmin       = "and the group has no other admin"
	TextGroupKeysRequested = "the admins were asked to admit the account again"
)

// phrases gives the ID of each text. The first match counts.
var phrases = []struct {
	text string
	id   ID
}{
	{TextInvitationReturned, InvitationUsed},
	{TextInvitationRevoked, InvitationRevoked},
	{TextInvitationLost, InvitationLost},
	{TextInvitationNeeded, InvitationNeeded},
	{TextAccessRevokedFor, AccessRevokedFor},
	{TextAccessRevoked, AccessRevoked},
	{TextClockOffset, ClockWrong},
	{TextDeviceRemoved, DeviceRemoved},
	{TextMessageExpired, MessageExpired},
	{TextMessageUnconfirmed, MessageUnconfirmed},
	{TextRecipientRestored, RecipientRestored},
	{TextRecipientDeleted, RecipientDeleted},
	{TextRecipientKeyless, RecipientAway},
	{TextRecipientAbsent, RecipientAway},
	{TextQueuedOnRemoved, QueuedOnRemoved},
	{TextLostByCluster, LostByCluster},
	{TextFileGone, FileGone},
	{TextNoAccount, NoAccount},
	{TextBlocked, Blocked},
	{TextContested, Contested},
	{TextNotMember, NotMember},
	{TextNoLongerMember, NotMember},
	{TextGroupTakenOver, GroupTakenOver},
	{TextKeysBehind, KeysBehind},
	{TextGroupStranded, GroupStranded},
	{TextRemovedIsBack, RemovedIsBack},
	{TextAudienceGrown, AudienceGrown},
	{TextRemovalUndone, RemovalUndone},
	{TextLogDiffers, GroupForked},
	{TextLogDiffersFromPeer, GroupForked},
	{TextGroupKeysUnknown, GroupKeysUnknown},
	{TextGroupLogLost, GroupLogLost},
	{TextNoOtherAdmin, GroupKeysLost},
	{TextGroupKeysRequested, GroupKeysRequested},
}

// InStored returns the reason that a stored text states, or nil. Its value "rest" is the text after the phrase.
func InStored(text string) *Reason {
	for _, p := range phrases {
		if _, rest, found := strings.Cut(text, p.text); found {
			return Of(p.id, "rest", rest)
		}
	}
	return nil
}
