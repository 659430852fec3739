package model

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// The files limits*_test.go hold every excuse that the oracle accepts. LIMITS.md states them in words.

// A limit is a documented exception to the promises.
type limit string

const (
	noLimit limit = ""

	limitExpiry        limit = "Expiry"
	limitFullMailbox   limit = "Full mailbox"
	limitRemovedSender limit = "Removed sender"
	limitWithdrawn     limit = "Withdrawn message" // see message.withdrawn
	limitLostDevices   limit = "Lost devices"
	limitFormerMember  limit = "Former member"
	limitNoHistory     limit = "No history"
	limitOldMessage    limit = "Old message"
	limitRejoin        limit = "Rejoin"
	limitRestore       limit = "Restore"
	limitAbsence       limit = "Absence"
	limitWrongClock    limit = "Wrong clock"
)

var limits = []limit{limitExpiry, limitFullMailbox, limitRemovedSender, limitWithdrawn, limitLostDevices,
	limitFormerMember, limitNoHistory, limitOldMessage, limitRejoin,
	limitRestore, limitAbsence, limitWrongClock}

const (
	// opportunity is how long a device must have been online before it is blamed for not sending or fetching.
	opportunity = time.Minute
	// linkMargin is how long after a link a message still counts as history, because clocks differ.
	linkMargin = time.Second
	// rejoinInterval is the longest time after which a member repeats its request to rejoin.
	rejoinInterval = 25 * time.Hour
	// window is how far back devices compare their conversations.
	window = 90 * day
)

// A transfer is a message, or a change to one, on its way through the nodes.
type transfer struct {
	from   *device
	to     peer
	stored span // it was stored at some time in this span
}

// sendingSpan returns the span in which d stored what it queued at a time. The span ends in never if d was
// removed first.
func sendingSpan(d *device, queued time.Time) span {
	s := span{d.connected.heldFor(0, queued), d.online.heldFor(opportunity, queued)}
	if !d.gone() {
		s.until = earlier(s.until, time.Now())
	}
	return storedAgain(d, s)
}

// replayTime is how long a device needs to repeat the group changes of one that does not return.
const replayTime = 7 * time.Minute

// unsettled returns the span from a restore until all devices had the opportunity to store their data again.
func (m *model) unsettled(r rollback) span {
	s := span{r.lost.until, r.lost.until}
	for _, d := range m.devices() {
		if !d.gone() && d.born.Before(s.from) {
			s.until = later(s.until, d.online.heldFor(replayTime, s.from))
		}
	}
	s.until = earlier(s.until, time.Now())
	return s
}

// storedAgain extends the span in which d stored something, if a restore may have made d store it again.
func storedAgain(d *device, s span) span {
	for _, r := range d.model.rollbacks {
		after := d.model.unsettled(r)
		if s.until.Equal(never) || !(spans{s}).overlaps(span{r.lost.from, after.until}) {
			continue
		}
		again := d.online.heldFor(opportunity, after.until)
		if !d.gone() {
			again = earlier(again, time.Now())
		}
		s.until = later(s.until, again)
	}
	return s
}

// undoneLimit returns the limit by which a removal or an admission at a time did not apply to a transfer.
func (m *model) undoneLimit(at time.Time, t transfer) limit {
	for _, r := range m.rollbacks {
		// A change is noted up to the opportunity before or after it is stored.
		lost := spans{{r.lost.from.Add(-opportunity), r.lost.until.Add(opportunity)}}
		if lost.overlaps(span{at, at}) && (spans{t.stored}).overlaps(m.unsettled(r)) {
			return limitRestore
		}
	}
	return noLimit
}

// undoneRemovalLimit is undoneLimit for the ends of a membership.
func (m *model) undoneRemovalLimit(s *membership, t transfer) limit {
	if slices.ContainsFunc(s.possible, func(p span) bool { return m.undoneLimit(p.until, t) != noLimit }) {
		return limitRestore
	}
	return noLimit
}

// resentLimit returns the limit by which t may have been stored a second time, for the readers of that time.
func (m *model) resentLimit(t transfer) limit {
	for _, r := range m.rollbacks {
		if (spans{t.stored}).overlaps(span{r.lost.from, m.unsettled(r).until}) {
			return limitRestore
		}
	}
	return noLimit
}

