package hostile

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// Omissions returns lies that change no field but drop something: a request that is acknowledged all the same,
// or a push.
func Omissions() []Lie {
	var pushes atomic.Int64
	return []Lie{
		dropping[envelope.Store]("stores"),
		dropping[envelope.SetAuthority]("new mailboxes"),
		dropping[envelope.Delete]("deletions"),
		dropping[envelope.DeleteBefore]("deletions of everything"),
		{Name: "omits all pushes", Push: func(envelope.Envelope) []envelope.Envelope { return nil }},
		{Name: "omits every other push", Push: func(e envelope.Envelope) []envelope.Envelope {
			return slices.Repeat([]envelope.Envelope{e}, int(pushes.Add(1)+1)%2)
		}},
	}
}

// dropping acknowledges requests that end with an operation of type Op, and does not carry them out.
func dropping[Op envelope.Op](name string) Lie {
	return Lie{Name: "drops " + name, Answer: func(r *envelope.Request,
		honest func() *envelope.Response) *envelope.Response {
		if _, ok := r.Ops[len(r.Ops)-1].(Op); !ok {
			return honest()
		}
		return &envelope.Response{Failed: -1, Results: make([]envelope.Result, len(r.Ops))}
	}}
}

// AboutTransfers restricts a lie to the one-time mailboxes of histories and files. It recognises them by their
// genesis and by namespace blobs, so no account may be created meanwhile.
func AboutTransfers(lie Lie) Lie {
	var mailboxes sync.Map
	lie.concerns = func(r *envelope.Request) bool {
		for _, op := range r.Ops {
			blobs := false
			switch op := op.(type) {
			case envelope.SetAuthority:
				blobs = op.Change == envelope.Genesis
			case envelope.Store:
				blobs = op.Namespace == envelope.Blobs
			case envelope.RetrieveKey:
				blobs = op.Namespace == envelope.Blobs
			case envelope.Has:
				blobs = op.Namespace == envelope.Blobs
			}
			if blobs {
				mailboxes.Store(r.Mailbox, true)
			}
		}
		_, ok := mailboxes.Load(r.Mailbox)
		return ok
	}
	lie.concernsPush = func(e envelope.Envelope) bool { return e.Namespace == envelope.Blobs }
	return lie
}

// AboutMailbox limits a lie to requests for one mailbox.
func AboutMailbox(m ident.MailboxID, lie Lie) Lie {
	lie.concerns = func(r *envelope.Request) bool { return r.Mailbox == m }
	lie.concernsPush = func(envelope.Envelope) bool { return false }
	return lie
}
