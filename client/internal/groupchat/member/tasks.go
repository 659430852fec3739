package member

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// TaskAsk asks the account's other devices for the keys.
var TaskAsk = &Task[None]{Kind: "ask", Pressing: true}

// taskAnswer sends the keys to a device that asked.
var taskAnswer = &Task[None]{Kind: "answer", NeedsKeys: true}

// TaskSpare rejoins with the spare keys. Its note has the handovers of the commits in flight, newest first.
var TaskSpare = &Task[[][]byte]{Kind: "spare", Codec: Codec[[][]byte]{encodeComebacks, decodeComebacks}, Pressing: true}

// TaskReturn asks the admins for readmission. Its note is the membership whose keys are missing.
var TaskReturn = &Task[uint64]{Kind: "return", Codec: NumberCodec[uint64](), Pressing: true}

// TaskLook withdraws the joins for which nobody waits, and looks for their admission.
var TaskLook = &Task[None]{Kind: "look"}

// taskLeaf rotates the leaf key.
var taskLeaf = &Task[leafChange]{Kind: "leaf", Codec: leafCodec, NeedsKeys: true}

// taskUrgent rotates the leaf key and has a generation started at once, because a device was revoked.
var taskUrgent = &Task[leafChange]{Kind: "urgent", Codec: leafCodec, NeedsKeys: true, Pressing: true}

// taskExposed notes the number of the newest leaf key that a removed device has, and renews itself while that is in use.
var taskExposed = &Task[uint32]{Kind: "exposed", Codec: NumberCodec[uint32]()}

// taskRekey starts a generation.
var taskRekey = &Task[None]{Kind: "rekey", NeedsKeys: true}

// TaskErase erases expired day keys and leaf keys.
var TaskErase = &Task[None]{Kind: "erase", NeedsKeys: true, WhileStranded: true}

// TaskJudge decides which rejoin requests to approve automatically.
var TaskJudge = &Task[None]{Kind: "judge", NeedsKeys: true, Pressing: true}

// TaskRecoveries shuts out the keys of members whose accounts were recovered.
var TaskRecoveries = &Task[None]{Kind: "recoveries", Pressing: true}

// TaskReinvite renews the invitations that a lost device may not have sent.
var TaskReinvite = &Task[None]{Kind: "reinvite", NeedsKeys: true}

// TaskCompare compares the log with that of a restored cluster. It has a note once a comparison has failed.
var TaskCompare = &Task[Lag]{Kind: "compare", Codec: FixedCodec[Lag](), NeedsKeys: true}

// taskKeep fetches the slots of the commits that this device keeps.
var taskKeep = &Task[None]{Kind: "keep", NeedsKeys: true}

// TaskWarning checks whether the group's warning still holds. Its note is the interval that led to the check.
var TaskWarning = &Task[time.Duration]{Kind: "warning", Codec: NumberCodec[time.Duration](), NeedsKeys: true}

// TaskRedo repeats the changes in MarkerLost.
var TaskRedo = &Task[None]{Kind: "redo", NeedsKeys: true}

// TaskLookout looks for the record of a take-over.
var TaskLookout = &Task[Lookout]{Kind: "lookout", Codec: JSONCodec[Lookout]()}

// TaskContinue finds or founds the successor of a stranded group, and completes it.
var TaskContinue = &Task[Continuation]{Kind: "continue", Codec: JSONCodec[Continuation](), Pressing: true, WhileStranded: true}

// taskGap marks the period that a member cannot read.
var taskGap = &Task[Gap]{Kind: "gap", Codec: JSONCodec[Gap](), NeedsKeys: true, Pressing: true}

// TaskBorrow asks other members for the keys of the part of that period that follows the account's recovery.
var TaskBorrow = &Task[Gap]{Kind: "borrow", Codec: JSONCodec[Gap](), NeedsKeys: true, Pressing: true}

// TaskNames reads the lists of the members' names. On an admin's device it also stores the names that they lack.
var TaskNames = &Task[None]{Kind: "list-names", NeedsKeys: true, Pressing: true}

// MarkerListed means that this device has read those lists.
var MarkerListed = &Task[Listed]{Kind: "listed", Codec: Codec[Listed]{Listed.encode, decodeListed}, NeedsKeys: true}

// TaskIntroduce sends the account's profile to the group.
var TaskIntroduce = &Task[None]{Kind: "introduce", NeedsKeys: true}

// TaskRemind tells the accounts that may know no admin to ask this one for keys.
var TaskRemind = &Task[None]{Kind: "remind", NeedsKeys: true}

// markerReplaced means that a successor has taken the group's work.
var markerReplaced = &Task[exclusions]{Kind: "replaced", Codec: JSONCodec[exclusions]()}

// MarkerLost notes the changes that a restore of the cluster has undone.
var MarkerLost = &Task[*LostChanges]{Kind: "lost", Codec: JSONCodec[*LostChanges](), NeedsKeys: true}

// taskRevived notes the revived accounts, and tells the admins. It also applies to the group's successors.
var taskRevived = &Task[[]ident.AccountID]{Kind: "revived", Codec: JSONCodec[[]ident.AccountID](), WhileStranded: true}