// lostLimit returns the limit by which a restore may have taken x from an account: nobody who had it could store
// it again.
func (m *model) lostLimit(x *message, t transfer, a *account) limit {
	removed := filter(a.devices, (*device).gone)
	if m.resentLimit(t) != noLimit && (mayBeGone(x, x.from.account) || m.journal.everShown(x, removed)) {
		return limitRestore
	}
	return m.readmissionLimit(t, a)
}

// readmissionLimit returns the limit by which a may have missed t while it was being invited again.
func (m *model) readmissionLimit(t transfer, a *account) limit {
	if g := t.to.group; g != nil && m.rebased() {
		if period, ok := g.member(a).certain.covering(t.stored); ok {
			return m.undoneLimit(period.from, t)
		}
	}
	return noLimit
}

// undoneBackupLimit returns the limit by which a restore took b from the cluster, and its device could not write it again
// before the recovery from which d descends.
func (m *model) undoneBackupLimit(b historyBackup, d *device) limit {
	for _, r := range m.rollbacks {
		lost := b.at.After(r.lost.from) && b.at.Before(r.lost.until)
		if lost && b.by.online.heldFor(opportunity, r.lost.until.Add(backupInterval)).After(d.root().born) {
			return limitRestore
		}
	}
	return noLimit
}

// undoneDeletionLimit returns the limit by which a restore has brought a deleted account back.
func (m *model) undoneDeletionLimit(a *account) limit {
	if slices.ContainsFunc(m.rollbacks, func(r rollback) bool { return spans{a.deletion}.overlaps(r.lost) }) {
		return limitRestore
	}
	return noLimit
}

// undoneStandingLimit returns the limit by which a removed device is in its account again: a restore has undone its removal, and
// no device that knows of that has come since.
func (m *model) undoneStandingLimit(d *device) limit {
	for _, r := range m.rollbacks {
		returned := func(e *device) bool { return !e.removed() && e.online.heldFor(opportunity, r.lost.until).Before(never) }
		if (spans{r.lost}).overlaps(span{d.removedAt, d.removedAt}) && !slices.ContainsFunc(d.account.devices, returned) {
			return limitRestore
		}
	}
	return noLimit
}

// writeLimit returns the limit by which an account may lose what one of its devices wrote at a time.
func writeLimit(d *device, at time.Time) limit {
	if sendingSpan(d, at).until.Equal(never) {
		return limitRemovedSender
	}
	return noLimit
}

// blockLimit returns the limit by which d may never have learned of the block that applied to x.
func blockLimit(d *device, x *message) limit {
	for _, w := range slices.Backward(d.account.blockings) {
		if w.key == x.from.account.name && w.at.Before(x.queued) && d.born.After(x.queued) {
			return writeLimit(w.by, w.at)
		}
	}
	return noLimit
}

// attemptTime is how long a device keeps trying to store a message before it checks again that it may.
const attemptTime = 20 * time.Second

// attemptLimit returns the limit by which x may have been stored after the removal of its device.
func attemptLimit(x *message, t transfer) limit {
	if x.underWay && x.queued.Before(x.from.removedAt) && t.stored.from.Sub(x.queued) < attemptTime {
		return limitRemovedSender
	}
	return noLimit
}

// retention returns how long nodes keep the messages to a peer.
func (m *model) retention(to peer) time.Duration {
	if to.group != nil {
		return max(m.keep, 30*day)
	}
	return m.keep
}

// receiptMemory returns how long a recipient can tell whether a message has arrived.
func (m *model) receiptMemory() time.Duration { return max(m.keep+30*day, 60*day) }

// repetitionLimit returns the limit by which x was stored a second time when it was acknowledged: its sender had
// missed the first acknowledgement, and the nodes had dropped the message since.
func repetitionLimit(x *message, stored, acknowledged time.Time) limit {
	if acknowledged.Sub(stored) >= x.from.model.retention(x.to) {
		return limitExpiry
	}
	return noLimit
}

// transferLimit returns the limit by which all devices of a may lack t.
func transferLimit(t transfer, a *account) limit {
	if t.from.account == a && !t.from.gone() {
		return noLimit
	}
	if t.stored.until.Equal(never) {
		return limitRemovedSender
	}
	if t.from.account == a && writeLimit(t.from, t.stored.until) != noLimit {
		return limitRemovedSender // before it stored the copy for its siblings
	}
	anyCouldFetch := func(deadline time.Time) bool {
		return slices.ContainsFunc(a.current(), func(d *device) bool { return couldFetch(d, t, deadline) })
	}
	if !anyCouldFetch(never) {
		return limitLostDevices
	}
	if g := t.to.group; g != nil {
		period, ok := g.member(a).certain.covering(t.stored)
		if !ok || !anyCouldFetch(period.until) {
			return limitFormerMember
		}
	}
	if !anyCouldFetch(t.stored.from.Add(t.from.model.keep)) {
		return limitExpiry
	}
	if !anyCouldFetch(clearedAt(t)) {
		return limitFullMailbox
	}
	return noLimit
}

