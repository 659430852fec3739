package model

import (
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client"
)

// This file holds the record of what the users did, against which the oracle judges the devices.

type account struct {
	name    string
	id      client.AccountID
	phrase  string
	devices []*device
	blocks  map[*account]*spans
	writes  []write // to facts of the account
	// trusts holds the accounts that have been its contacts from the start. Pins from any other may be ignored.
	trusts map[*account]bool
	timers map[*account]time.Duration // the shortest that either side has set
	// reckless is set if its user changes devices although a restore is not settled.
	reckless  bool
	drafts    []write // with the text as the value
	blockings []write // with the blocked account's name as the key

	recoveredAt time.Time // the end of the last attempt to remove devices with the phrase

	backups   []historyBackup // since the backup was last turned off
	backupOn  bool
	deletion  span // of the attempt to delete it; zero: there was none
	isDeleted bool // the attempt has succeeded
}

// current returns the devices that have been neither removed nor abandoned.
func (a *account) current() []*device {
	return filter(a.devices, func(d *device) bool { return !d.gone() })
}

// blockedSince reports whether a has blocked b at any time since t.
func (a *account) blockedSince(b *account, t time.Time) bool {
	return a.blocks[b] != nil && a.blocks[b].overlaps(span{t, never})
}

// A write sets a fact of an account or a field of a message.
type write struct {
	by         *device
	at         time.Time
	key, value string
}

// settledValues returns the last write of each key that only one device wrote. The writes of several devices
// may be concurrent, and then any of them may win.
func settledValues(writes []write) map[string]write {
	last := map[string]write{}
	for _, w := range writes {
		last[w.key] = w
	}
	for _, w := range writes {
		if w.by != last[w.key].by {
			delete(last, w.key)
		}
	}
	return last
}

// A peer is the other side of a conversation. Exactly one field is set.
type peer struct {
	account *account
	group   *group
}

// idIn returns the ID by which an account knows p.
func (p peer) idIn(a *account) client.Peer {
	if p.group != nil {
		return p.group.idIn(a)
	}
	return p.account.id
}

func (p peer) String() string {
	if p.group != nil {
		return p.group.name
	}
	return p.account.name
}

type message struct {
	label     string // also its first text
	id        client.MessageID
	from      *device
	to        peer
	queued    time.Time // for a scheduled message, when it is due
	scheduled bool
	timer     client.Timer
	// unseenTimer is the shortest that may apply although its sender's device did not show it; 0: none.
	unseenTimer time.Duration
	agreedTimer time.Duration // the timer that its sender's account must have known; 0: none
	resent      time.Time     // when it was last resent; zero: never
	resentBy    *device
	poll        string // the value of fieldPoll, or ""
	replyTo     string // a label
	file        string // the contents of its file, or ""

	blocked   bool // all devices of the recipient had blocked the author when it was written
	changes   []write
	deletions []write           // of the message in one account; key is byClearing or empty
	cleared   map[*account]bool // the account may have removed it with others
	toAll     bool              // a moderator or an admin has mentioned everybody
	readBy    map[*account]bool // the account has read the conversation since it was written
	underWay  bool              // its device was running when it was queued, and so began to send it
	withdrawn bool              // its author removed it before it was acknowledged
}

func (x *message) ref() client.Ref { return client.Ref{Author: x.from.account.id, ID: x.id} }

func (x *message) String() string { return x.label + " (" + x.from.name + " to " + x.to.String() + ")" }

// conversation returns the peer under which a lists x.
func (x *message) conversation(a *account) peer {
	if x.to.account == a {
		return peer{account: x.from.account}
	}
	return x.to
}

// involves reports whether a is in the conversation of x, or could be for a group.
func (x *message) involves(a *account) bool {
	return x.to.group != nil || x.to.account == a || x.from.account == a
}

func (x *message) deletedForEveryone() bool {
	return slices.ContainsFunc(x.changes, func(w write) bool { return w.key == fieldDeleted })
}

// A timerSetting is an attempt to set the timer of a conversation.
type timerSetting struct {
	by     *device
	to     peer
	at     time.Time
	after  time.Duration
	failed bool // possibly after taking effect
}

type group struct {
	titles []string // that admins have given it
	// laterIDs has for each account the successors to which it came without having been a member of their predecessor.
	laterIDs   map[*account][]client.GroupID
	claimant   *device // of a take-over that has yet to take effect
	name       string
	id         client.GroupID
	created    write // only by and at are set
	link       string
	linkFrom   time.Time // the start of the history that the link grants
	linkSerial uint64
	linkMaker  *account
	pinPassers []*account // have made a link with history
	linkEnded  bool       // it was revoked, or its maker has left
	members    map[*account]*membership
	timer      time.Duration // the last one that was set
	posting    posting
	cleared    spans // an admin may have cleared its mailbox
}

