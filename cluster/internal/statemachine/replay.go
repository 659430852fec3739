package statemachine

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// MailNamespaces are the namespaces that hold messages, which a replay may store.
var MailNamespaces = []envelope.Namespace{envelope.Inbox, envelope.GroupMail}

// shortenForReplay reduces the TTL of each store in r by the age of the request, and refuses a request that
// does anything but store messages.
//
// A replay is exempt from SignedFor, and any node may submit one. That is safe because the message still
// expires when its sender intended, and until then its hash is remembered, so it is stored at most once.
func (v *View) shortenForReplay(r *envelope.Request, in *Ingress) *fault.Error {
	const op = "replay request"
	age := int64(max(v.now.Sub(in.Signed.TimeMS), 0) / time.Second)
	for i, o := range r.Ops {
		s, ok := o.(envelope.Store)
		if !ok || !slices.Contains(MailNamespaces, s.Namespace) {
			return fault.New(fault.Denied, op, "only stores of messages can be replayed")
		}
		if age >= int64(s.TTL) {
			return fault.New(fault.Denied, op, "its message has expired")
		}
		s.TTL -= uint32(age)
		r.Ops[i] = s
	}
	return nil
}

// NextMailbox returns the mailbox that follows after in storage order, or the first one if after is nil.
func (v *View) NextMailbox(after *ident.MailboxID) (m ident.MailboxID, ok bool) {
	var from []byte
	if after != nil {
		from = append(OwnKey(*after), 0)
	}
	k, _ := v.r.Next(TableOwn, from)
	if len(k) != 2+len(m) {
		return m, false
	}
	return ident.MailboxID(k[2:]), true
}