// clearedAt returns the earliest time at which an admin may have deleted t from the nodes, or never.
func clearedAt(t transfer) time.Time {
	if g := t.to.group; g != nil {
		for _, s := range g.cleared {
			if s.until.After(t.stored.from) {
				return s.from
			}
		}
	}
	return never
}

// couldFetch reports whether d had the opportunity to get t before a deadline, from the nodes or with the
// history of the device that linked it.
func couldFetch(d *device, t transfer, deadline time.Time) bool {
	if d.born.Before(t.stored.from) {
		return d.online.heldFor(opportunity, t.stored.until).Before(deadline)
	}
	if d.parent == nil || d.noHistory || !couldFetch(d.parent, t, earlier(deadline, d.born)) {
		return false
	}
	historySent := d.parent.online.heldFor(opportunity, d.born)
	return d.online.heldFor(opportunity, historySent).Before(d.born.Add(day))
}

// historyLimit returns the limit by which d may lack x although a sibling has it.
func historyLimit(d *device, x *message) limit {
	if x.queued.Before(d.floor()) {
		return limitNoHistory
	}
	return noLimit
}

// missedChangeLimit returns the limit by which d may lack a change of x that its siblings have: they send it no
// repairs for messages from before its link.
func missedChangeLimit(d *device, x *message, w write) limit {
	t := transfer{w.by, x.conversation(w.by.account), sendingSpan(w.by, w.at)}
	if w.by == d || couldFetch(d, t, earlier(t.stored.from.Add(t.from.model.keep), clearedAt(t))) {
		return noLimit
	}
	return historyLimit(d, x)
}

// hiddenLimit returns the limit by which d may hide a conversation that a notice has shown again on its sibling.
func (o *oracle) hiddenLimit(d, sibling *device, fact string) limit {
	conversation, ok := strings.CutPrefix(fact, "hidden ")
	last := o.views[sibling].lastAt[conversation]
	if ok && o.views[d].facts[fact] != "" && !last.IsZero() && last.Before(d.floor()) {
		return limitNoHistory
	}
	return noLimit
}

// receiptLimit returns the limit by which x may count as failed although it arrived.
func receiptLimit(x *message) limit {
	age, to, retention := time.Since(x.queued), x.to.account, x.from.model.keep
	if to != nil && age >= retention && (!to.trusts[x.from.account] || age >= x.from.model.receiptMemory()) {
		return limitExpiry
	}
	if to != nil && age >= retention && x.from.account.blockedSince(to, x.queued.Add(retention)) {
		return limitExpiry // a blocked account is not asked to repeat an expired receipt
	}
	if to != nil && !to.trusts[x.from.account] { // no receipt replaces the copy that the siblings lack
		return writeLimit(x.from, x.queued)
	}
	return noLimit
}

// unverifiedLimit returns the limit by which a shows x as an unverified request: only a removed device had the
// certificates of its sender.
func (o *oracle) unverifiedLimit(x *message, a *account) limit {
	if x.to.account != a || a.trusts[x.from.account] || !slices.ContainsFunc(a.devices, (*device).gone) {
		return noLimit
	}
	for _, d := range o.devicesOf(a) {
		if o.views[d].claimed[x.from.account.name].After(x.queued) {
			return limitLostDevices
		}
	}
	return noLimit
}

// scheduleLimit returns the limit by which d may send a scheduled group message again, without the keys to see that
// it has arrived: a recovery excluded its sender before that took it off the schedule.
func scheduleLimit(x *message, t transfer, d *device) limit {
	if x.scheduled && x.to.group != nil && d.root() != x.from.root() {
		return writeLimit(x.from, t.stored.from)
	}
	return noLimit
}

// ageLimit returns the limit by which the devices of a may differ about x.
func ageLimit(a *account, x *message) limit {
	if len(a.devices) > 1 && time.Since(x.queued) >= window {
		return limitOldMessage
	}
	return noLimit
}

// missedResendLimit returns the limit by which d may not know that a sibling has resent x.
func missedResendLimit(x *message, d *device) limit {
	if x.resentBy != nil && x.resentBy != d && time.Since(x.resent) >= window {
		return limitOldMessage
	}
	return noLimit
}

