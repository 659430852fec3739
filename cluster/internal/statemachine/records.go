package statemachine

import (
	"crypto/sha256"
	"encoding/binary"
	"sort"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// LabelDigest is the domain separator of slot digests.
const LabelDigest = "starling/v1/slot-digest\x00"

// EntryOverhead is the quota that an envelope uses in addition to its body.
const EntryOverhead = 64

// maxHeads bounds the namespaces that one mailbox has ever stored to.
const maxHeads = 64

// maxApplications limits application namespaces, so that a device cannot use up those needed to remove it.
const maxApplications = maxHeads - 24

// shortHash is the part of an envelope's hash that the index keeps.
type shortHash [16]byte

func short(h envelope.Hash) shortHash { return shortHash(h[:16]) }

// mailbox is the row of one mailbox in TableOwn.
type mailbox struct {
	id        ident.MailboxID
	owner     owner
	next      envelope.Seq // the next sequence number; the first is 1
	bytes     uint64
	count     uint64
	authority [32]byte    // zero only during genesis
	replaced  [32]byte    // the key that the last recover replaced, which may still contest it; zero: none
	signedAt  unixms.Time // clock when the authority, the mailbox key or a member last signed a write
	idleAt    unixms.Time // when Expire next checks whether the mailbox is idle; its time in TableDue
	heads     []head      // by namespace
	strangers usage       // inbox messages stored without an access key
	group     *group      // nil: an account's or a one-time mailbox
}

// usage counts envelopes as quotas do.
type usage struct {
	count uint32
	bytes uint64
}

// head is the state of one namespace of a mailbox.
type head struct {
	ns    envelope.Namespace
	seq   envelope.Seq // last sequence number stored there, even if since deleted
	count uint32
	bytes uint64
}

func (m *mailbox) head(ns envelope.Namespace) head {
	i := sort.Search(len(m.heads), func(i int) bool { return m.heads[i].ns >= ns })
	if i < len(m.heads) && m.heads[i].ns == ns {
		return m.heads[i]
	}
	return head{ns: ns}
}

func (m *mailbox) setHead(h head) {
	i := sort.Search(len(m.heads), func(i int) bool { return m.heads[i].ns >= h.ns })
	if i == len(m.heads) || m.heads[i].ns != h.ns {
		m.heads = append(m.heads, head{})
		copy(m.heads[i+1:], m.heads[i:])
	}
	m.heads[i] = h
}

// public returns the namespaces that the mailbox uses and anyone may read.
func (m *mailbox) public() (out []envelope.Namespace) {
	for _, h := range m.heads {
		if envelope.Public([]envelope.Namespace{h.ns}) {
			out = append(out, h.ns)
		}
	}
	return out
}

// certsHead returns the head that a key change advances: that of the certificates, or of a group's log.
func (m *mailbox) certsHead() envelope.Seq {
	if m.group != nil {
		return m.head(envelope.GroupLog).seq
	}
	return m.head(envelope.Certs).seq
}

// serves reports whether the mailbox is of the kind that has ns.
func (m *mailbox) serves(ns envelope.Namespace) bool {
	return ns.IsGroup() == (m.group != nil) && (ns == envelope.Name) == m.isName()
}

func (m *mailbox) clone() mailbox {
	c := *m
	c.heads = append([]head(nil), m.heads...)
	if m.group != nil {
		g := *m.group
		c.group = &g
	}
	return c
}

func (m *mailbox) encode() []byte {
	b := cryptobyte.NewBuilder(m.owner.append(make([]byte, 0, 140+22*len(m.heads))))
	for _, v := range []uint64{uint64(m.next), m.bytes, m.count} {
		b.AddUint64(v)
	}
	b.AddBytes(m.authority[:])
	b.AddBytes(m.replaced[:])
	b.AddUint64(uint64(m.signedAt))
	b.AddUint64(uint64(m.idleAt))
	b.AddUint8(uint8(len(m.heads)))
	for _, h := range m.heads {
		b.AddUint16(uint16(h.ns))
		b.AddUint64(uint64(h.seq))
		b.AddUint32(h.count)
		b.AddUint64(h.bytes)
	}
	if m.strangers != (usage{}) {
		b.AddUint32(m.strangers.count)
		b.AddUint64(m.strangers.bytes)
	}
	return b.BytesOrPanic()
}

func decodeMailbox(id ident.MailboxID, p []byte) (*mailbox, error) {
	s := cryptobyte.String(p)
	m := &mailbox{id: id}
	var o []byte
	var n uint8
	var signedAt, idleAt uint64
	if !s.ReadBytes(&o, ownerSize) || !s.ReadUint64((*uint64)(&m.next)) || !s.ReadUint64(&m.bytes) ||
		!s.ReadUint64(&m.count) ||
		!s.CopyBytes(m.authority[:]) || !s.CopyBytes(m.replaced[:]) ||
		!s.ReadUint64(&signedAt) || !s.ReadUint64(&idleAt) || !s.ReadUint8(&n) || n > maxHeads {
		return nil, damaged("mailbox row", id[:])
	}
	m.owner, m.signedAt, m.idleAt = ownerOf(o), unixms.Time(signedAt), unixms.Time(idleAt)
	m.heads = make([]head, n)
	for i := range m.heads {
		h := &m.heads[i]
		var ns uint16
		if !s.ReadUint16(&ns) || !s.ReadUint64((*uint64)(&h.seq)) || !s.ReadUint32(&h.count) ||
			!s.ReadUint64(&h.bytes) {
			return nil, damaged("mailbox row", id[:])
		}
		if h.ns = envelope.Namespace(ns); i > 0 && h.ns <= m.heads[i-1].ns {
			return nil, damaged("mailbox row", id[:])
		}
	}
	if !s.Empty() && (!s.ReadUint32(&m.strangers.count) || !s.ReadUint64(&m.strangers.bytes) ||
		m.strangers == usage{} || !s.Empty()) {
		return nil, damaged("mailbox row", id[:])
	}
	return m, nil
}

// mail is the row of one envelope in TableMail; its namespace and sequence number are in the key.
type mail struct {
	header
	body []byte
}

// header is all of a mail but its body. It is enough to remove the envelope.
type header struct {
	hash     shortHash
	key      [envelope.KeySize]byte
	storedAt unixms.Time
	expiry   unixms.Time // 0: permanent
	ttl      uint32      // as requested, in seconds
	length   int         // of the body
}

const mailHeader = 16 + envelope.KeySize + 8 + 8 + 4

func (e *mail) append(b []byte) []byte {
	b = append(append(b, e.hash[:]...), e.key[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(e.storedAt))
	b = binary.BigEndian.AppendUint64(b, uint64(e.expiry))
	b = binary.BigEndian.AppendUint32(b, e.ttl)
	return append(b, e.body...)
}

// decodeMail decodes the output of mail.append. The body aliases p.
func decodeMail(p []byte) (e mail, ok bool) {
	e.header, ok = decodeHeader(p, len(p))
	if ok {
		e.body = p[mailHeader:]
	}
	return e, ok
}

// decodeHeader decodes the beginning of a row that has size bytes.
func decodeHeader(p []byte, size int) (e header, ok bool) {
	if len(p) < mailHeader || size > mailHeader+envelope.MaxBody {
		return e, false
	}
	copy(e.hash[:], p)
	copy(e.key[:], p[16:])
	e.storedAt = unixms.Time(binary.BigEndian.Uint64(p[32:]))
	e.expiry = unixms.Time(binary.BigEndian.Uint64(p[40:]))
	e.ttl = binary.BigEndian.Uint32(p[48:])
	e.length = size - mailHeader
	return e, true
}

// LifeOf returns the lifetime of the envelope in a row of TableMail, counted from when it was stored. ends is
// false if it is permanent.
func LifeOf(row []byte) (life time.Duration, ends bool) {
	e, _ := decodeMail(row)
	return time.Duration(e.expiry-e.storedAt) * time.Millisecond, e.expiry != 0
}

// size returns the bytes that the envelope counts against quotas.
func (e *header) size() uint64 { return uint64(e.length) + EntryOverhead }

// digest returns the envelope's contribution to its slot's digest.
func (e *header) digest(m ident.MailboxID, ns envelope.Namespace, seq envelope.Seq) [32]byte {
	var b [len(LabelDigest) + 32 + 2 + 8 + 16 + 8 + 8]byte
	p := append(b[:0], LabelDigest...)
	p = append(p, m[:]...)
	p = binary.BigEndian.AppendUint16(p, uint16(ns))
	p = binary.BigEndian.AppendUint64(p, uint64(seq))
	p = append(p, e.hash[:]...)
	p = binary.BigEndian.AppendUint64(p, uint64(e.storedAt))
	p = binary.BigEndian.AppendUint64(p, uint64(e.expiry))
	return sha256.Sum256(p)
}

func (e *mail) envelope(ns envelope.Namespace, seq envelope.Seq) envelope.Envelope {
	return envelope.Envelope{Seq: seq, Namespace: ns, Key: e.key, StoredAt: e.storedAt,
		Expiry: e.expiry, Body: e.body}
}

// dup records that an envelope was stored, so that a late retry does not store it again.
type dup struct {
	seq   envelope.Seq
	ns    envelope.Namespace
	until unixms.Time // 0: the envelope exists and is permanent
}

func (d dup) encode() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 18), uint64(d.seq))
	b = binary.BigEndian.AppendUint16(b, uint16(d.ns))
	return binary.BigEndian.AppendUint64(b, uint64(d.until))
}

