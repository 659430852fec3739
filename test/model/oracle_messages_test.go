package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
)

func (o *oracle) judgeMessage(x *message) {
	t := o.transferOf(x)
	for _, d := range o.members {
		if o.views[d].readable(x) {
			o.judgeAccess(x, t, d)
			o.judgeRemoval(x, t, d)
			o.judgeMark(x, d)
			o.judgeTimer(x, d)
			o.judgeResult(x, d)
			o.judgeRestoredDeletion(x, d)
			o.judgeAttention(x, d)
		}
		o.judgePassing(x, t, d)
	}
	for _, a := range o.accounts {
		o.judgeArrival(x, t, a)
		o.judgeReturn(x, t, a)
	}
	o.judgeState(x, t)
	o.judgeContent(x)
	o.judgeFolding(x, t)
}

// firstTransferOf returns the transfer that fixed the audience of x. Only the user may send it to a later one.
func (o *oracle) firstTransferOf(x *message) transfer {
	stored := span{x.from.connected.heldFor(0, x.queued), o.journal.storedBy(x)}
	if x.scheduled {
		stored.from = x.queued // any device of the account may send it
	}
	stored.from = earlier(stored.from, stored.until)
	if x.resentBy != nil {
		stored.until = later(stored.until, time.Now())
	}
	return transfer{x.from, x.to, stored}
}

// transferOf returns the transfer of x with its automatic repetitions.
func (o *oracle) transferOf(x *message) transfer {
	stored := span{o.firstTransferOf(x).stored.from, o.journal.storedBy(x)}
	if at := o.journal.acknowledgedAt(x); repetitionLimit(x, stored.until, at) != noLimit {
		stored.until = at
	}
	return transfer{x.from, x.to, storedAgain(x.from, stored)}
}

// senderOf returns the device that sent x. That is a sibling if x was scheduled on a device that never showed it.
func (o *oracle) senderOf(x *message) *device {
	if !x.scheduled || o.journal.everShown(x, []*device{x.from}) {
		return x.from
	}
	return cmp.Or(o.journal.firstToSeeStored(x, x.from.account.devices), x.from)
}

// includes reports whether a and the author of t were members for certain while t was stored.
func (g *group) includes(t transfer, a *account) bool {
	_, authorIn := g.member(t.from.account).certain.covering(t.stored)
	_, readerIn := g.member(a).certain.covering(t.stored)
	return authorIn && readerIn
}

// entitled reports whether the users' own actions leave a in the audience of t for certain. Blocking
// an account drops its messages in groups too.
func entitled(t transfer, a *account) bool {
	author := t.from.account
	if g := t.to.group; g != nil {
		return g.includes(t, a) && !a.blockedSince(author, t.stored.from)
	}
	other := t.to.account
	return (a == author || a == other) &&
		!author.blockedSince(other, t.stored.from) && !other.blockedSince(author, t.stored.from)
}

// judgeHistory requires that x, which d shows, is not from before its history limit.
func (o *oracle) judgeHistory(x *message, t transfer, d *device) {
	if d.formerly != nil && o.journal.everShown(x, []*device{d.formerly}) {
		return // a profile that is linked again keeps its messages
	}
	if l := d.limitedBy; l != nil && l.tooOld[x] && x.resent.Before(l.born) && o.resentLimit(t) == noLimit {
		o.fail("unwanted-history", "%s shows %v, although %s was linked without history", d, x, l)
	}
}

// judgeAccess requires that d, which shows x, is allowed to.
func (o *oracle) judgeAccess(x *message, t transfer, d *device) {
	o.judgeHistory(x, t, d)
	if x.queued.After(time.Now()) {
		o.fail("early", "%s shows %v before it is due", d, x)
	}
	if d.account == x.from.account {
		return
	}
	g := x.to.group
	switch {
	case !x.involves(d.account):
		o.fail("leak", "%s shows %v", d, x)
	case x.blocked && blockLimit(d, x) == noLimit:
		o.fail("leak-blocked", "%s shows %v from a blocked account", d, x)
	case !x.scheduled && t.stored.from.After(x.from.removedAt) && o.undoneLimit(x.from.removedAt, t) == noLimit &&
		attemptLimit(x, t) == noLimit:
		o.fail("sent-by-removed-device", "%s shows %v", d, x)
	case g != nil && g.member(d.account).knewOfRemoval(x):
		o.fail("leak-removed", "%s shows %v, although its device had seen the removal", d, x)
	case g != nil && !o.mayBeMember(g.member(d.account), o.firstTransferOf(x)):
		o.fail("leak-group", "%s shows %v from outside its membership and granted history", d, x)
	case g != nil && o.showsForeignEdit(x, d):
		o.fail("leak-edit", "%s shows an edit of %v from outside its membership and granted history", d, x)
	case g != nil && !o.mayBeMember(g.member(x.from.account), t):
		o.fail("sent-by-former-member", "%s shows %v", d, x)
	}
}

