package statemachine

import (
	"encoding/binary"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Rows of TableState.
var (
	keyClock  = []byte("clock")
	keyConfig = []byte("config")
	keyOwner  = []byte("owner")
	keyImport = []byte("import")
	keyChange = []byte("change")
	keyFloor  = []byte("floor")
)

// View is a read-only view of the state, valid for one transaction.
type View struct {
	r          Reader
	clock      unixms.Time // used for expiry; never decreases
	now        unixms.Time // when the last command was proposed; used for everything else
	config     Config
	inVersion1 bool // a command of version 1 is being applied: see version1.go
}

// NewView reads the clock and the configuration from r.
func NewView(r Reader) *View {
	v := &View{r: r}
	if p := r.Get(TableState, keyClock); len(p) == 16 || len(p) == version1ClockSize {
		v.clock = unixms.Time(binary.BigEndian.Uint64(p))
		v.now = unixms.Time(binary.BigEndian.Uint64(p[len(p)-8:]))
	}
	if p := r.Get(TableState, keyConfig); p != nil {
		c, err := DecodeCommand(p)
		if cfg, ok := c.(*Config); err == nil && ok {
			v.config = *cfg
		} else {
			r.Fail(damaged("configuration", keyConfig))
		}
	}
	if v.config.QuotaBytes == 0 {
		v.config.QuotaBytes = DefaultQuota
	}
	return v
}

// Clock returns the state's clock; 0 before the first command.
func (v *View) Clock() unixms.Time { return v.clock }

// begin returns the start time for a new lifetime. It is the later of the two clocks, so that nothing expires
// early if one of them is behind.
func (v *View) begin() unixms.Time { return max(v.clock, v.now) }

// Config returns the last configuration applied.
func (v *View) Config() Config { return v.config }

// expired reports whether expiry has passed. Zero means permanent.
func (v *View) expired(expiry unixms.Time) bool { return expiry != 0 && expiry <= v.clock }

// owns returns WrongSwarm if the swarm does not own the slot of m.
func (v *View) owns(m ident.MailboxID) *fault.Error {
	if slot := m.Slot(); !v.config.Slots.Has(slot) {
		e := fault.New(fault.WrongSwarm, "route request", "slot %d lives in another swarm", slot)
		e.Version = v.config.DirectoryVersion
		return e
	}
	return nil
}

// mailbox returns the row of m, nil if there is none.
func (v *View) mailbox(m ident.MailboxID) *mailbox {
	p := v.r.Get(TableOwn, OwnKey(m))
	if p == nil {
		return nil
	}
	box, err := decodeMailbox(m, p)
	if err != nil {
		v.r.Fail(err)
		return nil
	}
	if box.head(envelope.GroupLog).seq != 0 { // only a group's mailbox has a log
		g, ok := decodeGroup(v.r.Get(TableGroup, box.owner.key()))
		if !ok {
			v.r.Fail(damaged("group", box.owner.key()))
			return nil
		}
		box.group = g
	}
	return box
}

// header returns the header of an envelope, whether it has expired or not.
func (v *View) header(o owner, ns envelope.Namespace, seq envelope.Seq) (header, bool) {
	k := mailKey(o, ns, seq)
	p, size := v.r.Header(k)
	if p == nil {
		return header{}, false
	}
	e, ok := decodeHeader(p, size)
	if !ok {
		v.r.Fail(damaged("envelope", k))
	}
	return e, ok
}

// mail is header with the body. See Reader for the namespaces in which a command may use it.
func (v *View) mail(o owner, ns envelope.Namespace, seq envelope.Seq) (mail, bool) {
	k := mailKey(o, ns, seq)
	return v.decode(k, v.r.Get(TableMail, k))
}

// answer is mail for a response. See Reader.Answer.
func (v *View) answer(key []byte) (mail, bool) { return v.decode(key, v.r.Answer(key)) }

// decode decodes a row of TableMail, which may be nil.
func (v *View) decode(key, row []byte) (mail, bool) {
	e, ok := decodeMail(row)
	if !ok && row != nil {
		v.r.Fail(damaged("envelope", key))
	}
	return e, ok
}

// keyed returns the sequence number of the newest envelope under a key, whether it has expired or not; 0:
// none.
func (v *View) keyed(o owner, ns envelope.Namespace, key [envelope.KeySize]byte) envelope.Seq {
	k := keyKey(o, ns, key)
	p := v.r.Get(TableKey, k)
	if p == nil {
		return 0
	}
	if len(p) != 8 {
		v.r.Fail(damaged("key", k))
		return 0
	}
	return envelope.Seq(binary.BigEndian.Uint64(p))
}

func (v *View) dup(o owner, h shortHash) (dup, bool) {
	k := dupKey(o, h)
	p := v.r.Get(TableDup, k)
	if p == nil {
		return dup{}, false
	}
	d, ok := decodeDup(p)
	if !ok {
		v.r.Fail(damaged("dup row", k))
	}
	return d, ok
}

// Slot returns the digest and counters of a slot.
func (v *View) Slot(s ident.Slot) SlotState {
	p := v.r.Get(TableSlot, slotKey(s))
	if p == nil {
		return SlotState{}
	}
	st, ok := decodeSlot(p)
	if !ok {
		v.r.Fail(damaged("slot", slotKey(s)))
	}
	return st
}

// Mailbox returns a summary of m and reports whether it exists.
func (v *View) Mailbox(m ident.MailboxID) (Mailbox, bool) {
	box := v.mailbox(m)
	if box == nil {
		return Mailbox{}, false
	}
	return Mailbox{Authority: box.authority, Head: box.next - 1, CertsHead: box.certsHead()}, true
}

// NextDue returns the time of the first row that Expire would remove, or false if there is none.
func (v *View) NextDue() (unixms.Time, bool) {
	k, _ := v.r.Next(TableDue, nil)
	if len(k) != 8+ownerSize+8 {
		return 0, false
	}
	return unixms.Time(binary.BigEndian.Uint64(k)), true
}

// Machine applies commands within one transaction.
type Machine struct {
	View
	tx     journal
	leaver changeTracker
	row    []byte // reusable buffer for encoding envelope rows
}

// New returns a Machine over tx.
func New(tx Tx) *Machine {
	m := &Machine{tx: journal{Tx: tx}}
	m.View = *NewView(&m.tx)
	m.watchLeaving()
	return m
}

// Apply applies one encoded command. Every replica gets the same Result and the same tables. If verified is
// set, the command has passed Check and its signature is not verified again.
func (m *Machine) Apply(p []byte, verified bool) Result {
	if isVersion1(p) {
		return m.applyVersion1(p)
	}
	c, err := DecodeCommand(p)
	if err != nil {
		return Result{Err: err.(*fault.Error)}
	}
	_, stamp := c.command()
	m.advance(stamp)
	return m.execute(c, verified)
}

func (m *Machine) execute(c Command, verified bool) Result {
	switch c := c.(type) {
	case *Request:
		c.verified = verified
		return m.request(c)
	case *Expire:
		return m.expire(min(c.UpTo, m.clock), int(c.Max))
	case *ExpireFiles:
		return m.expireFiles(c)
	case *Import:
		return m.applyImport(c)
	case *Tidy:
		return m.tidy(c)
	case *Floor:
		m.raiseFloor(c)
	case *Config:
		// An older directory version could reclaim a slot that now belongs to another swarm.
		if c.Number > m.config.Number && (c.DirectoryVersion >= m.config.DirectoryVersion || m.inVersion1) {
			m.beginSizeGrace(c)
			stored := *c
			stored.Stamp = Stamp{}
			m.tx.Put(TableState, keyConfig, EncodeCommand(&stored))
			m.config = stored
			if m.config.QuotaBytes == 0 {
				m.config.QuotaBytes = DefaultQuota
			}
			m.watchLeaving()
			return Result{Moved: true}
		}
	}
	return Result{}
}

func (m *Machine) advance(s Stamp) {
	clock := max(m.clock, s.Clock)
	if clock == m.clock && s.Time == m.now {
		return
	}
	m.clock, m.now = clock, s.Time
	row := binary.BigEndian.AppendUint64(nil, uint64(m.clock))
	m.tx.Put(TableState, keyClock, binary.BigEndian.AppendUint64(row, uint64(m.now)))
}

// newOwner allocates the next owner number. Numbers are never reused.
func (m *Machine) newOwner() owner {
	o := owner(1)
	if p := m.tx.Get(TableState, keyOwner); len(p) == ownerSize {
		o = ownerOf(p) + 1
	}
	m.tx.Put(TableState, keyOwner, o.key())
	return o
}

func (m *Machine) save(box *mailbox) {
	m.tx.Put(TableOwn, OwnKey(box.id), box.encode())
	if box.group != nil {
		m.tx.Put(TableGroup, box.owner.key(), box.group.encode())
	}
}

func (m *Machine) addSlot(id ident.MailboxID, change func(*SlotState)) {
	slot := id.Slot()
	s := m.Slot(slot)
	change(&s)
	if s == (SlotState{}) {
		m.tx.Delete(TableSlot, slotKey(slot))
		return
	}
	m.tx.Put(TableSlot, slotKey(slot), s.encode())
}

// insert writes an envelope's rows. The caller saves box.
func (m *Machine) insert(box *mailbox, ns envelope.Namespace, seq envelope.Seq, e *mail) {
	m.row = e.append(m.row[:0])
	m.tx.Insert(TableMail, mailKey(box.owner, ns, seq), m.row)
	m.tx.Put(TableDup, dupKey(box.owner, e.hash), dup{seq, ns, e.expiry}.encode())
	if e.expiry != 0 {
		m.tx.Insert(TableDue, dueKey(e.expiry, box.owner, seq), e.hash[:])
	}
	if r, _ := envelope.RulesOf(ns); r.Keyed {
		m.tx.Put(TableKey, keyKey(box.owner, ns, e.key), binary.BigEndian.AppendUint64(nil, uint64(seq)))
	}
	m.account(box, ns, seq, &e.header, 1)
}

// setExpiry changes the expiry of a stored envelope.
func (m *Machine) setExpiry(box *mailbox, ns envelope.Namespace, seq envelope.Seq, e mail,
	expiry unixms.Time) {
	old := e.digest(box.id, ns, seq)
	if e.expiry != 0 {
		m.tx.Delete(TableDue, dueKey(e.expiry, box.owner, seq))
	}
	e.expiry = expiry
	if e.expiry != 0 {
		m.tx.Put(TableDue, dueKey(e.expiry, box.owner, seq), e.hash[:])
	}
	m.tx.Put(TableMail, mailKey(box.owner, ns, seq), e.append(nil))
	m.tx.Put(TableDup, dupKey(box.owner, e.hash), dup{seq, ns, e.expiry}.encode())
	m.addSlot(box.id, func(s *SlotState) {
		s.add(old, 0, 0)
		s.add(e.digest(box.id, ns, seq), 0, 0)
	})
}

// dupKeep is how long the hash of a removed permanent envelope is remembered: 60 days, as long as recipients
// remember message IDs.
const dupKeep = 60 * dayMS

const dayMS = 24 * 3_600_000

// remove deletes an envelope. Its dup row stays until the original expiry. The caller saves box.
func (m *Machine) remove(box *mailbox, ns envelope.Namespace, seq envelope.Seq, e *header) {
	m.tx.Delete(TableMail, mailKey(box.owner, ns, seq))
	if r, _ := envelope.RulesOf(ns); r.Keyed && m.keyed(box.owner, ns, e.key) == seq {
		m.tx.Delete(TableKey, keyKey(box.owner, ns, e.key))
	}
	if ns == envelope.Inbox {
		m.unmarkStranger(box, seq, e)
	}
	if e.expiry == 0 {
		until := m.begin() + dupKeep
		m.tx.Put(TableDup, dupKey(box.owner, e.hash), dup{seq, ns, until}.encode())
		m.tx.Put(TableDue, dueKey(until, box.owner, seq), e.hash[:])
	}
	m.account(box, ns, seq, e, -1)
}

// forget deletes a dup row, its due row and, if it still exists, the envelope. The caller saves box.
func (m *Machine) forget(box *mailbox, h shortHash, d dup) {
	if e, ok := m.header(box.owner, d.ns, d.seq); ok {
		m.remove(box, d.ns, d.seq, &e)
	}
	m.tx.Delete(TableDup, dupKey(box.owner, h))
	m.tx.Delete(TableDue, dueKey(d.until, box.owner, d.seq))
}

func (m *Machine) account(box *mailbox, ns envelope.Namespace, seq envelope.Seq, e *header, sign int) {
	h := box.head(ns)
	h.count += uint32(sign)
	h.bytes += uint64(int64(sign) * int64(e.size()))
	box.setHead(h)
	box.count += uint64(int64(sign))
	box.bytes += uint64(int64(sign) * int64(e.size()))
	digest := e.digest(box.id, ns, seq)
	m.addSlot(box.id, func(s *SlotState) { s.add(digest, sign, int64(sign)*int64(e.size())) })
}
