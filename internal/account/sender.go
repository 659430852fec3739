package account

import (
	"crypto/hmac"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// SenderGrace is the period after a rotation in which the previous generation authenticates mail. A certificate does not
// show whether it removed a device, and releases up to 0.5 store a sealed message until the end of its day.
const SenderGrace = 24 * time.Hour

// maxSkew is the maximum clock skew between an honest device and the nodes.
const maxSkew = 10 * time.Minute

// Deadline returns the last time of storing at which mail counts if it uses a generation from before changes. It
// considers all of them, because a device that is about to be removed can misdate its own.
func Deadline(changes []Event) unixms.Time {
	last := unixms.Time(maxTimeMS)
	for _, e := range changes {
		if e.Kind == EventRotated {
			last = min(last, e.At.Add(SenderGrace)-1)
		} else {
			last = min(last, e.At)
		}
	}
	return last
}

// deadline is Deadline for a generation that the chain holds.
func (c *Chain) deadline(g ident.Generation) unixms.Time {
	return Deadline(eventsOf(c.certs[g-c.First().G+1:]))
}

func (s *State) authenticate(o *opened, chainOf func(ident.AccountID) *Chain) (*Incoming, error) {
	in := &Incoming{
		Sender: o.sender, SenderG: o.senderG, ID: o.id, SentAt: o.sentAt, SeenG: o.seenG,
		Body: o.body, Key: o.version,
	}
	if o.senderG == 0 {
		return s.authenticateLink(o, in)
	}
	own := o.sender == s.account
	if own {
		in.Chain = s.chain
	} else {
		in.Chain = chainOf(o.sender)
	}
	if in.Chain == nil && CheckID(o.sender) != nil {
		return nil, fault.New(fault.Corrupt, "open message", "the sender is not a valid account")
	}
	if !own {
		mergeSenderChain(in, o.certs, o.storedAt)
	}
	if in.Chain == nil {
		return in, nil
	}
	if o.record != nil && in.Chain.CheckRecord(o.record) == nil {
		in.Record = o.record
	}
	switch _, known := in.Chain.Cert(o.senderG); {
	case o.writtenUnder(in.Chain):
		// The own mailbox orders mail and certificates, so it needs no grace.
		in.Late = o.storedAt > in.Chain.deadline(o.senderG) || own && o.senderG < o.version.G
		in.Verified = !in.Late
	case o.writtenUnder(in.Chain.branch(o.certs)):
		in.Late = true
	case known:
		return nil, fault.New(fault.Unauthenticated, "open message", "account %s did not write it",
			o.sender.String()[:10])
	}
	return in, nil
}

// writtenUnder reports whether the tag is right for the sender's generation in c, which may be nil.
func (o *opened) writtenUnder(c *Chain) bool {
	c = c.UpTo(o.senderG)
	if c == nil {
		return false
	}
	shared, err := o.keys.ax.exchange(c.Head().Sx)
	return err == nil && hmac.Equal(o.tag, messageTag(shared, o.export, o.info, o.enc, o.plain))
}

// branch returns the chain that certs form by themselves or with a part of c, or nil if there is none.
func (c *Chain) branch(certs []*Cert) *Chain {
	if len(certs) == 0 {
		return nil
	}
	if trunk := c.UpTo(certs[0].G - 1); trunk != nil && certs[0].Kind == CertRotate {
		branch, _, _ := trunk.Extend(certs)
		return branch
	}
	branch, _ := VerifyChain(c.Account(), certs)
	return branch
}

// mergeSenderChain adds a message's certificates to the sender's chain. It ignores those that contradict the pinned
// chain, and a postdated recovery, which would outrank the owner's next one.
func mergeSenderChain(in *Incoming, certs []*Cert, storedAt unixms.Time) {
	postdated := func(c *Cert) bool { return c.Kind == CertRecover && c.Created > storedAt.Add(maxSkew) }
	if len(certs) == 0 || slices.ContainsFunc(certs, postdated) {
		return
	}
	if in.Chain == nil {
		if c, err := VerifyChain(in.Sender, certs); err == nil {
			in.Chain = c.trim()
		}
		return
	}
	if c, events, err := in.Chain.Extend(certs); err == nil {
		in.Chain, in.Events = c, events
	}
}
