package statemachine

import (
	"bytes"
	"encoding/binary"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// Lost is a row of TableMail whose value a disk has destroyed.
type Lost struct {
	Key  []byte
	Size int // of its value
}

// Forget removes envelopes as if they had never been stored, without reading them. lost is in the order of its keys.
// It is no command, so only the last copy of a swarm may call it.
//
// Authorities and heads stay. A certificate takes the rest of its log with it, which could pass for an older chain.
func (m *Machine) Forget(lost []Lost) {
	slots := make(map[ident.Slot]bool)
	for len(lost) > 0 {
		o, n := ownerOf(lost[0].Key), 0
		for n < len(lost) && hasPrefix(lost[n].Key, o) {
			n++
		}
		box := m.mailboxOf(o)
		if box == nil {
			return // Fail was called
		}
		m.forgetIn(box, lost[:n])
		slots[box.id.Slot()] = true
		lost = lost[n:]
	}
	for slot := range slots {
		m.recomputeDigest(slot)
	}
}

// forgetIn removes lost envelopes of one mailbox. The other tables have what remove needs of them.
func (m *Machine) forgetIn(box *mailbox, lost []Lost) {
	known := make(map[string]*header, len(lost)) // by key in TableMail
	for _, l := range lost {
		known[string(l.Key)] = new(header)
	}
	m.eachIn(TableDup, box.owner.key(), func(k, v []byte) {
		d, _ := decodeDup(v)
		if e := known[string(mailKey(box.owner, d.ns, d.seq))]; e != nil {
			e.hash, e.expiry = shortHash(k[ownerSize:]), d.until
		}
	})
	m.eachIn(TableKey, box.owner.key(), func(k, v []byte) {
		ns, seq := envelope.Namespace(binary.BigEndian.Uint16(k[ownerSize:])), binary.BigEndian.Uint64(v)
		if e := known[string(mailKey(box.owner, ns, envelope.Seq(seq)))]; e != nil {
			copy(e.key[:], k[ownerSize+2:])
		}
	})
	certs := box.head(envelope.Certs).count
	for _, l := range lost {
		_, ns, seq, _ := splitMailKey(l.Key)
		e := known[string(l.Key)]
		e.length = l.Size - mailHeader
		m.erase(box, ns, seq, e)
	}
	if box.head(envelope.Certs).count < certs {
		m.forgetCerts(box)
	}
	m.save(box)
}

// forgetCerts empties a certificate log that has only readable envelopes.
func (m *Machine) forgetCerts(box *mailbox) {
	m.eachIn(TableDup, box.owner.key(), func(k, v []byte) {
		d, _ := decodeDup(v)
		if d.ns != envelope.Certs {
			return
		}
		if e, ok := m.header(box.owner, d.ns, d.seq); ok {
			m.erase(box, d.ns, d.seq, &e)
		}
	})
}

// erase removes an envelope and its hash, so that a device can store it again.
func (m *Machine) erase(box *mailbox, ns envelope.Namespace, seq envelope.Seq, e *header) {
	m.remove(box, ns, seq, e)
	if d, ok := m.dup(box.owner, e.hash); ok {
		m.forget(box, e.hash, d)
	}
}

// skipsLostCommit reports whether the commits above after have a gap or lack the newest one. Members would take the
// latter for a restored log, and return to the keys of a removed member.
func (v *View) skipsLostCommit(box *mailbox, after envelope.Seq) bool {
	log := box.head(envelope.GroupLog)
	if box.group == nil || uint64(log.count) >= box.group.index || after >= log.seq {
		return false
	}
	if after == 0 {
		return true
	}
	var last uint64
	for e := range v.liveEnvelopes(box.owner, []envelope.Namespace{envelope.GroupLog}, after) {
		c, err := envelope.DecodeCommit(e.Body)
		if err != nil || last != 0 && c.Index != last+1 {
			return true
		}
		last = c.Index
	}
	return last != box.group.index
}

// recomputeDigest sets a slot's digest from its envelopes. That of a lost envelope cannot be subtracted, because no
// other row has its time.
func (m *Machine) recomputeDigest(slot ident.Slot) {
	var sum SlotState
	var box ident.MailboxID
	m.eachIn(TableOwn, slotKey(slot), func(k, v []byte) {
		box = ident.MailboxID(k[2:])
		m.eachIn(TableMail, ownerOf(v).key(), func(k, v []byte) {
			_, ns, seq, _ := splitMailKey(k)
			e, _ := decodeMail(v)
			sum.add(e.digest(box, ns, seq), 0, 0)
		})
	})
	m.addSlot(box, func(s *SlotState) { s.Digest = sum.Digest })
}

// eachIn calls fn with each row of a table whose key has a prefix.
func (m *Machine) eachIn(t Table, prefix []byte, fn func(k, v []byte)) {
	for k, v := m.r.NextIn(t, prefix, prefix); k != nil; k, v = m.r.NextIn(t, prefix, append(bytes.Clone(k), 0)) {
		fn(k, v)
	}
}
