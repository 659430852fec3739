package devicesync

import (
	"encoding/binary"

	"github.com/starling-swarm/starling/internal/fault"
)

// Doc is a document.
type Doc uint8

const (
	Profile       Doc = 1 // one subject: ""
	Contacts      Doc = 2 // subject: account ID, 33 bytes
	Conversations Doc = 3 // subject: account or group ID, 33 bytes
	Groups        Doc = 4 // subject: group ID, 33 bytes
	Settings      Doc = 5 // one subject: ""; an absent setting is on
	Names         Doc = 6 // subject: a username, with confusable characters unified
	Scheduled     Doc = 7 // subject: message ID, 16 bytes
	Push          Doc = 8 // subject: device ID, 16 bytes, or account ID, 33 bytes
	Histories     Doc = 9 // subject: device ID, 16 bytes

	Deletions   Doc = 10 // subject: any; the value names the message
	Invitations Doc = 11 // subject: the token of an invitation that the account has made, 32 bytes, or an account ID
)

// Shape determines how two values of a field merge.
type Shape uint8

const (
	tombstone Shape = 0 // a subject's removal; not a field
	Latest    Shape = 1 // the value with the newest clock
	Highest   Shape = 2 // the largest number
	Set       Shape = 3 // elements, observed-remove
	Greatest  Shape = 4 // the value that sorts last
	// Later versions may have more shapes. Their entries are kept, and passed on, as bytes.
)

// Field identifies a field of a subject. The shape is part of its identity.
type Field struct {
	Doc   Doc
	No    uint16
	Shape Shape
}