// markerClaim notes, on an admin's device, the accounts that a member claims to be revived.
var markerClaim = &AccountTask[[]ident.AccountID]{Kind: "claim/", Codec: JSONCodec[[]ident.AccountID](),
	Stale: NotMember[[]ident.AccountID]}

// markerWatch notes the activity of the admins, and the claims to take over.
var markerWatch = &Task[watchNote]{Kind: "watch", Codec: JSONCodec[watchNote](), NeedsKeys: true}

// markerPosting notes who could post in each part of the mailbox.
var markerPosting = &Task[[]period]{Kind: "posting", Codec: JSONCodec[[]period](), NeedsKeys: true}

// markerEntitled notes which of the repeated messages are for this account.
var markerEntitled = &Task[entitlement]{Kind: "entitled", Codec: JSONCodec[entitlement](), NeedsKeys: true}

// markerRepeated notes the day keys that also decrypt older messages.
var markerRepeated = &Task[[]groups.Repetition]{Kind: "repeated", Codec: JSONCodec[[]groups.Repetition](), NeedsKeys: true}

// markerRest keeps other members' urgent leaf keys from starting a generation until it is due.
var markerRest = &Task[None]{Kind: "rest", NeedsKeys: true}

// MarkerQuiet means that the current generation has no messages.
var MarkerQuiet = &Task[None]{Kind: "quiet"}

// MarkerFull means that a message of this device waits for room in the mailbox.
var MarkerFull = &Task[None]{Kind: "full"}

// markerCurrent notes the last time at which this device had all of the group's messages.
var markerCurrent = &Task[unixms.Time]{Kind: "current", Codec: NumberCodec[unixms.Time]()}

// MarkerRemoved notes since when a message has waited for a rejoin to undo the account's removal.
var MarkerRemoved = &Task[unixms.Time]{Kind: "removed", Codec: NumberCodec[unixms.Time]()}

// markerUnknown notes the attempt to join whose invitation the nodes do not know since a restore.
var markerUnknown = &Task[membership.ID]{Kind: "unknown", Codec: FixedCodec[membership.ID]()}

// markerStateParts notes the parts of a stranded group's state that have arrived from the device that has linked this one.
var markerStateParts = &Task[[][]byte]{Kind: "state-parts", Codec: JSONCodec[[][]byte]()}

// MarkerRead notes the position up to which this device has read the group's messages.
var MarkerRead = &Task[ReadMark]{Kind: "read", Codec: FixedCodec[ReadMark]()}

// markerWanted counts the generations that a member has forced.
var markerWanted = &AccountTask[forcedRekeys]{Kind: "wanted/", Codec: FixedCodec[forcedRekeys]()}

// MarkerBack means that a member has asked to rejoin, and gets a welcome once it is readmitted.
var MarkerBack = &AccountTask[None]{Kind: "back/", Stale: NotRejoining[None]}

// MarkerShut notes the membership whose keys a recovery has left behind.
var MarkerShut = &AccountTask[uint64]{Kind: "shut/", Codec: NumberCodec[uint64](),
	Stale: func(_ *store.Tx, g *Group, who ident.AccountID, joined uint64) bool {
		m := g.State.Member(who)
		return m == nil || m.Joined != joined
	}}

// MarkerChecked notes the generation of a member's last recovery that TaskRecoveries has checked.
var MarkerChecked = &AccountTask[ident.Generation]{Kind: "checked/", Codec: NumberCodec[ident.Generation](),
	Stale: NotMember[ident.Generation]}

// markerSent notes the delivery state of an account's invitation.
var markerSent = &AccountTask[sentNote]{Kind: "sent/", Codec: Codec[sentNote]{sentNote.encode, decodeSentNote},
	Stale: func(_ *store.Tx, g *Group, who ident.AccountID, _ sentNote) bool { return g.OpenInvite(who) == nil }}

// Tasks returns the tasks that this package runs, and the markers that it declares.
func (c *Engine) Tasks() Tasks {
	return Tasks{
		taskAnswer:       c.answerDevice,
		taskLeaf:         c.changeLeaf,
		taskUrgent:       c.changeLeaf,
		taskExposed:      c.renewExposed,
		taskRekey:        c.rekeyGroup,
		taskGap:          c.noticeGap,
		taskRevived:      c.claimRevived,
		markerClaim:      nil,
		MarkerLost:       nil,
		markerWatch:      nil,
		markerReplaced:   nil,
		MarkerListed:     nil,
		markerPosting:    nil,
		markerEntitled:   nil,
		markerRepeated:   nil,
		taskKeep:         c.keepSlots,
		markerRest:       nil,
		MarkerQuiet:      nil,
		MarkerFull:       nil,
		markerCurrent:    nil,
		MarkerRemoved:    nil,
		markerUnknown:    nil,
		markerStateParts: nil,
		MarkerRead:       nil,
		markerWanted:     nil,
		MarkerBack:       nil,
		MarkerShut:       nil,
		MarkerChecked:    nil,
		markerSent:       nil,
	}
}