// showsForeignEdit reports whether d shows the group message x with a text that was not for its account.
func (o *oracle) showsForeignEdit(x *message, d *device) bool {
	shown := o.views[d].messages[x].fields[fieldText]
	i := slices.IndexFunc(x.changes, func(w write) bool { return w.key == fieldText && w.value == shown })
	if i < 0 || x.resentBy != nil {
		return false
	}
	w := x.changes[i]
	until := later(w.by.online.heldFor(opportunity, w.at), o.journal.storedBy(x))
	if o.hasWaited(w, x.to.group) {
		until = never
	}
	return !o.mayBeMember(x.to.group.member(d.account), transfer{w.by, x.to, span{w.at, until}})
}

// hasWaited reports whether w may have stayed queued while its device was online: for keys, or for the end of a restore.
func (m *model) hasWaited(w write, g *group) bool {
	sending := span{w.at, w.by.online.heldFor(opportunity, w.at)}
	_, hadKeys := g.member(w.by.account).certain.covering(sending)
	return !hadKeys || slices.ContainsFunc(m.rollbacks, func(r rollback) bool { return r.lost.until.Before(sending.until) })
}

func (o *oracle) mayBeMember(s *membership, t transfer) bool {
	return s.possible.overlaps(t.stored) || o.undoneRemovalLimit(s, t) != noLimit
}

// judgeRemoval requires that x, which d shows, was not deleted and has not expired.
func (o *oracle) judgeRemoval(x *message, t transfer, d *device) {
	for _, w := range x.deletions {
		if o.mayReturn(x, t, w) {
			continue
		}
		copied := transfer{w.by, peer{account: w.by.account}, sendingSpan(w.by, w.at)}
		if w.by.account == d.account && transferLimit(copied, d.account) == noLimit {
			o.fail("undeleted", "%s shows %v, which %s deleted", d, x, w.by)
			break
		}
	}
	for _, w := range x.changes {
		if w.key == fieldDeleted && o.changeIsDue(x, w, d.account) {
			o.fail("undeleted", "%s shows %v, which %s deleted for everyone", d, x, w.by)
			break
		}
	}
	timed := x.timer.After > 0 && !x.timer.AfterRead && !x.scheduled
	if timed && time.Since(t.stored.until) > x.timer.After+opportunity {
		o.fail("unexpired", "%s shows %v after its timer of %v", d, x, x.timer.After)
	}
}

// mayReturn reports whether x may be shown after the deletion w. A clearing covers nothing that is sent afterwards.
func (o *oracle) mayReturn(x *message, t transfer, w write) bool {
	return w.key == byClearing && (x.resent.After(w.at) || o.repeatedLimit(x, t) != noLimit)
}

// mayBeGone reports whether a user's action or a timer may have removed x from a.
func mayBeGone(x *message, a *account) bool {
	return x.cleared[a] || x.withdrawn || x.deletedForEveryone() || x.mayHaveExpired(time.Now()) ||
		clockLimit(x, a) != noLimit
}

// mayHaveExpired reports whether a timer of x may have run out by a time.
func (x *message) mayHaveExpired(by time.Time) bool {
	age := by.Sub(x.queued)
	return x.timer.After > 0 && age >= x.timer.After || x.unseenTimer > 0 && age >= x.unseenTimer
}

