package statemachine

import (
	"encoding/binary"
	"math"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// limited returns the error for a store that exceeds a limit.
func limited(format string, args ...any) *fault.Error {
	err := fault.New(fault.Limited, "check quota", format, args...)
	err.RetryAfter = limitedFor
	return err
}

func mailboxFull(held, quota uint64) *fault.Error {
	err := limited("%s %d bytes of %d", reason.PrefixMailboxFull, held, quota)
	return err.Because(reason.MailboxFull, "detail", err.Detail)
}

// room checks that e fits within the mailbox's limits. The envelope that e replaces does not count; expired ones
// count until Expire removes them. Retired slots are evicted to make room in a group's mailbox, and strangers'
// messages in an inbox.
func (x *run) room(ns envelope.Namespace, rules envelope.Rules, e *mail) *fault.Error {
	h := x.box.head(ns)
	held, quota := x.share(ns)
	if rules.Keyed {
		if old := x.keyed(x.box.owner, ns, e.key); old != 0 {
			if o, ok := x.header(x.box.owner, ns, old); ok {
				h.count--
				h.bytes -= o.size()
				held -= o.size()
			}
		}
	}
	over := 0
	if rules.MaxEntries > 0 {
		over = max(int(h.count)+1-rules.MaxEntries, 0)
	}
	if over > 0 && ns == envelope.Certs && x.change == envelope.Recover {
		x.dropCerts(int(h.count) / 2)
		if x.protocol8() {
			x.dropContestsBefore(x.firstCert())
		}
		over = 0
	}
	want := held + e.size()
	switch {
	case h.seq == 0 && ns >= envelope.Application && len(x.box.heads) >= maxApplications:
		return limited("the mailbox uses %d namespaces, want at most %d", len(x.box.heads), maxApplications)
	case rules.MaxBytes > 0 && h.bytes+e.size() > uint64(rules.MaxBytes) && !x.changesKeys():
		return limited("%s holds %d bytes of %d", rules.Name, h.bytes, rules.MaxBytes)
	case over > 0 && ns != envelope.GroupSlots:
	case over == 0 && want <= quota:
		return nil
	case x.box.group != nil && x.dropRetired(over, want-min(want, quota), e.key):
		return nil
	}
	if over > 0 {
		return limited("%s holds %d envelopes, want at most %d", rules.Name, h.count, rules.MaxEntries)
	}
	if ns == envelope.Inbox {
		return limited("the inbox is full") // do not reveal usage to the sender
	}
	return mailboxFull(held, quota)
}

// share returns the bytes in use and the quota of the pool that ns belongs to. In an account's mailbox the
// inbox has one half and the owner the other, so that neither can block the other. A quarter is reserved for
// key material, so that messages cannot prevent the removal of a device or member.
func (x *run) share(ns envelope.Namespace) (held, quota uint64) {
	if x.inVersion1 {
		return x.version1Share(ns)
	}
	held, quota = x.box.bytes, x.config.QuotaBytes
	inbox := x.box.head(envelope.Inbox).bytes
	switch {
	case ns == envelope.Inbox:
		return inbox - x.box.strangers.bytes, quota / 2 // strangers' messages can be evicted
	case ns == envelope.Staged: // it has a limit of its own, so that a small quota prevents no repair
		return 0, math.MaxUint64
	case x.limitedByCount(ns):
		return 0, math.MaxUint64
	case !ns.IsGroup() && ns != envelope.Blobs: // a one-time mailbox holds blobs and nothing else
		held -= inbox
		if x.protocol5() {
			held -= x.box.head(envelope.Sync).bytes // it has a pool of its own
		}
		quota -= quota / 2
		switch {
		case x.changesKeys():
			return held, quota + x.keyChangeAllowance(quota)
		case ns >= envelope.Application: // the account's devices cannot tell what to delete there
			return held, quota / 2
		}
	}
	switch ns {
	case envelope.Certs, envelope.Days, envelope.Devices, envelope.Vault, envelope.Contest, envelope.Access,
		envelope.Blobs, envelope.GroupLog, envelope.GroupSlots:
		return held, quota
	}
	return held, quota - quota/4
}

// changesKeys reports whether the request is atomic and changes the authority of an account's mailbox.
func (x *run) changesKeys() bool { return x.change != 0 && x.whole }

// keyChangeAllowance returns how far a key change may exceed the owner's half of the quota, so that a device
// that has filled the half cannot block its own removal. Repeated rotations can fill another eighth; one more
// eighth is reserved for recovery with the phrase, which takes precedence. From protocol 8 on, no key change needs it.
func (x *run) keyChangeAllowance(half uint64) uint64 {
	if x.change == envelope.Recover {
		return half / 4
	}
	return half / 8
}

// dropCerts removes the n oldest certificates. A recovery starts a new chain, so earlier ones are not needed.
// Otherwise a device that has filled the log could block all further key changes.
func (x *run) dropCerts(n int) {
	for ; n > 0; n-- {
		k := x.r.NextKey(TableMail, x.box.owner.key(), mailKey(x.box.owner, envelope.Certs, 0))
		o, ns, seq, ok := splitMailKey(k)
		if !ok || ns != envelope.Certs {
			return
		}
		e, ok := x.header(o, ns, seq)
		if !ok {
			x.r.Fail(damaged("certificate", k))
			return
		}
		x.m.remove(x.box, ns, seq, &e)
	}
}

// percentFull returns the percentage in use of the quota for messages. Before protocol 5, where copies do not give
// way, it is that of the quota for an account's own devices if that is higher.
func (x *run) percentFull() (percent uint8) {
	for _, ns := range []envelope.Namespace{envelope.Inbox, envelope.Sync, envelope.GroupMail} {
		if !x.box.serves(ns) || ns == envelope.Sync && x.protocol5() {
			continue
		}
		held, quota := x.share(ns)
		if p, ok := x.pool(ns); ok {
			held, quota = x.box.head(ns).bytes, p.bytes
		}
		percent = max(percent, uint8(min(held*100/max(quota, 1), 100)))
	}
	return percent
}

// unsolicited reports whether the signer counts as a stranger in the inbox because it has no access key.
func (x *run) unsolicited() bool { return x.who != authority && x.who != contact }

// evictStrangers drops strangers' messages, oldest first, until e fits in the inbox. room has checked that it
// can fit. Their dup rows are deleted too, so that cheap messages leave no state behind.
func (x *run) evictStrangers(e *mail) {
	most := usage{envelope.MaxStrangers, envelope.MaxStrangerBytes}
	for {
		s := &x.box.strangers
		full := x.box.head(envelope.Inbox).bytes+e.size() > x.config.QuotaBytes/2
		if x.unsolicited() {
			full = full || s.count >= most.count || s.bytes+e.size() > most.bytes
		}
		if !full || s.count == 0 {
			return
		}
		_, p := x.r.Next(TableKey, strangerKey(x.box.owner, 0))
		if len(p) != 8 {
			x.r.Fail(damaged("stranger's message", x.box.owner.key()))
			return
		}
		old, ok := x.header(x.box.owner, envelope.Inbox, envelope.Seq(binary.BigEndian.Uint64(p)))
		d, known := x.dup(x.box.owner, old.hash)
		if !ok || !known {
			x.r.Fail(damaged("stranger's message", p))
			return
		}
		x.m.forget(x.box, old.hash, d)
	}
}

// strangerKey is the key of a row of TableKey for a stranger's message: the inbox has no keys, so its rows
// there are free to list these messages in their order.
func strangerKey(o owner, seq envelope.Seq) []byte {
	var key [envelope.KeySize]byte
	binary.BigEndian.PutUint64(key[8:], uint64(seq))
	return keyKey(o, envelope.Inbox, key)
}

// markStranger counts a message that was just inserted as a stranger's; the caller saves box.
func (m *Machine) markStranger(box *mailbox, seq envelope.Seq, e *mail) {
	m.tx.Insert(TableKey, strangerKey(box.owner, seq), binary.BigEndian.AppendUint64(nil, uint64(seq)))
	box.strangers.count++
	box.strangers.bytes += e.size()
}

// unmarkStranger undoes markStranger if the message was a stranger's.
func (m *Machine) unmarkStranger(box *mailbox, seq envelope.Seq, e *header) {
	k := strangerKey(box.owner, seq)
	if m.tx.Get(TableKey, k) == nil {
		return
	}
	m.tx.Delete(TableKey, k)
	box.strangers.count--
	box.strangers.bytes -= e.size()
}

// difficulty returns the proof-of-work bits required of a stranger's message to box: the swarm's setting while
// strangers use at most a quarter of their limit, then one more for each further eighth.
func (v *View) difficulty(box *mailbox) uint8 {
	bits := v.config.StampDifficulty
	if bits == 0 || box == nil {
		return bits
	}
	eighths := max(uint64(box.strangers.count)*8/envelope.MaxStrangers, box.strangers.bytes*8/envelope.MaxStrangerBytes)
	return bits + uint8(min(max(eighths, 2)-2, envelope.MaxRise))
}
