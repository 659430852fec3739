package envelope

import "slices"

// Tag marks the store of a message that should notify its recipients. It is opaque to storage nodes; package
// pushwire makes and reads it.
type Tag [16]byte

// Fetched tells a swarm's leader that the device of a push registration has the envelopes up to UpTo, and needs no
// notification of them. It is not replicated. With an UpTo of 0 it asks whether the subscription has expired, and the
// result's Seq is a pushwire.Outcome, or 0 from a node before protocol 5.
type Fetched struct {
	Key  [KeySize]byte
	UpTo Seq
}

// TestPush makes a swarm's leader send a test notification to a registration. The result's Seq is a
// pushwire.Outcome.
type TestPush struct{ Key [KeySize]byte }

func (Fetched) kind() opKind  { return opFetched }
func (TestPush) kind() opKind { return opTestPush }

// IsPush reports whether ns holds push registrations.
func (ns Namespace) IsPush() bool { return ns == Push || ns == GroupPush }

// ForLeader reports whether the request has an operation that only the swarm's leader can perform, although it
// changes nothing in the mailbox.
func (r *Request) ForLeader() bool {
	return slices.ContainsFunc(r.Ops, func(op Op) bool { return op.kind() == opFetched || op.kind() == opTestPush })
}

// UsesPush reports whether the request has anything that nodes without push notifications would not know.
func (r *Request) UsesPush() bool { return r.ForLeader() || slices.ContainsFunc(r.Ops, namesPush) }

func namesPush(op Op) bool {
	switch op := op.(type) {
	case Store:
		return op.Namespace.IsPush() || op.Wake != nil || op.Silent
	case Retrieve:
		return slices.ContainsFunc(op.Namespaces, Namespace.IsPush)
	case Digest:
		return slices.ContainsFunc(op.Namespaces, Namespace.IsPush)
	case Delegate:
		return slices.ContainsFunc(op.Namespaces, Namespace.IsPush)
	case RetrieveKey:
		return op.Namespace.IsPush()
	case Delete:
		return op.Namespace.IsPush()
	case DeleteBefore:
		return op.Namespace.IsPush()
	case Has:
		return op.Namespace.IsPush()
	}
	return false
}

// Notifies reports whether op should notify the mailbox's readers. Unmarked stores are also those of earlier
// clients. In an inbox they may be receipts, which a group does not have.
func (op Store) Notifies() bool {
	return op.Wake != nil || op.Namespace == GroupMail && !op.Silent || op.Namespace == GroupAsk
}
