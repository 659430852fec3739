package reason

import "testing"

// The numbers are part of the wire formats. Append to this list, but never reorder it.
func TestNumbersAreFrozen(t *testing.T) {
	frozen := []ID{MailboxFull, ClusterFull, FileSpaceFull, GroupLogLost, ClockWrong, TooOften, DeviceRemoved, AccessRevoked,
		AccessRevokedFor, InvitationNeeded, InvitationUnknown, InvitationUsed, InvitationRevoked, InvitationExpired,
		MayNotInvite, UnusedInvitations, TooManyInvitations, NoSteward, IsSteward, UserChanged, RevokedByAdmin, TooManyOrders}
	for i, id := range frozen {
		number := uint32(i + 1)
		if got := Of(id).Number(); got != number {
			t.Errorf("%s: got number %d, want %d", id, got, number)
		}
		if got := Received(uint64(number), "", "any wording"); got == nil || got.ID != id {
			t.Errorf("number %d: got %v, want %s", number, got, id)
		}
	}
	if got := Received(uint64(len(frozen)+1), "", PrefixMailboxFull); got != nil {
		t.Errorf("an unknown number: got %v, want no reason", got)
	}
	if got := Of(ProfileCopied).Number(); got != 0 {
		t.Errorf("a reason of the client: got number %d, want 0", got)
	}
}

func TestRefusalsOfRelease07AreIdentifiedIfProgramsActOnThem(t *testing.T) {
	for detail, want := range map[string]ID{
		"the mailbox holds 10 bytes of 12":                                                                      MailboxFull,
		"the disks of the cluster are full; pending messages are sent when space is free":                       ClusterFull,
		"the cluster has no space for more files, only for messages; pending files are sent when space is free": FileSpaceFull,
		"commits were lost to a damaged disk":                                                                   GroupLogLost,
		"only the operator of this cluster may invite; ask them for that right":                                 MayNotInvite,
		"you may have 3 unused invitations at a time, and have 3":                                               UnusedInvitations,
		"this account is no steward of the cluster: its admin can run swarmd user set 0a1b --steward":           NoSteward,
		"this device was removed from its account, or needs an upgrade to prove that it was not":                DeviceRemoved,
		"the invitation was already used":                                                                       "",
		"the operator has revoked your access: this device was removed from its account":                        "",
	} {
		var got ID
		if r := Received(0, "", detail); r != nil {
			got = r.ID
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", detail, got, want)
		}
	}
}