// judgeArrival requires that some device of a has x if it is owed. compareSiblings covers the others.
func (o *oracle) judgeArrival(x *message, t transfer, a *account) {
	devices := o.devicesOf(a)
	has := func(d *device) bool { return o.views[d].readable(x) }
	if len(devices) == 0 || slices.ContainsFunc(devices, has) || mayBeGone(x, a) {
		return
	}
	// A device that learns of a block removes the messages that arrived after it, as its sibling dropped them.
	if blocks := a.blocks[x.from.account]; blocks != nil && blocks.overlaps(t.stored) {
		return
	}
	if o.journal.everShown(x, devices) {
		o.fail("vanished", "%v is no longer on any device of %s", x, a.name)
		return
	}
	if t.stored.until.Equal(never) {
		// Only its own device owes a message that was never acknowledged.
		sendable := !x.scheduled || entitled(transfer{t.from, t.to, span{x.queued, time.Now()}}, a)
		if to := x.to.account; x.scheduled && to != nil && !to.deletion.from.IsZero() {
			sendable = false // as after a block, its author gets a notice with the text
		}
		if slices.Contains(devices, x.from) && sendable && x.queued.Before(time.Now()) {
			o.fail("lost", "%v is on no device of its author", x)
		}
		return
	}
	if !entitled(t, a) || o.senderIsTold(x) && a != x.from.account || o.lostLimit(x, t, a) != noLimit {
		return
	}
	if o.unverifiedLimit(x, a) != noLimit {
		return
	}
	if !slices.ContainsFunc(devices, func(d *device) bool { return o.admissionLimit(d, x.to.group) == noLimit }) {
		return
	}
	t.from = o.senderOf(x)
	switch transferLimit(t, a) {
	case noLimit:
		o.fail("lost", "%v was acknowledged and is on no device of %s", x, a.name)
	case limitExpiry:
		received := o.journal.everShown(x, a.devices)
		if x.to.account == a && a != x.from.account && !received && o.onOwnDevice(x) != nil {
			o.fail("lost-silently", "%v expired undelivered and is %v", x, o.onOwnDevice(x).state)
		}
	}
}

// onOwnDevice returns x as the device that sent it shows it, or nil.
func (o *oracle) onOwnDevice(x *message) *shown {
	if !slices.Contains(o.members, x.from) || !o.views[x.from].readable(x) {
		return nil
	}
	return o.views[x.from].messages[x]
}

func (o *oracle) senderIsTold(x *message) bool {
	return slices.ContainsFunc(o.devicesOf(x.from.account), func(d *device) bool {
		return o.views[d].readable(x) && o.views[d].messages[x].state == client.StateFailed
	})
}

// judgeState requires that the author's devices tell the truth about the delivery of x.
func (o *oracle) judgeState(x *message, t transfer) {
	author := x.from.account
	arrived := slices.ContainsFunc(o.members, func(d *device) bool {
		return d.account != author && o.views[d].readable(x)
	})
	audience := x.to.account
	if audience == nil {
		audience = author
	}
	untilNow := transfer{t.from, t.to, span{x.queued, time.Now()}}
	mayFail := !entitled(untilNow, audience) || x.withdrawn || x.from.removed() || time.Since(x.queued) >= o.keep ||
		x.to.account != nil && x.to.account.replacedSince(x.queued)

	for _, d := range o.devicesOf(author) {
		if !o.views[d].readable(x) {
			continue
		}
		switch s := o.views[d].messages[x]; {
		case s.state == client.StateRead && !x.readBy[x.to.account]:
			o.fail("false-read", "%v is read on %s, but its recipient has not read it", x, d)
		case s.state == client.StateQueued && ageLimit(author, x) != noLimit && o.missedOutcome(x, d):
		case s.state == client.StateQueued && o.recipientLimit(x.to.account) != noLimit:
		case s.state == client.StateQueued && o.behindLimit(x) != noLimit:
		case s.state == client.StateQueued && abandonedSenderLimit(x) != noLimit:
		case s.state == client.StateQueued && o.admissionLimit(d, x.to.group) != noLimit:
		case s.state == client.StateQueued && o.companyLimit(d, x.to.group) != noLimit:
		case s.state == client.StateQueued && o.holdLimit(x) != noLimit:
		case s.state == client.StateQueued && !o.awaitsRejoin(d, x.to.group):
			o.fail("stuck", "%v is still queued on %s: %v", x, d, s.cause)
		case s.state == client.StateFailed && scheduleLimit(x, t, d) != noLimit:
		case s.state == client.StateFailed && o.audienceLimit(x, t, s) != noLimit:
		case s.state == client.StateFailed && missedResendLimit(x, d) != noLimit:
		case s.state == client.StateFailed && arrived && receiptLimit(x) == noLimit && o.resentLimit(t) == noLimit:
			o.fail("false-failure", "%v arrived and is failed on %s: %v", x, d, s.cause)
		case s.state == client.StateFailed && !mayFail:
			o.fail("needless-failure", "%v is failed on %s: %v", x, d, s.cause)
		}
	}
}

