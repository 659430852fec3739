package statemachine

import (
	"encoding/binary"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// What strangers may have in an inbox. Past it their oldest message goes for the newest.
const (
	maxStrangers     = 200
	maxStrangerBytes = 1 << 20
)

// room checks what the mailbox may hold. What e replaces does not count; what has expired does until Expire
// took it. In a group's mailbox retired slots make room, in an inbox strangers' messages do.
func (x *run) room(ns envelope.Namespace, rules envelope.Rules, e *mail) *fault.Error {
	limited := func(format string, args ...any) *fault.Error {
		err := fault.New(fault.Limited, "check quota", format, args...)
		err.RetryAfter = limitedFor
		return err
	}
	h := x.box.head(ns)
	held, quota := x.share(ns)
	if rules.Keyed {
		if old := x.keyed(x.box.owner, ns, e.key); old != 0 {
			if o, ok := x.mail(x.box.owner, ns, old); ok {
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
		return limited("the inbox is full") // a stranger is not told how full
	}
	return limited("the mailbox holds %d bytes of %d", held, quota)
}

// share returns how much of the quota ns may use together with others, and what these hold, bytes. Of an
// account's mailbox mail has one half and its owner the other: neither is ever refused because of the other.
// What is not about keys leaves a quarter to what is, so that no message keeps a device or a member from
// being removed.
func (x *run) share(ns envelope.Namespace) (held, quota uint64) {
	if x.legacy {
		return x.legacyShare(ns)
	}
	held, quota = x.box.bytes, x.config.QuotaBytes
	inbox := x.box.head(envelope.Inbox).bytes
	switch {
	case ns == envelope.Inbox:
		return inbox - x.box.strangers.bytes, quota / 2 // strangers' messages make room
	case !ns.IsGroup() && ns != envelope.Blobs: // a one-time mailbox holds blobs and nothing else
		held -= inbox
		quota -= quota / 2
		switch {
		case x.changesKeys():
			return held, quota + x.keyChangeAllowance(quota)
		case ns >= envelope.Application: // no device of the account knows what to delete there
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

// changesKeys reports whether the request changes the authority of an account's mailbox, or nothing.
func (x *run) changesKeys() bool { return x.change != 0 && x.whole }

// keyChangeAllowance returns how much more than its half of the quota a change of the keys may fill: a device
// that has filled the half does not keep others from removing it. One that changes the keys again and again
// fills an eighth more; as much is left to the phrase, which outranks it.
func (x *run) keyChangeAllowance(half uint64) uint64 {
	if x.change == envelope.Recover {
		return half / 4
	}
	return half / 8
}

// dropCerts removes the n oldest certificates. A recovery begins a chain: nobody needs what lies before it,
// and a device that has filled the log would keep the account from changing its keys ever again.
func (x *run) dropCerts(n int) {
	for ; n > 0; n-- {
		k, _ := x.r.Next(TableMail, mailKey(x.box.owner, envelope.Certs, 0))
		o, ns, seq, ok := splitMailKey(k)
		if !ok || o != x.box.owner || ns != envelope.Certs {
			return
		}
		e, ok := x.mail(o, ns, seq)
		if !ok {
			x.r.Fail(damaged("certificate", k))
			return
		}
		x.m.remove(x.box, ns, seq, &e)
	}
}

// percentFull returns the percentage in use of the fuller quota: that for mail, or that for an account's own
// devices.
func (x *run) percentFull() (percent uint8) {
	for _, ns := range []envelope.Namespace{envelope.Inbox, envelope.Sync, envelope.GroupMail} {
		if x.box.serves(ns) {
			held, quota := x.share(ns)
			percent = max(percent, uint8(min(held*100/max(quota, 1), 100)))
		}
	}
	return percent
}

// unsolicited reports whether what the party stores in the inbox is a stranger's: it shows no access key.
func (x *run) unsolicited() bool { return x.who != authority && x.who != contact }

// evictStrangers drops strangers' messages, the oldest first, until e has room in the inbox. room has checked
// that it can have it. They are forgotten whole: what cost its sender little leaves nothing behind.
func (x *run) evictStrangers(e *mail) {
	most := usage{maxStrangers, maxStrangerBytes}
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
		old, ok := x.mail(x.box.owner, envelope.Inbox, envelope.Seq(binary.BigEndian.Uint64(p)))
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
func (m *Machine) unmarkStranger(box *mailbox, seq envelope.Seq, e *mail) {
	k := strangerKey(box.owner, seq)
	if m.tx.Get(TableKey, k) == nil {
		return
	}
	m.tx.Delete(TableKey, k)
	box.strangers.count--
	box.strangers.bytes -= e.size()
}

// difficulty returns the bits of work that a stranger's message to box costs: those of the swarm while at
// most a quarter of what strangers may have there is full, then one more for each further eighth.
func (v *View) difficulty(box *mailbox) uint8 {
	bits := v.config.StampDifficulty
	if bits == 0 || box == nil {
		return bits
	}
	eighths := max(uint64(box.strangers.count)*8/maxStrangers, box.strangers.bytes*8/maxStrangerBytes)
	return bits + uint8(min(max(eighths, 2)-2, envelope.MaxRise))
}
