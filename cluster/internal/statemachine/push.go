package statemachine

import (
	"bytes"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/pushwire"
)

// pushNamespace returns the namespace of the mailbox's push registrations.
func (m *mailbox) pushNamespace() envelope.Namespace {
	if m.group != nil {
		return envelope.GroupPush
	}
	return envelope.Push
}

// storesToAll reports whether op is a message that mentions everybody, which its signer shows by the moderator key.
func (x *run) storesToAll(op envelope.Store) bool {
	return x.who == moderator && op.Namespace == envelope.GroupMail && len(op.Note) > 0
}

// signal returns the push signal of a message that was just stored, or nil if nobody is to be notified.
func (x *run) signal(op envelope.Store, seq envelope.Seq) *pushwire.Signal {
	if !op.Notifies() || x.box.head(x.box.pushNamespace()).count == 0 {
		return nil
	}
	s := &pushwire.Signal{Seq: seq, Stranger: op.Namespace == envelope.Inbox && x.unsolicited(), ToAll: x.who == moderator,
		Note: bytes.Clone(op.Note)} // a signal must not keep the whole request in memory
	if op.Wake != nil {
		s.Tag = *op.Wake
	}
	if s.AsksToJoin() { // a stranger's message that poses as such a request
		return nil
	}
	s.Stranger = s.Stranger || op.Namespace == envelope.GroupAsk
	return s
}

// registration authorizes an operation on a push registration, which the leader then performs. The result has the
// registration as its only envelope.
func (x *run) registration(key [envelope.KeySize]byte) (envelope.Result, *fault.Error) {
	if x.m != nil {
		return envelope.Result{}, fault.New(fault.Invalid, "find push registration", "cannot be part of a write")
	}
	ns := x.box.pushNamespace()
	rules, _ := envelope.RulesOf(ns)
	if err := mayIn(x.party, ns, rules.Store, envelope.MayWrite, x.box); err != nil {
		return envelope.Result{}, err
	}
	seq := x.keyed(x.box.owner, ns, key)
	e, ok := x.mail(x.box.owner, ns, seq)
	if !ok || x.expired(e.expiry) || len(pushwire.Nodes(e.body)) == 0 {
		return envelope.Result{}, fault.New(fault.NotFound, "find push registration", "there is none under key %x", key)
	}
	return envelope.Result{Envelopes: []envelope.Envelope{e.envelope(ns, seq)}}, nil
}