// missedOutcome reports whether a sibling of d has sent x and no longer shows it as queued.
func (o *oracle) missedOutcome(x *message, d *device) bool {
	return slices.ContainsFunc(o.devicesOf(d.account), func(e *device) bool {
		sender := e != d && (e == x.from || e == x.resentBy || x.scheduled)
		return sender && (!o.views[e].readable(x) || o.views[e].messages[x].state != client.StateQueued)
	})
}

// isEdit reports whether a change travels as an edit, which has the message's whole text.
func (w write) isEdit() bool { return w.key == fieldText || w.key == fieldResult }

// changeIsDue reports whether a must have applied a change of x.
func (o *oracle) changeIsDue(x *message, w write, a *account) bool {
	changer := w.by.account
	t := transfer{w.by, x.conversation(changer), sendingSpan(w.by, w.at)}
	// A change waits for its message, and is dropped from the queue together with it.
	t.stored.until = later(t.stored.until, o.journal.storedBy(x))
	if x.cleared[changer] || (x.withdrawn || x.mayHaveExpired(t.stored.until)) && a != changer {
		return false
	}
	if w.key == fieldPinned && x.to.group == nil && a != changer && !a.trusts[changer] {
		return false
	}
	if w.isEdit() && x.to.group != nil && a != changer && o.senderIsTold(x) {
		return false
	}
	sinceWritten := transfer{t.from, t.to, span{w.at, t.stored.until}}
	owed := entitled(sinceWritten, a)
	if x.to.group != nil && strings.HasPrefix(w.key, fieldVote) { // it passes a block
		owed = x.to.group.includes(sinceWritten, a)
	}
	compared := w.key == fieldDeleted || ageLimit(a, x) == noLimit
	return compared && owed && transferLimit(t, a) == noLimit && o.readmissionLimit(t, a) == noLimit
}

// racesDemotion reports whether a change of x may have been stored after a demotion that its device did not know of.
func racesDemotion(x *message, w write) bool {
	if x.to.group == nil {
		return false
	}
	at := x.to.group.member(w.by.account).demoted
	return !at.IsZero() && at.Before(sendingSpan(w.by, w.at).until) && w.at.Before(w.by.online.heldFor(opportunity, at))
}

// judgeContent requires that accounts that are owed all changes of x show it alike, and as it was written.
func (o *oracle) judgeContent(x *message) {
	o.judgeClosings(x)
	want := map[string]string{fieldText: x.firstText(), fieldPoll: x.poll, fieldReply: x.replyTo, fieldFiles: ""}
	if x.file != "" {
		want[fieldFiles] = "1"
	}
	changes := x.effectiveChanges()
	for _, w := range changes {
		delete(want, w.key)
	}
	for key, w := range settledValues(changes) {
		if key != fieldPinned || !racesDemotion(x, w) {
			want[key] = w.value
		}
	}

	versions := map[string][]*device{}
	for _, d := range o.members {
		excused := slices.ContainsFunc(changes, func(w write) bool {
			return !o.changeIsDue(x, w, d.account) || missedChangeLimit(d, x, w) != noLimit
		})
		if excused || x.deletedForEveryone() || !o.views[d].readable(x) {
			continue
		}
		got := o.views[d].messages[x].fields
		version := fmt.Sprint(got)
		versions[version] = append(versions[version], d)
		for _, key := range sortedKeys(want) {
			if got[key] != want[key] {
				o.fail("wrong-"+firstWord(key), "%s of %v on %s: got %q, want %q", key, x, d, got[key], want[key])
			}
		}
	}
	if len(versions) > 1 {
		o.fail("accounts-disagree", "%v is %s", x, describeAll(versions))
	}
}