// The fields of this version. Unknown fields of later versions are kept and merged.
var (
	ProfileName     = Field{Profile, 1, Latest}
	ProfilePicture  = Field{Profile, 2, Latest}
	ProfileAccess   = Field{Profile, 3, Latest} // seed of the access key that contacts get
	ProfileUsername = Field{Profile, 4, Latest} // the username that others see; empty: none

	// the contact's own name when it was approved, or its first one
	ContactName     = Field{Contacts, 1, Latest}
	ContactNick     = Field{Contacts, 2, Latest} // petname
	ContactApproved = Field{Contacts, 3, Latest}
	ContactBlocked  = Field{Contacts, 4, Latest}  // Block.Pack
	ContactVerified = Field{Contacts, 5, Latest}  // Unix milliseconds; 0: not
	ContactTimer    = Field{Contacts, 6, Highest} // Timer.Pack
	ContactNotify   = Field{Contacts, 7, Latest}
	ContactMuted    = Field{Contacts, 8, Latest} // until, Unix milliseconds
	ContactAddedAt  = Field{Contacts, 9, Latest}
	ContactMark     = Field{Contacts, 10, Latest} // the mark of its deletion, once the cluster may have lost that

	ConvReadUpTo = Field{Conversations, 1, Highest} // mailbox sequence number of the newest message read
	ConvPinned   = Field{Conversations, 2, Latest}
	ConvArchived = Field{Conversations, 3, Latest}
	ConvHidden   = Field{Conversations, 4, Latest} // Hidden.Pack
	ConvUnread   = Field{Conversations, 5, Latest}
	ConvMuted    = Field{Conversations, 6, Latest} // until, Unix milliseconds
	// mailbox sequence number of the newest cleared message of others
	ConvClearedSeq = Field{Conversations, 7, Highest}
	ConvClearedAt  = Field{Conversations, 8, Highest} // date of the newest cleared message
	ConvStartedAt  = Field{Conversations, 9, Latest}
	ConvReadMarks  = Field{Conversations, 10, Latest}  // PackReadMarks
	ConvReadAt     = Field{Conversations, 11, Highest} // when it was read last, Unix milliseconds
	// when it was cleared last, Unix milliseconds; if absent, ConvClearedAt
	ConvClearedWhen = Field{Conversations, 12, Highest}
	ConvMuteScope   = Field{Conversations, 13, Latest} // the value of ConvMuted that it is for, and one byte

	GroupStanding = Field{Groups, 1, Latest} // Standing.Pack
	GroupName     = Field{Groups, 2, Latest}
	GroupJoinedAt = Field{Groups, 3, Latest} // Unix milliseconds
	GroupAdmins   = Field{Groups, 4, Set}    // account IDs to ask for a rejoin, at most MaxGroupAdmins
	GroupSpare    = Field{Groups, 5, Latest} // secret recovery keys of a sole admin; empty: none
	GroupKnown    = Field{Groups, 6, Latest} // its name when the account joined, or as the user set it
	GroupPast     = Field{Groups, 7, Latest} // the first key generation after the last membership
	// Stored documents may have the fields 8 and 9, which nothing reads.
	// the account's latest membership, encoded by package client; GroupStanding and GroupPast summarize it
	GroupTerm = Field{Groups, 10, Greatest}
	// the value of GroupSpare, after bytes that order it by generation
	GroupOrderedSpare = Field{Groups, 11, Greatest}
	GroupSuccessor    = Field{Groups, 12, Latest} // the ID of the group that continues it after a take-over
	GroupPredecessor  = Field{Groups, 13, Latest} // the ID of the group that it continues
	GroupLookout      = Field{Groups, 14, Latest} // where and from when to look for the record of a take-over
	GroupPointer      = Field{Groups, 15, Latest} // of a successor: the pointer to the record of its take-over
	GroupTimer        = Field{Groups, 16, Latest} // the lifetime of its messages in seconds; 0: unlimited
	GroupMissedFrom   = Field{Groups, 17, Latest} // from when the account lacks its messages; 0: it has the keys
	GroupRoot         = Field{Groups, 18, Latest} // the cluster's root key when the account first accepted another
	GroupOwedRoles    = Field{Groups, 19, Set}    // role and account ID of those who get a role back when they join
	GroupDisowned     = Field{Groups, 20, Latest} // it is a successor whose keys a removed device may have
	GroupAdminsChosen = Field{Groups, 21, Latest} // the account has decided whether it wants a second admin
	// former admins who were readmitted up to this time, in Unix milliseconds, are not offered their role
	GroupRolesDeclined = Field{Groups, 22, Highest}
	GroupRevived       = Field{Groups, 23, Set} // account IDs whose removal a device has seen, and the cluster has lost
	GroupCensus        = Field{Groups, 24, Set} // the parts of the census of a stranded group whose only admin the account is
	GroupPinLinks      = Field{Groups, 25, Set} // serial and end of each of the account's links that pass on the pinned messages

	// the account's state of its own username, encoded by package client
	NameHolding = Field{Names, 1, Latest}
	NameKeys    = Field{Names, 2, Set}    // secret keys for the mailbox of an own username
	NamePin     = Field{Names, 3, Latest} // the account ID that a username stands for, and its spelling
	// the SHA-256 of the seed of each offer that the account has accepted or declined
	NameAnswered = Field{Names, 4, Set}

	ScheduledMessage = Field{Scheduled, 1, Latest} // time, recipient and contents, encoded by package client
	ScheduledPicture = Field{Scheduled, 2, Latest} // picture of the link preview
	ScheduledHeld    = Field{Scheduled, 3, Latest} // a ScheduledMessage that waits for the user's answer; empty: none

	PushSubscription = Field{Push, 1, Latest} // of a device's browser; empty: ended
	PushTagKey       = Field{Push, 2, Latest} // of a contact or a blocked account

	HistorySender = Field{Histories, 1, Latest} // the ID of the device that sends the subject its history
	// the largest int64, less the time in Unix milliseconds from which the subject may have messages
	HistoryLimit = Field{Histories, 2, Highest}
	// the subject's signed statement that it understands renewals of the data key
	DeviceRenews = Field{Histories, 3, Latest}
	// the protocol of the subject's release; absent for release 0.7
	DeviceSpeaks = Field{Histories, 4, Latest}

	DeletedMessage = Field{Deletions, 1, Latest} // Deletion.Pack

	InvitationMade      = Field{Invitations, 1, Latest} // its link, label and groups, encoded by package client
	InvitationWithdrawn = Field{Invitations, 2, Latest} // Unix milliseconds
	InvitationClosed    = Field{Invitations, 3, Latest} // neither the roster nor a group accepts it any more
	InviteePseudonym    = Field{Invitations, 4, Latest} // of an account: the admission key that it has proven

	SettingReceipts = Field{Settings, 1, Latest}
	SettingTyping   = Field{Settings, 2, Latest}
	SettingRequests = Field{Settings, 3, Latest}
	SettingCalls    = Field{Settings, 4, Latest}
	SettingQuiet    = Field{Settings, 5, Latest} // unlike the others, off if absent
	// when the history backup was last turned on or off, in Unix milliseconds
	SettingBackup = Field{Settings, 6, Highest}
	// a backup that was turned on up to this time, in Unix milliseconds, waits for the user's answer
	SettingBackupPaused = Field{Settings, 7, Latest}
	// the ID of the device that has kept the recovery phrase since the account's creation, and whether the user has a copy
	SettingPhrase = Field{Settings, 8, Latest}
)

// Limits of the encodings.
const (
	MaxValue   = 8_192 // bytes of a value
	MaxSubject = 64    // bytes of a subject
	MaxElement = 255   // bytes of a set's element

	MaxGroupAdmins = 16     // of GroupAdmins
	MaxDelta       = 90_000 // bytes of an encoded delta or snapshot part
	maxDots        = 32     // devices that ever touched one element of a set
)

func (f Field) check(want Shape, subject string) error {
	if f.Doc == 0 || f.Shape != want || len(subject) > MaxSubject {
		return fault.New(fault.Invalid, "change document", "field %d.%d of shape %d, subject of %d bytes",
			f.Doc, f.No, f.Shape, len(subject))
	}
	return nil
}

// Text, Bool and Uint make values; IsTrue and AsUint read them (nil reads as false and 0).

func Text(s string) []byte { return []byte(s) }

func Bool(v bool) []byte {
	if v {
		return []byte{1}
	}
	return []byte{0}
}

func Uint(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func IsTrue(b []byte) bool { return len(b) == 1 && b[0] == 1 }

func AsUint(b []byte) uint64 {
	if len(b) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}
