package statemachine

import (
	"encoding/binary"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// limitedFor is the retry-after delay for a full mailbox.
const limitedFor = 10 * time.Minute

// keyLife returns for how many seconds a device group or a group's key slot is kept after a newer one supersedes it.
func (v *View) keyLife() uint32 { return max(60, uint32(v.config.MemoryDays)) * 24 * 3600 }

// store stores one envelope. Duplicates are detected before any condition is checked, so that a retry after a
// lost response gets the same result.
func (x *run) store(op envelope.Store) (envelope.Result, *fault.Error) {
	rules, _ := envelope.RulesOf(op.Namespace)
	if !x.protocol5() && rules.FormerTTL != 0 && time.Duration(op.TTL)*time.Second > rules.FormerTTL {
		// The client may have the directory that allows this before the swarm has applied it.
		return envelope.Result{}, fault.New(fault.Unavailable, "check store",
			"%s: a ttl above %v needs protocol 5 on all nodes", rules.Name, rules.FormerTTL)
	}
	if !x.protocol5() && op.Namespace == envelope.Blobs && op.TTL == 0 {
		return envelope.Result{}, fault.New(fault.Unavailable, "check store", "blobs: ttl 0 needs protocol 5 on all nodes")
	}
	right := x.mayStore(op, rules)
	if right != nil && right.Kind != fault.Stale {
		return envelope.Result{}, right
	}
	op.TTL = x.limitedTTL(op)
	hash := envelope.HashOf(x.id, op.Namespace, op.Key, op.Body)
	seen, known := x.dup(x.box.owner, short(hash))
	if known && !x.expired(seen.until) {
		if op.Namespace == envelope.GroupLog {
			x.appended = repeated
		}
		if right != nil {
			return x.storeResult(duplicateResult(seen), op.Namespace), nil
		}
		return x.storeResult(x.extend(op, seen), op.Namespace), nil
	}
	if right != nil {
		return envelope.Result{}, right
	}
	if err := x.checkNotDisbanded(); err != nil {
		return envelope.Result{}, err
	}
	if err := x.checkFileSize(op); err != nil {
		return envelope.Result{}, err
	}
	if err := x.conditions(op); err != nil {
		return envelope.Result{}, err
	}
	commit, slots, err := x.checkGroup(op)
	if err != nil {
		return envelope.Result{}, err
	}
	if op.Namespace == envelope.Inbox && x.unsolicited() {
		if err := envelope.CheckStamp(op.Admission, x.id, hash, x.now, x.difficulty(x.box)); err != nil {
			return envelope.Result{}, err
		}
	}
	e := &mail{body: op.Body, header: header{hash: short(hash), key: op.Key, storedAt: x.now, expiry: x.expiry(op),
		ttl: op.TTL, length: len(op.Body)}}
	dropped, err := x.makeRoom(op.Namespace, rules, e, commit)
	if err != nil {
		return envelope.Result{}, err
	}
	if op.Namespace == envelope.Inbox {
		x.evictStrangers(e)
	}
	if known {
		x.m.forget(x.box, short(hash), seen)
	}
	if rules.Keyed {
		if old := x.keyed(x.box.owner, op.Namespace, op.Key); old != 0 {
			if o, ok := x.header(x.box.owner, op.Namespace, old); ok {
				x.m.remove(x.box, op.Namespace, old, &o)
			}
		}
	}
	if op.Namespace == envelope.Devices {
		x.supersedeDevices()
	}
	seq := x.number(rules)
	x.box.next = seq + 1
	x.m.insert(x.box, op.Namespace, seq, e)
	if op.Namespace == envelope.Inbox && x.unsolicited() && !x.inVersion1 {
		x.m.markStranger(x.box, seq, e)
	}
	h := x.box.head(op.Namespace)
	h.seq = seq
	x.box.setHead(h)
	if x.who == replaced && rules.Store&envelope.Replaced != 0 {
		x.box.replaced = [32]byte{}
	}
	if envelope.InRunning(op.Namespace) {
		x.box.group.running = envelope.Running(x.box.group.running, seq, hash)
	}
	x.dirty = true
	x.events = append(x.events, Event{Kind: Stored, Mailbox: x.id, Envelope: e.envelope(op.Namespace, seq),
		Signal: x.signal(op, seq)})
	if commit != nil {
		x.install(commit, slots, op.Body)
		x.spend()
		x.appended = added
	}
	return x.storeResult(envelope.Result{Seq: seq, Expiry: e.expiry, More: dropped}, op.Namespace), nil
}

// number returns the sequence number for a new envelope, normally the next one. Public envelopes in an
// account's mailbox are numbered by the time, which is always ahead of the counter. That reveals when they were
// stored, as the envelope does anyway, but not how much mail preceded them. No number is below the floor.
func (x *run) number(rules envelope.Rules) envelope.Seq {
	next := max(x.box.next, x.floor())
	if x.box.group == nil && rules.Read&envelope.Anyone != 0 && !x.inVersion1 {
		return max(next, envelope.Seq(x.now))
	}
	return next
}

// storeResult returns res, without the inbox sequence number if the sender is a stranger or contact.
func (x *run) storeResult(res envelope.Result, ns envelope.Namespace) envelope.Result {
	if ns == envelope.Inbox && !x.insider(x.box) {
		res.Seq = 0
	}
	return res
}

// mayStore returns nil if the signer may store op. A group's mailbox key may only repeat its genesis.
func (x *run) mayStore(op envelope.Store, rules envelope.Rules) *fault.Error {
	if x.repairs != nil || x.storesToAll(op) {
		return nil
	}
	if x.who == mailboxKey && x.box.group != nil && !x.born {
		return stale(x.box.certsHead(), "the group has begun")
	}
	if op.Namespace == envelope.Contest && x.config.Contests && x.box.group == nil {
		return x.mayContest(op)
	}
	if err := mayIn(x.party, op.Namespace, x.allowedWriters(op, rules), envelope.MayWrite,
		x.box); err != nil {
		return err
	}
	switch {
	case op.Namespace == envelope.Name:
		return x.mayStoreName()
	case x.who != delegate:
	case op.Namespace == envelope.GroupLog && !isJoin(op):
		return fault.New(fault.Denied, "authorize operation", "a delegate commits a join and nothing else")
	case !namesGeneration(op):
		return fault.New(fault.Invalid, "authorize operation",
			"what a delegate stores names the generation that it was sealed for")
	}
	return nil
}

// isJoin reports whether op stores a commit by which its author joins the group.
func isJoin(op envelope.Store) bool {
	c, err := envelope.DecodeCommit(op.Body)
	return err == nil && c.Kind == envelope.CommitJoin
}

// namesGeneration reports whether a delegate's store states its generation. A GroupLeaves body must also begin
// with it: admins decrypt those with earlier generations' keys too, so a key that outlives a generation could
// otherwise backdate one.
func namesGeneration(op envelope.Store) bool {
	switch op.Namespace {
	case envelope.GroupMail:
		return op.IfGeneration != nil
	case envelope.GroupLeaves:
		return op.IfGeneration != nil && len(op.Body) >= 5 &&
			ident.GroupGeneration(binary.BigEndian.Uint32(op.Body[1:])) == *op.IfGeneration
	}
	return true
}

// allowedWriters returns the roles, other than delegates, that may store op. The write key may store joins in
// the log of a public group, and member content only in a group whose members share that key.
func (x *run) allowedWriters(op envelope.Store, rules envelope.Rules) envelope.Who {
	if x.box.group == nil {
		return rules.Store
	}
	form := x.box.group.form
	if op.Namespace == envelope.GroupLog {
		switch {
		case !isJoin(op):
			return rules.Store
		case form == envelope.FormPublic:
			return envelope.WriteKey
		}
		return 0
	}
	if form != envelope.FormShared {
		return rules.Store &^ envelope.WriteKey
	}
	return rules.Store
}

// checkGroup runs the additional checks of the GroupLog and GroupSlots namespaces.
func (x *run) checkGroup(op envelope.Store) (*envelope.Commit, []staged, *fault.Error) {
	switch op.Namespace {
	case envelope.GroupLog:
		return x.checkCommit(op)
	case envelope.GroupSlots:
		return nil, nil, x.checkSlot(op)
	}
	return nil, nil, nil
}

// expiry returns the expiry of a new envelope. A device group has none until supersedeDevices sets it.
func (x *run) expiry(op envelope.Store) unixms.Time {
	if op.TTL == 0 || op.Namespace == envelope.Devices {
		return 0
	}
	return x.after(op.TTL)
}

// after returns the time ttl seconds from now.
func (x *run) after(ttl uint32) unixms.Time { return x.begin() + unixms.Time(ttl)*1000 }

// duplicateResult returns the result of a repeated store.
func duplicateResult(seen dup) envelope.Result {
	return envelope.Result{Seq: seen.seq, Expiry: seen.until, Existed: true}
}

// extend handles a repeated store by an authorized writer. It may extend the expiry of the stored envelope.
func (x *run) extend(op envelope.Store, seen dup) envelope.Result {
	res := duplicateResult(seen)
	e, ok := x.header(x.box.owner, seen.ns, seen.seq)
	if !ok || e.expiry == 0 {
		return res
	}
	want := x.expiry(op)
	if op.Namespace == envelope.Devices {
		want = x.after(orDefault(op.TTL, x.keyLife()))
	}
	if want != 0 && want <= e.expiry {
		return res
	}
	x.m.setExpiry(x.box, seen.ns, seen.seq, mail{e, op.Body}, want) // the hash shows that the bodies are equal
	x.dirty = true
	res.Expiry = want
	return res
}

func orDefault(v, def uint32) uint32 {
	if v == 0 {
		return def
	}
	return v
}

// conditions checks if_certs_head, if_head and if_generation.
func (x *run) conditions(op envelope.Store) *fault.Error {
	if certs := x.box.certsHead(); op.IfCerts != nil && *op.IfCerts != certs {
		return stale(certs, "the certificate log is at %d, want %d", certs, *op.IfCerts)
	}
	if err := x.ifHead(op); err != nil || op.IfGeneration == nil {
		return err
	}
	if now := x.box.group.generation; *op.IfGeneration != now {
		return stale(x.box.certsHead(), "the group is in generation %d, want %d", now,
			*op.IfGeneration)
	}
	return nil
}

func (x *run) ifHead(op envelope.Store) *fault.Error {
	if op.IfHead == nil {
		return nil
	}
	head := x.box.head(op.Namespace).seq
	if rules, _ := envelope.RulesOf(op.Namespace); rules.Keyed {
		head = x.keyed(x.box.owner, op.Namespace, op.Key)
		if e, ok := x.header(x.box.owner, op.Namespace, head); !ok || x.expired(e.expiry) {
			head = 0
		}
	}
	if *op.IfHead != head {
		return stale(head, "the head is at %d, want %d", head, *op.IfHead)
	}
	return nil
}

// supersedeDevices sets an expiry on the newest device group, which is about to be superseded.
func (x *run) supersedeDevices() {
	newest := x.box.head(envelope.Devices).seq
	if newest == 0 {
		return
	}
	if e, ok := x.mail(x.box.owner, envelope.Devices, newest); ok && e.expiry == 0 {
		x.m.setExpiry(x.box, envelope.Devices, newest, e, x.after(orDefault(e.ttl, x.keyLife())))
	}
}