// repeatedLimit returns the limit by which x may return after a clearing: a restore has made its sender store it again, long after.
func (m *model) repeatedLimit(x *message, t transfer) limit {
	if m.resentLimit(t) != noLimit && sendingSpan(x.from, x.queued).until.Sub(x.queued) >= window {
		return limitOldMessage
	}
	return noLimit
}

// draftLimit returns the limit by which d may lack a draft that a sibling has.
func draftLimit(d *device, text string) limit {
	before := func(w write) bool { return w.value == text && w.at.Before(d.floor()) }
	if slices.ContainsFunc(d.account.drafts, before) {
		return limitNoHistory
	}
	return noLimit
}

// fileLimit returns the limit by which the file of x may be gone from the nodes.
func fileLimit(x *message) limit {
	uploaded := sendingSpan(x.from, x.queued)
	if time.Since(uploaded.from) >= x.from.model.keep {
		return limitExpiry
	}
	for _, r := range x.from.model.rollbacks {
		if (spans{uploaded}).overlaps(r.lost) && (x.from.gone() || mayBeGone(x, x.from.account)) {
			return limitRestore
		}
	}
	return noLimit
}

// recipientLimit returns the limit by which mail to a, which may be nil, stays queued: it has no day key left, or has never come
// to a continued cluster.
func (m *model) recipientLimit(a *account) limit {
	if a == nil {
		return noLimit
	}
	if time.Since(a.absentSince()) >= m.keep || m.stayedAway(a) {
		return limitAbsence
	}
	for _, r := range m.rollbacks {
		if (spans{{r.lost.from, r.lost.until.Add(opportunity)}}).overlaps(span{a.absentSince(), a.absentSince()}) {
			return limitAbsence // the cluster has lost its day keys, and nobody else can make them
		}
	}
	return noLimit
}

// stayedAway reports whether a has never connected to a continued cluster.
func (m *model) stayedAway(a *account) bool {
	deleted := a.isDeleted && a.deletion.from.Before(m.continuedAt())
	return deleted || a.absentSince().Before(m.continuedAt())
}

// continuedAt returns when the cluster was last continued, or the zero time.
func (m *model) continuedAt() (at time.Time) {
	for _, r := range m.rollbacks {
		if r.continued {
			at = r.lost.until
		}
	}
	return at
}

// abandonedSenderLimit returns the limit by which its siblings show x as queued: its device is never opened again.
func abandonedSenderLimit(x *message) limit {
	if x.from.abandoned() && !x.from.removed() && writeLimit(x.from, x.queued) != noLimit {
		return limitAbsence
	}
	return noLimit
}

// backupWriterLimit returns the limit by which the backup of a is not updated: only abandoned devices have its key.
func backupWriterLimit(a *account) limit {
	hasKey := func(d *device) bool { return d.limitedBy == nil }
	unused := func(d *device) bool { return hasKey(d) && d.abandoned() && !d.removed() }
	if slices.ContainsFunc(a.devices, unused) && !slices.ContainsFunc(a.current(), hasKey) {
		return limitAbsence
	}
	return noLimit
}

// clockLimit returns the limit by which a may have erased x early: one of its devices ran with a clock that was past the
// timer of x, and had no answer from the cluster.
func clockLimit(x *message, a *account) limit {
	for _, d := range a.devices {
		for _, ahead := range d.clockAhead {
			ahead.until = earlier(ahead.until, time.Now())
			ahead.from = later(ahead.from, x.queued)
			if ahead.from.Before(ahead.until) && x.mayHaveExpired(ahead.until.Add(d.furthestAhead)) && d.unanswered.overlaps(ahead) {
				return limitWrongClock
			}
		}
	}
	return noLimit
}

func TestLimitsAreTheDocumentedOnes(t *testing.T) {
	for path, heading := range map[string]string{"../../docs/internals/guarantees.md": "\n## Limits of convergence\n", "LIMITS.md": "\n"} {
		document, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		_, section, _ := strings.Cut(string(document), heading)
		section, _, _ = strings.Cut(section, "\n## ")
		var documented []limit
		for _, item := range strings.Split(section, "\n- **")[1:] {
			name, _, _ := strings.Cut(item, ".**")
			documented = append(documented, limit(name))
		}
		if !slices.Equal(documented, limits) {
			t.Errorf("%s: got the limits %q, want %q", path, documented, limits)
		}
	}
}
