package statemachine

import (
	"encoding/binary"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A key slot included in a commit is kept for keyLife after its generation ends. Its ttl field holds takenIn
// and the generation; that of a staged slot holds the TTL in seconds.
const takenIn = 1 << 31

// keptGenerations is the number of newest generations that keep all their slots, however full the mailbox is. A
// member that was offline for longer may have to be added again.
const keptGenerations = 4

// maxJoins limits the joins per generation, so that holders of a public group's link cannot fill its log.
const maxJoins = 1024

// group is the additional state of a mailbox created with no_recover: a row in TableGroup.
type group struct {
	index            uint64 // of the last commit; 0 only during genesis
	generation       ident.GroupGeneration
	last             [32]byte // hash of the last commit
	read, write, mod [32]byte
	running          [32]byte
	serial           uint64 // highest serial ever delegated
	floor            uint64 // capabilities of lower generations are revoked
	caps             uint32 // number of delegate rows
	ended            bool   // disbanded
	form             envelope.GroupForm
	joins            uint32 // commits of kind join in this generation

	// The newest message that gave way or was cleared, and when it had been stored; 0: none.
	dropped   envelope.Seq
	droppedAt unixms.Time

	repair repairState // zero before protocol 8
}

func (g *group) encode() []byte {
	var b cryptobyte.Builder
	b.AddUint64(g.index)
	b.AddUint32(uint32(g.generation))
	for _, k := range [][32]byte{g.last, g.read, g.write, g.mod, g.running} {
		b.AddBytes(k[:])
	}
	b.AddUint64(g.serial)
	b.AddUint64(g.floor)
	b.AddUint32(g.caps)
	addBool(&b, g.ended)
	b.AddUint8(uint8(g.form))
	b.AddUint32(g.joins)
	if g.dropped != 0 || g.repair != (repairState{}) {
		b.AddUint64(uint64(g.dropped))
		b.AddUint64(uint64(g.droppedAt))
	}
	if g.repair != (repairState{}) {
		g.repair.append(&b)
	}
	return b.BytesOrPanic()
}

func decodeGroup(p []byte) (*group, bool) {
	s := cryptobyte.String(p)
	g := new(group)
	var form uint8
	ok := s.ReadUint64(&g.index) && s.ReadUint32((*uint32)(&g.generation)) && s.CopyBytes(g.last[:]) &&
		s.CopyBytes(g.read[:]) &&
		s.CopyBytes(g.write[:]) && s.CopyBytes(g.mod[:]) && s.CopyBytes(g.running[:]) &&
		s.ReadUint64(&g.serial) &&
		s.ReadUint64(&g.floor) && s.ReadUint32(&g.caps) && readBool(&s, &g.ended) &&
		s.ReadUint8(&form) &&
		form <= uint8(envelope.FormPublic) && s.ReadUint32(&g.joins)
	if ok && !s.Empty() {
		ok = s.ReadUint64((*uint64)(&g.dropped)) && readTime(&s, &g.droppedAt) && (g.dropped != 0 || !s.Empty())
	}
	if ok && !s.Empty() {
		ok = g.repair.read(&s) && s.Empty()
	}
	g.form = envelope.GroupForm(form)
	return g, ok
}

// keyUse is the role of a group key. The values are stored in the row.
type keyUse uint8

const (
	useRead     keyUse = 1
	useWrite    keyUse = 2
	useMod      keyUse = 3
	useDelegate keyUse = 4
)

// groupKey is a row of TableGroupKey: a key that a group has or had.
type groupKey struct {
	use keyUse
	cap capability // useDelegate
}

// capability holds the rights of a delegate.
type capability struct {
	serial     uint64
	rights     envelope.Rights
	notAfter   unixms.Time
	generation ident.GroupGeneration
	revoked    bool
	namespaces []envelope.Namespace
}

func capabilityOf(op envelope.Delegate) capability {
	return capability{serial: op.Serial, rights: op.Rights, notAfter: op.NotAfter, generation: op.Generation,
		namespaces: op.Namespaces}
}

func (k *groupKey) encode() []byte {
	var b cryptobyte.Builder
	b.AddUint8(uint8(k.use))
	if k.use != useDelegate {
		return b.BytesOrPanic()
	}
	b.AddUint64(k.cap.serial)
	b.AddUint8(uint8(k.cap.rights))
	b.AddUint64(uint64(k.cap.notAfter))
	b.AddUint32(uint32(k.cap.generation))
	revoked := uint8(0)
	if k.cap.revoked {
		revoked = 1
	}
	b.AddUint8(revoked)
	b.AddUint8(uint8(len(k.cap.namespaces)))
	for _, ns := range k.cap.namespaces {
		b.AddUint16(uint16(ns))
	}
	return b.BytesOrPanic()
}

func decodeGroupKey(p []byte) (k groupKey, ok bool) {
	s := cryptobyte.String(p)
	var use, rights, revoked, n uint8
	if !s.ReadUint8(&use) {
		return k, false
	}
	if k.use = keyUse(use); k.use != useDelegate {
		return k, k.use >= useRead && k.use <= useMod && s.Empty()
	}
	var notAfter uint64
	c := &k.cap
	if !s.ReadUint64(&c.serial) || !s.ReadUint8(&rights) || !s.ReadUint64(&notAfter) ||
		!s.ReadUint32((*uint32)(&c.generation)) ||
		!s.ReadUint8(&revoked) || revoked > 1 || !s.ReadUint8(&n) || n > envelope.MaxNamespaces ||
		len(s) != 2*int(n) {
		return k, false
	}
	c.rights, c.notAfter, c.revoked = envelope.Rights(rights), unixms.Time(notAfter), revoked == 1
	c.namespaces = make([]envelope.Namespace, n)
	for i := range c.namespaces {
		var ns uint16
		s.ReadUint16(&ns)
		c.namespaces[i] = envelope.Namespace(ns)
	}
	return k, true
}

// groupKey returns the row of a key that the group has or had.
func (v *View) groupKey(o owner, key [32]byte) (groupKey, bool) {
	at := pastKey(o, key)
	p := v.r.Get(TableGroupKey, at)
	if p == nil {
		return groupKey{}, false
	}
	k, ok := decodeGroupKey(p)
	if !ok {
		v.r.Fail(damaged("group key", at))
	}
	return k, ok
}

// checkCommit validates a commit whose conditions hold, and returns it with the staged slots that it includes.
func (x *run) checkCommit(op envelope.Store) (*envelope.Commit, []staged, *fault.Error) {
	refuse := func(kind fault.Kind, format string, args ...any) (*envelope.Commit, []staged, *fault.Error) {
		return nil, nil, fault.New(kind, "append commit", format, args...)
	}
	c, err := envelope.DecodeCommit(op.Body)
	if err != nil {
		return refuse(fault.Invalid, "the commit is malformed")
	}
	g := x.box.group
	signer := x.box.authority
	switch {
	case c.Index != g.index+1 || c.PrevHash != g.last:
		return nil, nil, stale(x.box.certsHead(), "commit %d does not follow commit %d", c.Index,
			g.index)
	case x.born && c.Admin != x.genesisKey:
		return refuse(fault.Invalid, "the first commit names another admin key than the genesis")
	case x.born:
		signer = x.id
	case c.Kind == envelope.CommitJoin:
		signer = g.write
	}
	if !c.Verify(x.id, signer) {
		return refuse(fault.Unauthenticated, "the commit's signature does not verify")
	}
	if !x.born && c.Form != g.form {
		return refuse(fault.Invalid, "the commit is of form %d, the group of form %d", c.Form, g.form)
	}
	if reason := x.checkKeys(c); reason != "" {
		return refuse(fault.Invalid, "%s", reason)
	}
	if c.Kind == envelope.CommitJoin && g.joins >= maxJoins {
		err := fault.New(fault.Limited, "append commit", "generation %d has %d joins, want at most %d",
			g.generation, g.joins, maxJoins)
		err.RetryAfter = limitedFor
		return nil, nil, err
	}
	if c.SlotsRoot == [32]byte{} {
		return c, nil, nil
	}
	slots := x.stagedSlots(c.SlotsRoot)
	set := make([]envelope.Slot, len(slots))
	for i, s := range slots {
		set[i] = envelope.Slot{Locator: s.e.key, Sealed: s.e.body[32:]}
	}
	if envelope.SlotsRoot(set) != c.SlotsRoot {
		return refuse(fault.NotFound, "the %d slots staged for this commit do not give its root", len(set))
	}
	return c, slots, nil
}

// checkKeys returns the reason why the keys of c are invalid, or "" if they are valid.
func (x *run) checkKeys(c *envelope.Commit) string {
	g := x.box.group
	rises := c.Generation == g.generation+1
	switch {
	case c.Kind == envelope.CommitJoin && (c.Generation != g.generation || c.Read != g.read ||
		c.Write != g.write || c.Mod != g.mod || c.Admin != x.box.authority):
		return "a join changes no key"
	case !rises && c.Generation != g.generation:
		return "the generation is neither the last nor the next"
	case !rises && (c.Read != g.read || c.Write != g.write || c.Mod != g.mod || c.Admin != x.box.authority):
		return "keys change with the generation only"
	}
	keys := [][32]byte{c.Read, c.Write, c.Mod, c.Admin}
	stays := []bool{!rises, !rises, !x.born && c.Mod == g.mod, x.born || c.Admin == x.box.authority}
	for i, k := range keys {
		if slices.Contains(keys[:i], k) {
			return "one key serves two purposes"
		}
		if !validKey(k) {
			return "a key is not a point of prime order"
		}
		if !stays[i] && !x.unused(k) {
			return "the mailbox has used one of the keys before"
		}
	}
	return ""
}

// unused reports whether the mailbox has never used key.
func (x *run) unused(key [32]byte) bool {
	_, known := x.groupKey(x.box.owner, key)
	return !known && key != x.id && key != x.box.authority &&
		x.r.Get(TablePast, pastKey(x.box.owner, key)) == nil
}

// install activates the keys of a commit that was just appended and marks its slots as committed.
func (x *run) install(c *envelope.Commit, slots []staged, body []byte) {
	g, box := x.box.group, x.box
	if c.Admin != box.authority && !x.born {
		x.m.tx.Put(TablePast, pastKey(box.owner, box.authority), binary.BigEndian.AppendUint64(nil,
			uint64(box.certsHead())))
		box.authority = c.Admin
		x.events = append(x.events, Event{Kind: AuthorityChanged, Mailbox: x.id, Authority: c.Admin})
	}
	put := func(key [32]byte, use keyUse) {
		x.m.tx.Put(TableGroupKey, pastKey(box.owner, key), (&groupKey{use: use}).encode())
	}
	if c.Generation != g.generation {
		put(c.Read, useRead)
		put(c.Write, useWrite)
		x.retireSlots()
		g.joins = 0
	}
	if c.Kind == envelope.CommitJoin {
		g.joins++
	}
	if x.config.Repairs {
		x.noteForRepair(c)
	}
	if c.Mod != g.mod {
		put(c.Mod, useMod)
	}
	for _, s := range slots {
		s.e.ttl = takenIn | uint32(c.Generation)
		x.m.setExpiry(box, envelope.GroupSlots, s.seq, s.e, 0)
		if x.repairs != nil {
			x.repairs.current = append(x.repairs.current, s.seq)
		}
	}
	g.index, g.generation, g.last = c.Index, c.Generation, envelope.CommitHash(body)
	g.read, g.write, g.mod, g.form = c.Read, c.Write, c.Mod, c.Form
	g.ended = c.Kind == envelope.CommitDisband
}

// checkSlot refuses to overwrite a slot that a commit has included.
func (x *run) checkSlot(op envelope.Store) *fault.Error {
	seq := x.keyed(x.box.owner, op.Namespace, op.Key)
	if e, ok := x.header(x.box.owner, op.Namespace, seq); ok && !x.expired(e.expiry) {
		if _, taken := e.committedIn(); taken {
			return stale(x.box.certsHead(), "a commit has already included the slot")
		}
	}
	return nil
}

// checkNotDisbanded returns Denied if the group is disbanded.
func (x *run) checkNotDisbanded() *fault.Error {
	if x.box.group != nil && x.box.group.ended {
		return fault.New(fault.Denied, "change group", "the group is disbanded")
	}
	return nil
}