func (g *group) String() string { return g.name }

func (g *group) member(a *account) *membership {
	if g.members[a] == nil {
		g.members[a] = new(membership)
	}
	return g.members[a]
}

// A membership brackets the periods in which an account was in a group. The exact times are not known,
// because joins and departures are committed in the background.
type membership struct {
	inviter *account // the last one; may be nil

	claimed  bool  // the account has announced a take-over
	certain  spans // it was a member, and is owed the messages
	possible spans // it may have been a member, or was granted the history
	leaving  bool  // it has left, and the group may not have committed that yet
	joined   write // the last join by a link; only by and at are set
	left     write // the last departure; only by and at are set
	// unknown is set by a change that timed out. Such a change is durable and takes effect at any later time.
	unknown bool
	// commits is the length of the group's log at the last change. Devices that know less are out of date.
	commits uint64
	// admitted is when it was last invited, or last tried to join.
	admitted time.Time
	// promoted is when it was last made an admin; zero for the group's creator.
	promoted time.Time
	// succeeds is set if it was promoted by a take-over, or may have been by the deletion of an admin's account.
	succeeds bool
	// moderated is set if it was ever made a moderator.
	moderated bool
	// demoted is when it was last made an ordinary member.
	demoted time.Time
	// removed is when an admin last removed it.
	removed time.Time
	// witnesses has the devices that had seen a removal which a restore has undone, until a user decides to write anyway.
	witnesses map[*device]time.Time // since when
}

// A journal collects what devices report in the background.
type journal struct {
	mu        sync.Mutex
	stored    map[client.MessageID]time.Time
	shown     map[sighting]time.Time // first
	sawStored map[sighting]time.Time
	notices   map[*device][]string
}

type sighting struct {
	device *device
	id     client.MessageID
}

func newJournal() *journal {
	return &journal{
		stored:    map[client.MessageID]time.Time{},
		shown:     map[sighting]time.Time{},
		sawStored: map[sighting]time.Time{},
		notices:   map[*device][]string{},
	}
}

func (j *journal) noteState(d *device, id client.MessageID, state client.State) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if state == client.StateQueued || state == client.StateFailed {
		return
	}
	if _, known := j.sawStored[sighting{d, id}]; !known {
		j.sawStored[sighting{d, id}] = time.Now()
	}
	if _, known := j.stored[id]; !known {
		j.stored[id] = time.Now()
	}
}

// acknowledgedAt returns when the device that sent x saw it stored, or zero. Its recipients may have it earlier.
func (j *journal) acknowledgedAt(x *message) time.Time {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.sawStored[sighting{x.from, x.id}]
}

// firstToSeeStored returns which of the devices first reported x as stored, or nil.
func (j *journal) firstToSeeStored(x *message, devices []*device) (first *device) {
	j.mu.Lock()
	defer j.mu.Unlock()
	earliest := never
	for _, d := range devices {
		if at, ok := j.sawStored[sighting{d, x.id}]; ok && at.Before(earliest) {
			first, earliest = d, at
		}
	}
	return first
}

func (j *journal) noteMessage(d *device, msg *client.Message) {
	j.noteState(d, msg.ID, msg.State)
	j.mu.Lock()
	defer j.mu.Unlock()
	if _, before := j.shown[sighting{d, msg.ID}]; !before {
		j.shown[sighting{d, msg.ID}] = time.Now()
	}
}

func (j *journal) noteNotice(d *device, text string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.notices[d] = append(j.notices[d], text)
}

// storedBy returns when a device first reported x as stored or received, or never.
func (j *journal) storedBy(x *message) time.Time {
	j.mu.Lock()
	defer j.mu.Unlock()
	if at, ok := j.stored[x.id]; ok {
		return at
	}
	return never
}

// everShown reports whether one of the devices has shown x at any time.
func (j *journal) everShown(x *message, devices []*device) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.ContainsFunc(devices, func(d *device) bool { return !j.shown[sighting{d, x.id}].IsZero() })
}

// shownBefore reports whether d showed x before a time.
func (j *journal) shownBefore(x *message, d *device, t time.Time) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	at, shown := j.shown[sighting{d, x.id}]
	return shown && at.Before(t)
}

func (j *journal) noticesOf(d *device) []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.notices[d])
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !keep(x) })
}

// find returns the first element that matches, or nil.
func find[T any](all []*T, matches func(*T) bool) *T {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i]
	}
	return nil
}
