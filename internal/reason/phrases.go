package reason

import "strings"

// Parts of texts that are stored or come from a node, in which no ID travels. Their producers build them from these
// constants. Profiles, siblings and nodes of earlier releases have these wordings, so they must not change.
const (
	TextInvitationUnknown     = "the cluster does not know this invitation"
	TextInvitationUsed        = "the invitation was already used"
	TextInvitationReturned    = "the invitation was returned"
	TextInvitationRevoked     = "the invitation was revoked"
	TextUserInvitationsOff    = "the operator no longer accepts invitations from users"
	TextInvitationExpired     = "the invitation expired on"
	TextInvitationNeeded      = "it admits users by invitation only"
	TextMayNotInvite          = "only the operator of this cluster may invite"
	TextUnusedInvitations     = "unused invitations at a time"
	TextRecentInvitations     = "too many recent invitations"
	TextNoSteward             = "this account is no steward of the cluster"
	TextIsSteward             = "only the admin can change a steward"
	TextUserChanged           = "the user's entry has changed meanwhile"
	TextRevokedByAdmin        = "the admin has revoked the user, and only a new invitation from the admin undoes that"
	TextTooManyOrders         = "a steward gives at most ten orders a day"
	TextAccessRevokedFor      = "the operator has revoked your access: "
	TextAccessRevoked         = "the operator has revoked your access"
	TextAccessWasRevoked      = "your access was revoked"
	TextCheckClock            = "check this machine's clock"
	TextClockOffset           = "this machine's clock is"
	TextDeviceRemoved         = "this device was removed from its account"
	TextLinkedTooOften        = "devices were linked within an hour"
	TextMessageExpired        = "the message expired before the recipient confirmed it"
	TextMessageUnconfirmed    = "the message expired while this device was offline"
	TextRecipientRestored     = "the recipient has a new device"
	TextRecipientDeleted      = "was deleted by its owner"
	TextQueuedOnRemoved       = "it was queued on a device that was removed"
	TextLostByCluster         = "the cluster lost it"
	TextFileGone              = "the file is gone from the profile"
	TextNoAccount             = "no such account in cluster"
	TextBlocked               = "is blocked: unblock them first"
	TextContested             = "the account is contested"
	TextNotMember             = "this account is not a member of the group"
	TextNoLongerMember        = "this account is no longer a member"
	TextGroupTakenOver        = "a member has taken over the group"
	TextKeysBehind            = "this device has missed a change of the account's keys, so contacts reject its mail"
	TextGroupStranded         = "the group has yet to move to the new server"
	TextRemovedIsBack         = "the group was taken over, and now includes an account that you had removed"
	TextLogDiffers            = "the nodes return a group log that differs"
	TextLogDiffersFromPeer    = "the nodes return a different group log"
	TextGroupKeysUnknown      = "the cluster does not know the group's current keys"
	TextGroupLogLost          = "has lost a part of the group's log"
	TextNoOtherAdmin          = "and the group has no other admin"
	TextGroupKeysRequested    = "the admins were asked to admit the account again"
	TextOneCopy               = "this cluster keeps one copy"
	TextTwoCopies             = "this cluster keeps two copies"
	TextNoAnonymity           = "this cluster is too small for anonymity"
	TextTwoRelays             = "paths have two relays instead of three"
	TextDirectoryExpired      = "the directory has expired"
	TextPathRelated           = "two nodes of the path"
	TextStoresLikeDestination = "also stores mailboxes like the destination"
	TextGuardStoresOwn        = "the guard also stores this account's mailbox"
	TextStorageOnPath         = "is also a hop of the path"
	TextPathShort             = "the path has fewer than three relays"
	TextPathExposed           = "one node sees both this device's address"
)

// TextNoTaker is part of a problem in a node's status, by which swarmd recognizes replicas that cannot move. It must
// not change either.
const TextNoTaker = "no other node can take"

// phrases gives the ID of each text. The first match counts.
var phrases = []struct {
	text string
	id   ID
}{
	{TextInvitationUnknown, InvitationUnknown},
	{TextInvitationUsed, InvitationUsed},
	{TextInvitationReturned, InvitationUsed},
	{TextInvitationRevoked, InvitationRevoked},
	{TextUserInvitationsOff, InvitationRevoked},
	{TextInvitationExpired, InvitationExpired},
	{TextInvitationNeeded, InvitationNeeded},
	{TextMayNotInvite, MayNotInvite},
	{TextUnusedInvitations, TooManyInvitations},
	{TextRecentInvitations, TooManyInvitations},
	{TextNoSteward, NoSteward},
	{TextIsSteward, IsSteward},
	{TextUserChanged, UserChanged},
	{TextRevokedByAdmin, RevokedByAdmin},
	{TextTooManyOrders, TooManyOrders},
	{TextAccessRevokedFor, AccessRevokedFor},
	{TextAccessRevoked, AccessRevoked},
	{TextAccessWasRevoked, AccessRevoked},
	{TextCheckClock, ClockWrong},
	{TextClockOffset, ClockWrong},
	{TextDeviceRemoved, DeviceRemoved},
	{TextLinkedTooOften, TooOften},
	{TextMessageExpired, MessageExpired},
	{TextMessageUnconfirmed, MessageUnconfirmed},
	{TextRecipientRestored, RecipientRestored},
	{TextRecipientDeleted, RecipientDeleted},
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
	{TextLogDiffers, GroupForked},
	{TextLogDiffersFromPeer, GroupForked},
	{TextGroupKeysUnknown, GroupKeysUnknown},
	{TextGroupLogLost, GroupLogLost},
	{TextNoOtherAdmin, GroupKeysLost},
	{TextGroupKeysRequested, GroupKeysRequested},
	{TextOneCopy, OneCopy},
	{TextTwoCopies, TwoCopies},
	{TextNoAnonymity, NoAnonymity},
	{TextTwoRelays, TwoRelays},
	{TextDirectoryExpired, DirectoryExpired},
	{TextPathRelated, PathRelated},
	{TextStoresLikeDestination, PathStores},
	{TextGuardStoresOwn, PathStores},
	{TextStorageOnPath, PathStores},
	{TextPathShort, PathShort},
	{TextPathExposed, PathExposed},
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
