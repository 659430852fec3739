package devicesync

import (
	"encoding/binary"
	"math"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Docs are the documents of this version, in order of their numbers.
var Docs = []Doc{Profile, Contacts, Conversations, Groups, Settings, Names, Scheduled, Push, Histories}

var docNames = [...]string{Profile: "profile", Contacts: "contacts", Conversations: "conversations",
	Groups: "groups", Settings: "settings", Names: "names", Scheduled: "scheduled", Push: "push",
	Histories: "histories", Deletions: "deletions", Invitations: "invitations"}

// String returns the document's name, "unknown" for one of a later version.
func (d Doc) String() string {
	if d == 0 || int(d) >= len(docNames) {
		return "unknown"
	}
	return docNames[d]
}

// TimerMode determines when a message's timer starts.
type TimerMode uint8

const (
	TimerOff       TimerMode = 0
	TimerAfterSend TimerMode = 1
	TimerAfterRead TimerMode = 2
)

// MaxTimer is the longest timer that the encoding holds, in seconds.
const MaxTimer = 1<<30 - 1

// Timer is a conversation's timer for disappearing messages. Both sides may set it. The newest setting packs
// to the largest number, so a Highest field merges it on all devices of both.
type Timer struct {
	SetAt   uint32 // Unix seconds
	Mode    TimerMode
	Seconds uint32
}

// Pack returns the field's value, truncating values that are out of range.
func (t Timer) Pack() uint64 {
	return uint64(t.SetAt)<<32 | uint64(t.Mode&3)<<30 | uint64(t.Seconds&MaxTimer)
}

// UnpackTimer parses the output of Pack. An unknown mode is off.
func UnpackTimer(n uint64) Timer {
	t := Timer{SetAt: uint32(n >> 32), Mode: TimerMode(n >> 30 & 3), Seconds: uint32(n) & MaxTimer}
	if t.Mode > TimerAfterRead || t.Seconds == 0 {
		t.Mode, t.Seconds = TimerOff, 0
	}
	return t
}

// Hidden records since when a conversation is hidden. A later message shows it again.
type Hidden struct {
	At  unixms.Time  // own messages sent after it are later
	Seq envelope.Seq // messages of others with a larger sequence number in the mailbox are later
}

// Pack returns the value of a field; nil for the zero Hidden, which hides nothing.
func (h Hidden) Pack() []byte {
	if h == (Hidden{}) {
		return nil
	}
	return binary.BigEndian.AppendUint64(Uint(uint64(h.At)), uint64(h.Seq))
}

// UnpackHidden parses the output of Pack; other input means not hidden.
func UnpackHidden(b []byte) (h Hidden, hidden bool) {
	if len(b) != 16 || AsUint(b[:8]) > maxWall {
		return Hidden{}, false
	}
	return Hidden{At: unixms.Time(AsUint(b[:8])), Seq: envelope.Seq(AsUint(b[8:]))}, true
}

// blockedEver is the From of a block that is stored as a flag. It deletes no existing messages.
const blockedEver = 1

// NotYet is the From of a block that begins when the cluster next answers. Replica.Redate replaces it.
const NotYet unixms.Time = maxWall

// Block records when an account was blocked, in the nodes' time. Every device drops the messages stored in
// that interval, whenever it learns of the block.
type Block struct {
	From  unixms.Time // 0: never
	Until unixms.Time // 0: still blocked
}

// Pack returns the value of a field; nil for the zero Block.
func (b Block) Pack() []byte {
	if b == (Block{}) {
		return nil
	}
	return binary.BigEndian.AppendUint64(Uint(uint64(b.From)), uint64(b.Until))
}

// UnpackBlock parses the output of Pack; other input means never blocked.
func UnpackBlock(p []byte) Block {
	if IsTrue(p) {
		return Block{From: blockedEver}
	}
	if len(p) != 16 {
		return Block{}
	}
	return Block{unixms.Time(AsUint(p[:8])), unixms.Time(AsUint(p[8:]))}
}

// Holds reports whether the account is blocked now.
func (b Block) Holds() bool { return b.From > 0 && b.Until == 0 }

// Covers reports whether an instant falls into the block.
func (b Block) Covers(at unixms.Time) bool {
	return b.From > 0 && at > b.From && (b.Until == 0 || at <= b.Until)
}

// Cuts reports whether messages received before a device learned of b may have to be deleted.
func (b Block) Cuts() bool { return b.From > blockedEver }

// ReadMark records when messages up to a sequence number were read, which starts their after-read timers.
type ReadMark struct {
	UpTo envelope.Seq
	At   unixms.Time
}

// maxReadMarks is the number of marks kept per conversation.
const maxReadMarks = 32

// PackReadMarks returns the value of a field with the newest marks, which come last.
func PackReadMarks(marks []ReadMark) (b []byte) {
	for _, m := range marks[max(len(marks)-maxReadMarks, 0):] {
		b = binary.BigEndian.AppendUint64(b, uint64(m.UpTo))
		b = binary.BigEndian.AppendUint64(b, uint64(m.At))
	}
	return b
}

// UnpackReadMarks parses the output of PackReadMarks; other input means no marks.
func UnpackReadMarks(b []byte) (marks []ReadMark) {
	if len(b)%16 != 0 || len(b) > 16*maxReadMarks {
		return nil
	}
	for ; len(b) > 0; b = b[16:] {
		if AsUint(b[8:16]) > maxWall {
			return nil
		}
		marks = append(marks, ReadMark{envelope.Seq(AsUint(b[:8])), unixms.Time(AsUint(b[8:16]))})
	}
	return marks
}

// GroupStatus is the account's relation to a group.
type GroupStatus uint8

const (
	GroupJoined    GroupStatus = 1
	GroupLeft      GroupStatus = 2
	GroupRemoved   GroupStatus = 3
	GroupDeclined  GroupStatus = 4 // the account declined an invitation
	GroupDisbanded GroupStatus = 5 // the group was disbanded
)

// Standing is the account's status in one membership of a group. It names the membership because a device
// that reads the log late may report its end after another has begun.
type Standing struct {
	Status GroupStatus
	Joined uint64 // index of the commit that began the membership; GroupDeclined: the invitation's serial
}

// Pack returns the value of a field.
func (s Standing) Pack() []byte {
	return binary.BigEndian.AppendUint64([]byte{byte(s.Status)}, s.Joined)
}

// UnpackStanding parses the output of Pack; false for other input.
func UnpackStanding(b []byte) (s Standing, ok bool) {
	if len(b) != 9 || b[0] < byte(GroupJoined) || b[0] > byte(GroupDisbanded) {
		return Standing{}, false
	}
	return Standing{GroupStatus(b[0]), AsUint(b[1:])}, true
}

// by caps the time within the value n of a Highest field at t. The largest value wins, so one with a time far
// in the future would otherwise override all later changes.
func (f Field) by(t unixms.Time, n uint64) uint64 {
	switch f {
	case ConvClearedAt, ConvClearedWhen, ConvReadAt:
		return min(n, uint64(t))
	case ContactTimer:
		if last := uint64(t) / 1000; n>>32 > last {
			return last<<32 | n&math.MaxUint32
		}
	}
	return n
}
