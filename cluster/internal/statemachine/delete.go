package statemachine

import (
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// undeletable reports whether ns allows no deletion, not even by the authority.
func undeletable(ns envelope.Namespace) bool {
	return ns == envelope.Certs || ns == envelope.Contest || ns == envelope.GroupLog
}

// mayDelete returns nil if the signer may delete from ns. The authority may delete anywhere, a moderator may
// delete group messages, and a delegate where its capability allows. Present and former members may delete a push
// registration whose hash they know, which only its writer and the admins do.
func (x *run) mayDelete(ns envelope.Namespace) *fault.Error {
	isOrWasMember := x.who == reader || x.who == oldReader
	switch {
	case x.who == moderator && ns == envelope.GroupMail:
		return nil
	case isOrWasMember && ns == envelope.GroupPush:
		return nil
	case x.who == delegate && x.cap.grants(envelope.MayDelete, ns):
		return nil
	}
	return may(x.party, envelope.Authority, x.box)
}

func errUndeletable(ns envelope.Namespace) *fault.Error {
	rules, _ := envelope.RulesOf(ns)
	return fault.New(fault.Denied, "delete envelopes", "%s does not allow deletion", rules.Name)
}

// delete removes envelopes by hash. It checks all of them before it removes the first.
func (x *run) delete(op envelope.Delete) (envelope.Result, *fault.Error) {
	if err := x.mayDelete(op.Namespace); err != nil {
		return envelope.Result{}, err
	}
	var found []dup
	for _, h := range op.Hashes {
		d, ok := x.dup(x.box.owner, short(h))
		if ok {
			var e header
			e, ok = x.header(x.box.owner, d.ns, d.seq)
			ok = ok && !x.expired(e.expiry) && (op.Namespace == 0 || op.Namespace == d.ns)
		}
		switch {
		case ok && undeletable(d.ns):
			return envelope.Result{}, errUndeletable(d.ns)
		case ok:
			found = append(found, d)
		case op.Required:
			return envelope.Result{}, fault.New(fault.NotFound, "delete envelopes", "there is no envelope %x",
				h[:4])
		}
	}
	var res envelope.Result
	for _, d := range found {
		// A hash that is listed twice has already been removed the second time.
		if e, ok := x.header(x.box.owner, d.ns, d.seq); ok {
			x.m.remove(x.box, d.ns, d.seq, &e)
			res.Deleted++
			x.dirty = true
		}
	}
	return res, nil
}

// deleteBefore removes the envelopes stored before op.Before. Expired ones are left to Expire.
func (x *run) deleteBefore(op envelope.DeleteBefore) (envelope.Result, *fault.Error) {
	if err := may(x.party, envelope.Authority, x.box); err != nil {
		return envelope.Result{}, err
	}
	if undeletable(op.Namespace) {
		return envelope.Result{}, errUndeletable(op.Namespace)
	}
	var res envelope.Result
	switch {
	case op.Before == 0: // clients send this to reach the leader
		return res, nil
	case x.protocol5() && slices.Contains(MailNamespaces, op.Namespace):
		return x.deleteOldest(op), nil
	}
	for from := mailKey(x.box.owner, op.Namespace, 0); ; {
		o, ns, seq, ok := splitMailKey(x.r.NextKey(TableMail, x.box.owner.key(), from))
		if !ok || op.Namespace != 0 && ns != op.Namespace {
			return res, nil
		}
		from = mailKey(o, ns, seq+1)
		if undeletable(ns) {
			from = mailKey(o, ns+1, 0)
			continue
		}
		e, ok := x.header(o, ns, seq)
		if !ok {
			return res, nil
		}
		if e.storedAt < op.Before && !x.expired(e.expiry) {
			x.m.remove(x.box, ns, seq, &e)
			res.Deleted++
			x.dirty = true
		}
	}
}

// maxDeleteBytes bounds the messages that one operation deletes, and so the time and memory that it takes.
const maxDeleteBytes = 16 << 20

// deleteOldest is deleteBefore for messages, of which a mailbox can hold hundreds of megabytes. It stops at the first
// one that is too new, or with More at maxDeleteBytes.
func (x *run) deleteOldest(op envelope.DeleteBefore) (res envelope.Result) {
	var bytes uint64
	for seq, e := range x.envelopes(op.Namespace) {
		if e.storedAt >= op.Before {
			break
		}
		if x.expired(e.expiry) {
			continue
		}
		if bytes += e.size(); bytes > maxDeleteBytes {
			res.More = true
			break
		}
		x.noteDropped(op.Namespace, seq, &e)
		x.m.remove(x.box, op.Namespace, seq, &e)
		res.Deleted++
		x.dirty = true
	}
	return res
}
