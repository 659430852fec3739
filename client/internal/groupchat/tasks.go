package groupchat

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// taskAsk asks the account's other devices for the keys.
var taskAsk = &Task[None]{Kind: "ask", Pressing: true}

// taskAnswer sends the keys to a device that asked.
var taskAnswer = &Task[None]{Kind: "answer", NeedsKeys: true}

// taskSpare rejoins with the spare keys. Its note has the handovers of the commits in flight, newest first.
var taskSpare = &Task[[][]byte]{Kind: "spare", Codec: Codec[[][]byte]{encodeComebacks, decodeComebacks}, Pressing: true}

// taskReturn asks the admins for readmission. Its note is the membership whose keys are missing.
var taskReturn = &Task[uint64]{Kind: "return", Codec: numberCodec[uint64](), Pressing: true}

// taskLook withdraws the joins for which nobody waits, and looks for their admission.
var taskLook = &Task[None]{Kind: "look"}

// taskLeaf rotates the leaf key.
var taskLeaf = &Task[leafChange]{Kind: "leaf", Codec: leafCodec, NeedsKeys: true}

// taskUrgent rotates the leaf key and has a generation started at once, because a device was revoked.
var taskUrgent = &Task[leafChange]{Kind: "urgent", Codec: leafCodec, NeedsKeys: true, Pressing: true}

// taskExposed notes the number of the newest leaf key that a removed device has, and renews itself while that is in use.
var taskExposed = &Task[uint32]{Kind: "exposed", Codec: numberCodec[uint32]()}

// taskRekey starts a generation.
var taskRekey = &Task[None]{Kind: "rekey", NeedsKeys: true}

// taskErase erases expired day keys and leaf keys.
var taskErase = &Task[None]{Kind: "erase", NeedsKeys: true}

// taskJudge decides which rejoin requests to approve automatically.
var taskJudge = &Task[None]{Kind: "judge", NeedsKeys: true, Pressing: true}

// taskRecoveries shuts out the keys of members whose accounts were recovered.
var taskRecoveries = &Task[None]{Kind: "recoveries", Pressing: true}

// taskReinvite renews the invitations that a lost device may not have sent.
var taskReinvite = &Task[None]{Kind: "reinvite", NeedsKeys: true}

// taskCompare compares the log with that of a restored cluster. It has a note once a comparison has failed.
var taskCompare = &Task[lag]{Kind: "compare", Codec: fixedCodec[lag](), NeedsKeys: true}

// taskRedo repeats the changes in markerLost.
var taskRedo = &Task[None]{Kind: "redo", NeedsKeys: true}

// taskTakeOver completes this device's take-over.
var taskTakeOver = &Task[None]{Kind: "take-over", NeedsKeys: true, Pressing: true}

// taskFollow checks the take-over of an account.
var taskFollow = &AccountTask[heldInvitation]{Kind: "follow/", Codec: JSONCodec[heldInvitation](), Pressing: true}

// markerLost notes the changes that a restore of the cluster has undone.
var markerLost = &Task[*lostChanges]{Kind: "lost", Codec: JSONCodec[*lostChanges](), NeedsKeys: true}

// markerWatch notes the activity of the admins, and the claims to take over.
var markerWatch = &Task[watchNote]{Kind: "watch", Codec: JSONCodec[watchNote](), NeedsKeys: true}

// markerRest keeps other members' urgent leaf keys from starting a generation until it is due.
var markerRest = &Task[None]{Kind: "rest", NeedsKeys: true}

// markerRation is due when the leaf keys in the log no longer exceed their rate.
var markerRation = &Task[None]{Kind: "ration"}

// markerQuiet means that the current generation has no messages.
var markerQuiet = &Task[None]{Kind: "quiet"}

// markerFull means that a message of this device waits for room in the mailbox.
var markerFull = &Task[None]{Kind: "full"}

// markerCurrent notes the last time at which this device had all of the group's messages.
var markerCurrent = &Task[unixms.Time]{Kind: "current", Codec: numberCodec[unixms.Time]()}

// markerRead notes the position up to which this device has read the group's messages.
var markerRead = &Task[readMark]{Kind: "read", Codec: fixedCodec[readMark]()}

// markerWanted counts the generations that a member has forced.
var markerWanted = &AccountTask[forcedRekeys]{Kind: "wanted/", Codec: fixedCodec[forcedRekeys]()}

// markerDrawn means that a contact's invitation was accepted automatically.
var markerDrawn = &AccountTask[None]{Kind: "drawn/"}

// markerBack means that a member has asked to rejoin, and gets a welcome once it is readmitted.
var markerBack = &AccountTask[None]{Kind: "back/", Stale: notRejoining[None]}

// markerSince notes the history that a member's rejoin grants.
var markerSince = &AccountTask[historyGrant]{Kind: "since/", Codec: fixedCodec[historyGrant](),
	Stale: notRejoining[historyGrant]}

// markerShut notes the membership whose keys a recovery has left behind.
var markerShut = &AccountTask[uint64]{Kind: "shut/", Codec: numberCodec[uint64](),
	Stale: func(_ *store.Tx, g *group, who ident.AccountID, joined uint64) bool {
		m := g.state.Member(who)
		return m == nil || m.Joined != joined
	}}

// markerChecked notes the generation of a member's last recovery that taskRecoveries has checked.
var markerChecked = &AccountTask[ident.Generation]{Kind: "checked/", Codec: numberCodec[ident.Generation](),
	Stale: notMember[ident.Generation]}

// markerSent notes the delivery state of an account's invitation.
var markerSent = &AccountTask[sentNote]{Kind: "sent/", Codec: Codec[sentNote]{sentNote.encode, decodeSentNote},
	Stale: func(_ *store.Tx, g *group, who ident.AccountID, _ sentNote) bool { return g.openInvite(who) == nil }}

// markerDoubted means that a member has written with a log that the replicas do not have.
var markerDoubted = &AccountTask[None]{Kind: "doubted/", Stale: notMember[None]}

// tasks returns all kinds of task.
func (c *Groups) tasks() Tasks {
	return Tasks{
		taskAsk:        c.askDevices,
		taskAnswer:     c.answerDevice,
		taskSpare:      c.comeBack,
		taskReturn:     c.askAdmins,
		taskLook:       c.review,
		taskLeaf:       c.changeLeaf,
		taskUrgent:     c.changeLeaf,
		taskExposed:    c.renewExposed,
		taskRekey:      c.rekeyGroup,
		taskErase:      c.eraseGroup,
		taskJudge:      c.approveRejoins,
		taskRecoveries: c.checkRecoveries,
		taskReinvite:   c.reinvite,
		taskCompare:    c.compareLogs,
		taskRedo:       c.redo,
		taskTakeOver:   c.completeTakeOver,
		taskFollow:     c.followTakeOver,
		markerLost:     nil,
		markerWatch:    nil,
		markerRest:     nil,
		markerRation:   nil,
		markerQuiet:    nil,
		markerFull:     nil,
		markerCurrent:  nil,
		markerRead:     nil,
		markerWanted:   nil,
		markerDrawn:    nil,
		markerBack:     nil,
		markerSince:    nil,
		markerShut:     nil,
		markerChecked:  nil,
		markerSent:     nil,
		markerDoubted:  nil,
	}
}
