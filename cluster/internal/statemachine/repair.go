package statemachine

import (
	"bytes"
	"math"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Members keep a group's commits, and store them again after a loss (docs/internals/formats/mailboxes.md, section 3.9). The nodes
// cannot tell the whole of the lost log from its beginning, with which a former member can arrive first. So nothing that such a
// member can add is final: joins give way to an admin's commit, and an admin's commits to the anchor, the admin key that the
// restore had left in force.

// A repairState is the part of a group that decides which commits a repair may displace.
type repairState struct {
	joins            uint32      // at the end of the log
	restored         unixms.Time // the restore to which the other fields belong
	anchor           [32]byte    // zero unless members have stored commits that it has yet to confirm
	anchorGeneration ident.GroupGeneration
	confirmed        bool // an admin has acted since the restore, so members store no more joins
}

func (s *repairState) append(b *cryptobyte.Builder) {
	b.AddUint32(s.joins)
	b.AddUint64(uint64(s.restored))
	b.AddBytes(s.anchor[:])
	b.AddUint32(uint32(s.anchorGeneration))
	addBool(b, s.confirmed)
}

func (s *repairState) read(p *cryptobyte.String) bool {
	return p.ReadUint32(&s.joins) && readTime(p, &s.restored) && p.CopyBytes(s.anchor[:]) &&
		p.ReadUint32((*uint32)(&s.anchorGeneration)) && readBool(p, &s.confirmed)
}

// noteForRepair records a commit that was just appended.
func (x *run) noteForRepair(c *envelope.Commit) {
	s := x.repairState()
	if c.Kind == envelope.CommitJoin {
		s.joins++
		return
	}
	s.joins = 0
	// A device of release 0.7 sends no Regrant.
	s.confirmed = s.confirmed || x.repairs == nil && x.afterRestore()
}

// A repairRun spares each commit of a repair two searches through all slots, which would hold up the swarm for seconds.
type repairRun struct {
	slots   []envelope.Slot // of the commit that is being stored
	current []envelope.Seq  // the slots of the generation in force, if the repair has begun that
	begun   bool
}

// A link is one commit of a repair.
type link struct {
	envelope.KeptCommit
	*envelope.CommitHeader
	hash   [32]byte
	stored envelope.Seq // its number in the log; 0: it is not there
}

func (l *link) isJoin() bool { return l.Kind == envelope.CommitJoin }

func refuseRepair(kind fault.Kind, format string, args ...any) *fault.Error {
	return fault.New(kind, "repair group", format, args...)
}

// CheckProtocol returns Unavailable while a node may not know an operation of r.
func (c *Config) CheckProtocol(r *envelope.Request) *fault.Error {
	switch {
	case c.Repairs:
	case r.Repairs():
		return refuseRepair(fault.Unavailable, "needs protocol 8 on all nodes")
	case r.HasNotes():
		return fault.New(fault.Unavailable, "check store", "a note needs protocol 8 on all nodes")
	}
	return nil
}

// repairRequest applies a request whose only operation is a Repair. Its signer may be unknown to the mailbox.
func (m *Machine) repairRequest(r *envelope.Request, op envelope.Repair) Result {
	x := &run{View: &m.View, m: m, id: r.Mailbox, box: m.mailbox(r.Mailbox), whole: true, repairs: new(repairRun)}
	// The source is spent even if the repair fails, so that a small request cannot repeat much work.
	stream, err := x.takeStaged(op.Source)
	emptied := len(x.events)
	m.tx.keep = true
	defer func() { m.tx.keep, m.tx.undo = false, m.tx.undo[:0] }()
	switch {
	case err != nil:
	case op.Source == ident.MailboxID{}:
		err = x.confirmRepair(r.Authority)
	default:
		err = x.repair(stream, r.Authority)
	}
	if err != nil {
		m.tx.rollback(0)
		err.Head = 0 // the signer may be an outsider
		return Result{Response: m.finish(envelope.Refuse(err), nil, party{}), Events: x.events[:emptied]}
	}
	x.who, x.dirty = writer, true
	x.end()
	resp := &envelope.Response{Failed: -1, Results: []envelope.Result{{}}}
	return Result{Response: m.finish(resp, x.box, x.party), Events: x.events}
}

// takeStaged removes the staged parts from a mailbox, and returns them joined.
func (x *run) takeStaged(source ident.MailboxID) (stream []byte, err *fault.Error) {
	if source == (ident.MailboxID{}) {
		return nil, nil
	}
	if source.Slot() != x.id.Slot() { // another swarm may have it
		return nil, refuseRepair(fault.Invalid, "the source is in another hash slot")
	}
	box := x.mailbox(source)
	if box == nil || box.head(envelope.Staged).count == 0 {
		return nil, refuseRepair(fault.NotFound, "nothing is staged")
	}
	for n := range math.MaxUint8 {
		seq := x.keyed(box.owner, envelope.Staged, envelope.StagedKey(uint8(n)))
		e, ok := x.mail(box.owner, envelope.Staged, seq)
		if !ok {
			break
		}
		stream = append(stream, e.body...)
		x.m.remove(box, envelope.Staged, seq, &e.header)
	}
	x.m.save(box)
	if x.m.spent(box) {
		x.events = append(x.events, x.m.drop(box))
	}
	return stream, nil
}

// linksOf decodes the commits of a repair, and checks that each follows the one before and has all of its slots. Without them a
// member who was away would take the commit for her removal. The first may lack them if the log has it.
func (x *run) linksOf(stream []byte) ([]link, *fault.Error) {
	kept, err := envelope.DecodeKeptCommits(stream)
	if err != nil || len(kept) == 0 {
		return nil, refuseRepair(fault.Invalid, "the staged commits are malformed")
	}
	links, sets := make([]link, len(kept)), 0
	for i, k := range kept {
		c, err := envelope.DecodeCommit(k.Commit)
		if err != nil || i > 0 && c.PrevHash != links[i-1].hash {
			return nil, refuseRepair(fault.Invalid, "staged commit %d is malformed or out of order", i)
		}
		links[i] = link{KeptCommit: k, CommitHeader: &c.CommitHeader, hash: envelope.CommitHash(k.Commit), stored: x.seqOf(k.Commit)}
		bare := i == 0 && links[i].stored != 0 && len(k.Slots) == 0
		if !bare && envelope.SlotsRoot(k.Slots) != c.SlotsRoot {
			return nil, refuseRepair(fault.Invalid, "commit %d lacks key slots", c.Index)
		}
		for j := 1; j < len(k.Slots); j++ {
			if bytes.Compare(k.Slots[j-1].Locator[:], k.Slots[j].Locator[:]) >= 0 {
				return nil, refuseRepair(fault.Invalid, "the key slots of commit %d are out of order", c.Index)
			}
		}
		if len(k.Slots) > 0 {
			sets++
		}
	}
	if sets > envelope.MaxRepairSets {
		return nil, refuseRepair(fault.Invalid, "%d commits have key slots, want at most %d", sets, envelope.MaxRepairSets)
	}
	return links, nil
}

// seqOf returns the number of a commit in the log, or 0.
func (x *run) seqOf(commit []byte) envelope.Seq {
	if x.box == nil {
		return 0
	}
	d, _ := x.dup(x.box.owner, short(envelope.HashOf(x.id, envelope.GroupLog, [envelope.KeySize]byte{}, commit)))
	if _, ok := x.header(x.box.owner, envelope.GroupLog, d.seq); !ok {
		return 0
	}
	return d.seq
}

// repair stores the commits of a stream that the log lacks. key has signed the request.
func (x *run) repair(stream []byte, key [32]byte) *fault.Error {
	if x.box != nil && x.box.group == nil {
		return refuseRepair(fault.Denied, "the mailbox belongs to no group")
	}
	links, err := x.linksOf(stream)
	if err != nil {
		return err
	}
	known := 0 // the commits up to the last one that the nodes know
	for i, l := range links {
		if l.stored != 0 || x.box != nil && l.hash == x.box.group.last {
			known = i + 1
		}
	}
	had, lost := links[:known], links[known:]
	if err := x.mayRepair(key, links, lost); err != nil {
		return err
	}
	if known > 0 {
		joint := &had[known-1]
		if joint.Index < x.box.group.index {
			err = x.displace(joint, lost, key)
		} else if x.config.Loss.Damaged {
			err = x.refill(had)
		}
	}
	if err != nil {
		return err
	}
	if len(lost) > 0 {
		return x.appendLost(lost, key)
	}
	// The member who stored these commits may have left out keys. The signer has the write key in force, or is an admin.
	if s := x.repairState(); x.afterRestore() && !s.confirmed && s.anchor != [32]byte{} {
		for i := range had {
			if e, _ := x.header(x.box.owner, envelope.GroupLog, had[i].stored); e.storedAt > s.restored {
				x.admit(&had[i])
			}
		}
	}
	return nil
}

// afterRestore reports whether the directory states a restore that members may still repair.
func (v *View) afterRestore() bool {
	return v.config.Loss.Restored != 0 && v.now.Sub(v.config.Loss.Restored) < envelope.RepairWindow
}

// repairState returns that of the group, without what belongs to an earlier restore.
func (x *run) repairState() *repairState {
	s := &x.box.group.repair
	if s.restored != x.config.Loss.Restored {
		*s = repairState{joins: s.joins, restored: x.config.Loss.Restored}
	}
	return s
}

// mayRepair returns nil if key may store the lost ones of links.
func (x *run) mayRepair(key [32]byte, links, lost []link) *fault.Error {
	last := &links[len(links)-1]
	switch {
	case x.box != nil && (key == x.box.authority || x.afterRestore() && key == x.repairState().anchor):
		return nil // it could store the commits one by one, or others in their place
	case key != last.Write:
		return refuseRepair(fault.Denied, "it is not signed by the write key of the last commit")
	case !x.afterRestore() && !x.config.Loss.Damaged:
		return refuseRepair(fault.Denied, "the directory states no loss")
	case len(lost) == 0 || !last.isJoin():
		return nil
	case !x.afterRestore() || x.box != nil && x.repairState().confirmed: // every member can sign a join
		return refuseRepair(fault.Denied, "only an admin may store joins that no admin's commit follows")
	}
	return nil
}

// appendLost appends commits to the log, with the checks of any other. key has signed the request.
func (x *run) appendLost(lost []link, key [32]byte) *fault.Error {
	if x.box == nil {
		if err := x.recreate(&lost[0]); err != nil {
			return err
		}
	}
	switch s := x.repairState(); {
	case key == s.anchor:
		s.anchor = [32]byte{}
	case s.anchor == [32]byte{} && key != x.box.authority:
		s.anchor, s.anchorGeneration = x.box.authority, max(x.box.group.generation, 1)
	}
	for i := range lost {
		if err := x.appendLink(&lost[i]); err != nil {
			return err
		}
		x.born = false
	}
	return nil
}

// recreate creates the mailbox of a group that is newer than the backup. The mailbox key has signed its first commit.
func (x *run) recreate(first *link) *fault.Error {
	if first.Index != 1 || !x.afterRestore() { // otherwise the group may have expired
		return noMailbox()
	}
	genesis := envelope.SetAuthority{Change: envelope.Genesis, Key: first.Admin, Flags: envelope.NoRecover}
	x.create(&genesis)
	x.who = mailboxKey
	_, err := x.setAuthority(genesis)
	return err
}

// stagedFor is the TTL of a repair's slots, in seconds. Their commit follows at once.
const stagedFor = 60

func (x *run) appendLink(l *link) *fault.Error {
	x.who = authority
	if l.Generation != x.box.group.generation {
		x.release(l.Read, l.Write, l.Mod, l.Admin)
	}
	for _, s := range l.Slots {
		put := envelope.Store{Namespace: envelope.GroupSlots, Key: s.Locator, TTL: stagedFor, Body: envelope.SlotBody(l.SlotsRoot, s.Sealed)}
		if _, err := x.op(put); err != nil {
			return err
		}
	}
	x.repairs.slots = l.Slots
	head := x.box.certsHead()
	if _, err := x.op(envelope.Store{Namespace: envelope.GroupLog, IfHead: &head, Body: l.Commit}); err != nil {
		return err
	}
	if x.box.group.last != l.hash {
		return refuseRepair(fault.Stale, "commit %d was stored before", l.Index)
	}
	x.admit(l)
	return nil
}

// admit delegates the own keys that come with a commit. It skips those that it cannot, which must not stop the repair.
func (x *run) admit(l *link) {
	for place, key := range l.admitted() {
		if x.box.group.caps >= maxCapabilities || !x.unused(key) || !validKey(key) {
			continue
		}
		x.addCapability(key, capability{serial: envelope.Serial(l.Index, uint8(place)), rights: envelope.MayWrite,
			generation: l.Generation, namespaces: []envelope.Namespace{envelope.GroupMail, envelope.GroupLeaves}})
	}
}

// admitted returns as many of l's writers as a commit of its kind can admit.
func (l *link) admitted() [][32]byte {
	switch {
	case l.Form == envelope.FormShared:
		return nil
	case l.Kind == envelope.CommitAdd:
		return l.Writers
	case l.Kind == envelope.CommitCreate || l.isJoin():
		return l.Writers[:min(len(l.Writers), 1)]
	}
	return nil
}

// confirmRepair makes the commits that members have stored again final. key has signed the request.
func (x *run) confirmRepair(key [32]byte) *fault.Error {
	if x.box == nil || x.box.group == nil || key != x.repairState().anchor {
		return refuseRepair(fault.Denied, "the key has no repair to confirm")
	}
	x.repairState().anchor = [32]byte{}
	return nil
}
