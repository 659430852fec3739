package statemachine

import (
	"encoding/binary"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// limitedFor is when a sender whose mailbox is full should try again.
const limitedFor = 10 * time.Minute

// devicesTTL is the life of a device group after a newer one took its place, where the store named none.
const devicesTTL = 60 * 24 * 3600

// store puts one envelope. The check for a repeated store comes before every condition, so that an answer
// that got lost is given again.
func (x *run) store(op envelope.Store) (envelope.Result, *fault.Error) {
	rules, _ := envelope.RulesOf(op.Namespace)
	right := x.mayStore(op, rules)
	if right != nil && right.Kind != fault.Stale {
		return envelope.Result{}, right
	}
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
	e := &mail{hash: short(hash), key: op.Key, storedAt: x.now, expiry: x.expiry(op),
		ttl: op.TTL, body: op.Body}
	if err := x.room(op.Namespace, rules, e); err != nil {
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
			if o, ok := x.mail(x.box.owner, op.Namespace, old); ok {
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
	if op.Namespace == envelope.Inbox && x.unsolicited() && !x.legacy {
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
	x.events = append(x.events, Event{Kind: Stored, Mailbox: x.id, Envelope: e.envelope(op.Namespace, seq)})
	if commit != nil {
		x.install(commit, slots, op.Body)
		x.spend()
		x.appended = added
	}
	return x.storeResult(envelope.Result{Seq: seq, Expiry: e.expiry}, op.Namespace), nil
}

// number returns the number of a new envelope: the next one. What anyone may read in an account's mailbox is
// numbered by the time, which has run ahead of the count by then: the number says when it was stored, as the
// envelope does anyway, and not how much mail came before. No number is below the swarm's floor.
func (x *run) number(rules envelope.Rules) envelope.Seq {
	next := max(x.box.next, x.floor())
	if x.box.group == nil && rules.Read&envelope.Anyone != 0 && !x.legacy {
		return max(next, envelope.Seq(x.now))
	}
	return next
}

// storeResult is the answer to a store. A stranger or contact does not learn its number in the inbox.
func (x *run) storeResult(res envelope.Result, ns envelope.Namespace) envelope.Result {
	if ns == envelope.Inbox && !x.insider(x.box) {
		res.Seq = 0
	}
	return res
}

// mayStore answers nil if the party may store op. The mailbox key of a group may repeat its genesis, no more.
func (x *run) mayStore(op envelope.Store, rules envelope.Rules) *fault.Error {
	if x.who == mailboxKey && x.box.group != nil && !x.born {
		return stale(x.box.certsHead(), "the group has begun")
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

// isJoin reports whether op stores a commit by which somebody lets itself in.
func isJoin(op envelope.Store) bool {
	c, err := envelope.DecodeCommit(op.Body)
	return err == nil && c.Kind == envelope.CommitJoin
}

// namesGeneration reports whether a delegate's store says of which generation it is. A word to the admins,
// who read it with the keys of earlier generations too, begins with it: a key that outlives the generation's
// says nothing in the past.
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

// allowedWriters returns who may store op beside delegates. The write key stores joins to the log of a public
// group; what members write it stores only where they share it.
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

// checkGroup checks what the namespaces of a group want beside conditions.
func (x *run) checkGroup(op envelope.Store) (*envelope.Commit, []staged, *fault.Error) {
	switch op.Namespace {
	case envelope.GroupLog:
		return x.checkCommit(op)
	case envelope.GroupSlots:
		return nil, nil, x.checkSlot(op)
	}
	return nil, nil, nil
}

// expiry returns when a new envelope ends: never for the newest device group, which supersedeDevices ends.
func (x *run) expiry(op envelope.Store) unixms.Time {
	if op.TTL == 0 || op.Namespace == envelope.Devices {
		return 0
	}
	return x.after(op.TTL)
}

// after returns the end of a life that begins now, in seconds.
func (x *run) after(ttl uint32) unixms.Time { return x.begin() + unixms.Time(ttl)*1000 }

// duplicateResult returns the result of a repeated store.
func duplicateResult(seen dup) envelope.Result {
	return envelope.Result{Seq: seen.seq, Expiry: seen.until, Existed: true}
}

// extend is again for who may store the envelope: if it lives, its expiry may move.
func (x *run) extend(op envelope.Store, seen dup) envelope.Result {
	res := duplicateResult(seen)
	e, ok := x.mail(x.box.owner, seen.ns, seen.seq)
	if !ok || e.expiry == 0 {
		return res
	}
	want := x.expiry(op)
	if op.Namespace == envelope.Devices {
		want = x.after(orDefault(op.TTL, devicesTTL))
	}
	if want != 0 && want <= e.expiry {
		return res
	}
	x.m.setExpiry(x.box, seen.ns, seen.seq, e, want)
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
		if e, ok := x.mail(x.box.owner, op.Namespace, head); !ok || x.expired(e.expiry) {
			head = 0
		}
	}
	if *op.IfHead != head {
		return stale(head, "the head is at %d, want %d", head, *op.IfHead)
	}
	return nil
}

// supersedeDevices gives the newest device group, which had none, an expiry: it is about to be the second
// newest.
func (x *run) supersedeDevices() {
	newest := x.box.head(envelope.Devices).seq
	if newest == 0 {
		return
	}
	if e, ok := x.mail(x.box.owner, envelope.Devices, newest); ok && e.expiry == 0 {
		x.m.setExpiry(x.box, envelope.Devices, newest, e, x.after(orDefault(e.ttl, devicesTTL)))
	}
}
