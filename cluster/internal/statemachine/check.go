package statemachine

import (
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// MaxSkew is how far, in milliseconds, a stamp may be ahead of the appending replica's clock. Older
	// stamps are legitimate for a replica that is catching up.
	MaxSkew = 60_000
	// maxStep is how far a stamp may be behind the previous one: two leaders may each be off by MaxSkew, plus
	// the normal difference between honest clocks.
	maxStep = 2*MaxSkew + 60_000
)

// StampedAt returns the leader's timestamp on a command.
func (s Stamp) StampedAt() unixms.Time { return s.Time }

// Equivalent reports whether c and o describe the same configuration.
func (c *Config) Equivalent(o *Config) bool {
	return c.Slots == o.Slots && c.QuotaBytes == o.QuotaBytes && c.StampDifficulty == o.StampDifficulty &&
		c.Replicas == o.Replicas && c.Move == o.Move && c.Names == o.Names &&
		c.NameStampBits == o.NameStampBits && c.MemoryDays == o.MemoryDays && c.IdleYears == o.IdleYears &&
		c.Files == o.Files && c.Contests == o.Contests && c.Repairs == o.Repairs && c.Loss == o.Loss
}

// CheckTime checks that an honest leader could have given a command its stamp. now is the replica's clock and
// latest the newest stamp that it has seen. recent is set if the replica has been following the leader, so
// that the command must be new. Errors: Denied.
func CheckTime(c Command, now, latest unixms.Time, recent bool) error {
	_, stamp := c.command()
	refuse := func(format string, args ...any) error {
		return fault.New(fault.Denied, "check stamp", format, args...)
	}
	switch earliest := min(latest, now) - maxStep; {
	case stamp.Time > now+MaxSkew:
		return refuse("is %d s ahead of this replica's clock, want at most %d", (stamp.Time-now)/1000,
			MaxSkew/1000)
	case stamp.Clock > stamp.Time:
		return refuse("advances the swarm's clock to %d s past its own time", (stamp.Clock-stamp.Time)/1000)
	case recent && stamp.Time < now-MaxSkew:
		return refuse("is %d s behind this replica's clock, want at most %d", (now-stamp.Time)/1000,
			MaxSkew/1000)
	case stamp.Time < earliest:
		return refuse("is %d s before the last one, want at most %d", (earliest+maxStep-stamp.Time)/1000,
			maxStep/1000)
	}
	return nil
}

// Check decodes a command and rejects a request that is invalid in every state: its signature does not
// verify, or it lacks one that is required. signed reports whether there was a signature. Errors: Invalid,
// Unauthenticated.
func Check(p []byte) (c Command, signed bool, err error) {
	if isVersion1(p) { // their leaders appended requests unchecked, and Apply verifies them
		old, err := decodeVersion1(p)
		return old.Command, false, err
	}
	if c, err = DecodeCommand(p); err != nil {
		return nil, false, err
	}
	q, ok := c.(*Request)
	if !ok {
		return c, false, nil
	}
	r, err := envelope.DecodeRequest(q.Signed.Bytes)
	switch {
	case err != nil:
		return nil, false, err
	case r.Authority == [32]byte{} && (slices.ContainsFunc(r.Ops, needsNoKey) || permitted(r)):
		return c, false, nil
	case r.Authority == [32]byte{}:
		return nil, false, fault.New(fault.Unauthenticated, "authorize operation", "a signature is required")
	case !q.Signed.Verify(envelope.LabelRequest, r.Authority, q.Node, q.Tag):
		return nil, false, errSignature()
	}
	return c, true, nil
}

// Unstamped returns the part of an encoded command after its stamp.
func Unstamped(p []byte) []byte { return p[min(len(p), 1+1+8+8):] }

// Authenticate returns nil if a request's signature is valid in this state.
func (v *View) Authenticate(in *Ingress, r *envelope.Request) *fault.Error {
	change, err := r.AuthorityChange()
	if err != nil {
		return err.(*fault.Error)
	}
	_, ferr := v.authenticate(r.Mailbox, v.mailbox(r.Mailbox), in, envelope.LabelRequest, r.Authority,
		purposeOf(r, change))
	return ferr
}

func errSignature() *fault.Error {
	return fault.New(fault.Unauthenticated, "authenticate request", "the signature does not verify")
}

// needsNoKey reports whether op is allowed without a signature.
func needsNoKey(op envelope.Op) bool {
	switch op := op.(type) {
	case envelope.Store:
		rules, _ := envelope.RulesOf(op.Namespace)
		return rules.Store&envelope.Anyone != 0
	case envelope.Retrieve, envelope.RetrieveKey, envelope.Info:
		return true
	}
	return false
}
