package statemachine

import (
	"encoding/binary"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// idleFor is how long a mailbox is kept after the last write that its authority, or a member of its group, signed.
const idleFor = 400 * dayMS

// maxDormant is the most that an account's mailbox may hold, besides mail and certificates, to be kept for longer than
// idleFor. A full vault takes 8 MiB.
const maxDormant = 11 << 20

// keptUntil returns when box is removed unless it is used. A removal that takes several commands begins with the mail
// and the certificates, so that the result stays the same.
func (m *Machine) keptUntil(box *mailbox) unixms.Time {
	certs := box.head(envelope.Certs)
	if !m.protocol5() || certs.count == 0 || box.bytes-certs.bytes-box.head(envelope.Inbox).bytes > maxDormant {
		return box.signedAt + idleFor
	}
	return box.signedAt + idleFor + unixms.Time(max(m.config.IdleYears, 1)-1)*366*dayMS
}

// expire removes up to limit rows (at least one) that are due by upTo, earliest first.
func (m *Machine) expire(upTo unixms.Time, limit int) Result {
	limit = max(limit, 1)
	var res Result
	if m.config.frozen() {
		return res // both swarms must keep identical rows
	}
	var box *mailbox // cached: consecutive rows often belong to one mailbox
	flush := func() {
		if box == nil {
			return
		}
		m.save(box)
		if m.spent(box) {
			res.Events = append(res.Events, m.drop(box))
		}
		box = nil
	}
	for {
		k, value := m.r.Next(TableDue, nil)
		if len(k) != 8+ownerSize+8 {
			break
		}
		at, o := unixms.Time(binary.BigEndian.Uint64(k)), ownerOf(k[8:])
		seq := envelope.Seq(binary.BigEndian.Uint64(k[8+ownerSize:]))
		if at > upTo {
			break
		}
		if res.Expired >= limit {
			res.More = true
			break
		}
		res.Expired++
		if box == nil || box.owner != o {
			flush()
			box = m.mailboxOf(o)
		}
		switch {
		case box == nil:
			m.tx.Delete(TableDue, append([]byte(nil), k...)) // Fail was called, so this is discarded
		case seq == 0:
			if until := m.keptUntil(box); until > upTo {
				at = min(until, max(upTo, box.signedAt)+idleFor) // the operator may lower idle-years
				m.tx.Delete(TableDue, append([]byte(nil), k...))
				m.tx.Put(TableDue, dueKey(at, o, 0), []byte{})
				box.idleAt = at
				continue
			}
			n, gone := m.empty(box, limit-res.Expired)
			res.Expired += n
			if gone {
				res.Events = append(res.Events, m.drop(box))
				box = nil
			}
		default:
			var h shortHash
			copy(h[:], value)
			if d, ok := m.dup(o, h); ok && d.seq == seq && d.until == at {
				m.forget(box, h, d)
			} else {
				m.r.Fail(damaged("due row", k))
				m.tx.Delete(TableDue, append([]byte(nil), k...))
			}
		}
	}
	flush()
	return res
}

// mailboxOf returns the mailbox of an owner number.
func (m *Machine) mailboxOf(o owner) *mailbox {
	id := m.r.Get(TableName, o.key())
	if len(id) != 32 {
		m.r.Fail(damaged("owner", o.key()))
		return nil
	}
	return m.mailbox(ident.MailboxID(id))
}

// empty removes at most limit envelopes of box and reports whether none is left.
func (m *Machine) empty(box *mailbox, limit int) (n int, done bool) {
	for ; ; n++ {
		o, ns, seq, ok := splitMailKey(m.r.NextKey(TableMail, box.owner.key(), box.owner.key()))
		if !ok {
			return n, true
		}
		if n >= limit {
			return n, false
		}
		e, ok := m.header(o, ns, seq)
		if !ok {
			return n, true
		}
		m.remove(box, ns, seq, &e)
	}
}

// spent reports whether box is empty and can be dropped: it is a username's mailbox, or a one-time mailbox,
// which held file chunks and has no account certificate.
func (m *Machine) spent(box *mailbox) bool {
	oneTime := box.head(envelope.Blobs).seq != 0 || box.head(envelope.Staged).seq != 0
	return box.count == 0 && (box.isName() || oneTime && box.certsHead() == 0)
}

// drop removes the remaining rows of a mailbox that has no envelopes.
func (m *Machine) drop(box *mailbox) Event {
	for {
		k, p := m.r.Next(TableDup, box.owner.key())
		if !hasPrefix(k, box.owner) {
			break
		}
		if d, ok := decodeDup(p); ok {
			m.tx.Delete(TableDue, dueKey(d.until, box.owner, d.seq))
		}
		m.tx.Delete(TableDup, append([]byte(nil), k...))
	}
	for _, t := range []Table{TablePast, TableGroupKey} {
		for {
			k, _ := m.r.Next(t, box.owner.key())
			if !hasPrefix(k, box.owner) {
				break
			}
			m.tx.Delete(t, append([]byte(nil), k...))
		}
	}
	if box.group != nil {
		m.tx.Delete(TableGroup, box.owner.key())
	}
	m.tx.Delete(TableDue, dueKey(box.idleAt, box.owner, 0))
	m.tx.Delete(TableName, box.owner.key())
	m.tx.Delete(TableOwn, OwnKey(box.id))
	m.addSlot(box.id, func(s *SlotState) { s.Mailboxes-- })
	return Event{Kind: Dropped, Mailbox: box.id}
}
