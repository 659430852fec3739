package reason

import (
	"slices"
	"strings"
)

// numbered has the reasons that a node may send, by their number in the wire formats. Append only.
var numbered = []ID{
	1: MailboxFull, 2: ClusterFull, 3: FileSpaceFull, 4: GroupLogLost, 5: ClockWrong, 6: TooOften, 7: DeviceRemoved,
	8: AccessRevoked, 9: AccessRevokedFor, 10: InvitationNeeded, 11: InvitationUnknown, 12: InvitationUsed,
	13: InvitationRevoked, 14: InvitationExpired, 15: MayNotInvite, 16: UnusedInvitations, 17: TooManyInvitations,
	18: NoSteward, 19: IsSteward, 20: UserChanged, 21: RevokedByAdmin, 22: TooManyOrders,
}

// The beginnings of the refusals on which a program acts. Release 0.7 sends no number, and tells these refusals apart by
// their wording, so they must not change while it is supported.
const (
	PrefixMailboxFull       = "the mailbox holds"
	PrefixClusterFull       = "the disks of the cluster are full"
	PrefixFileSpaceFull     = "the cluster has no space for more files"
	PrefixCommitsLost       = "commits were lost to a damaged disk"
	PrefixMayNotInvite      = "only the operator of this cluster may invite"
	PrefixUnusedInvitations = "you may have "
	PrefixNoSteward         = "this account is no steward of the cluster"
)

var unnumbered = []struct {
	prefix string
	id     ID
}{
	{PrefixMailboxFull, MailboxFull},
	{PrefixClusterFull, ClusterFull},
	{PrefixFileSpaceFull, FileSpaceFull},
	{PrefixCommitsLost, GroupLogLost},
	{PrefixMayNotInvite, MayNotInvite},
	{PrefixUnusedInvitations, UnusedInvitations},
	{PrefixNoSteward, NoSteward},
	{TextDeviceRemoved, DeviceRemoved},
}

// Number returns the number by which r is sent. It is 0 for nil, and for a reason that is not sent.
func (r *Reason) Number() uint32 {
	if r == nil {
		return 0
	}
	return uint32(max(slices.Index(numbered, r.ID), 0))
}

// Quote returns the operator's words in AccessRevokedFor, which are the only value that is sent. Otherwise it returns "".
func (r *Reason) Quote() string {
	if r == nil || r.ID != AccessRevokedFor || len(r.Values) < 2 {
		return ""
	}
	quote, _ := r.Values[1].(string)
	return quote
}

// Received returns the reason of a node's error, or nil. It takes the results of Number and Quote, and the error's detail.
// An unknown number, as from a later release, counts as no reason.
func Received(number uint64, quote, detail string) *Reason {
	var id ID
	if number == 0 {
		id = unnumberedID(detail)
	} else if number < uint64(len(numbered)) {
		id = numbered[number]
	}
	switch id {
	case "":
		return nil
	case AccessRevokedFor:
		return Of(id, "rest", quote)
	}
	return Of(id, "detail", detail)
}

// unnumberedID identifies an error from a node of release 0.7, or returns "".
func unnumberedID(detail string) ID {
	for _, u := range unnumbered {
		if strings.HasPrefix(detail, u.prefix) {
			return u.id
		}
	}
	return ""
}