func decodeDup(p []byte) (d dup, ok bool) {
	if len(p) != 18 {
		return d, false
	}
	d.seq = envelope.Seq(binary.BigEndian.Uint64(p))
	d.ns = envelope.Namespace(binary.BigEndian.Uint16(p[8:]))
	d.until = unixms.Time(binary.BigEndian.Uint64(p[10:]))
	return d, true
}

// SlotState is the digest and the counters of one slot. It is equal on all replicas at the same index.
type SlotState struct {
	Digest    [32]byte // exclusive or over the envelopes
	Count     uint64   // envelopes
	Bytes     uint64   // as quotas count them
	Mailboxes uint64
}

func (s *SlotState) add(digest [32]byte, count int, bytes int64) {
	for i := range s.Digest {
		s.Digest[i] ^= digest[i]
	}
	s.Count += uint64(int64(count))
	s.Bytes += uint64(bytes)
}

func (s *SlotState) encode() []byte {
	b := append(make([]byte, 0, 56), s.Digest[:]...)
	b = binary.BigEndian.AppendUint64(b, s.Count)
	b = binary.BigEndian.AppendUint64(b, s.Bytes)
	return binary.BigEndian.AppendUint64(b, s.Mailboxes)
}

func decodeSlot(p []byte) (s SlotState, ok bool) {
	if len(p) != 56 {
		return s, false
	}
	copy(s.Digest[:], p)
	s.Count, s.Bytes = binary.BigEndian.Uint64(p[32:]), binary.BigEndian.Uint64(p[40:])
	s.Mailboxes = binary.BigEndian.Uint64(p[48:])
	return s, true
}

func damaged(what string, key []byte) *fault.Error {
	return fault.New(fault.Corrupt, "read "+what, "row %x is malformed", key)
}
