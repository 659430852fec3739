package dirstate

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Expired adds the period of an admin's order to the directory, so that devices do not upload its files again after a
// loss. Repeating it changes nothing.
type Expired struct {
	Now   unixms.Time // the leader's
	Order directory.FileOrder
}

func (*Expired) kind() commandKind { return kindExpired }

func (c *Expired) body(b *cryptobyte.Builder) {
	b.AddUint64(uint64(c.Now))
	b.AddBytes(c.Order.Encode())
}

const opExpired = "tell devices of expired files"

func (s *State) addExpired(c *Expired) Result {
	if err := s.require(opExpired, directory.ExpiredProtocol); err != nil {
		return s.refuse(err)
	}
	if err := c.Order.Check(s.Admins(), c.Now, s.params.RestoredAt()); err != nil {
		return s.refuse(err)
	}
	if c.Order.DryRun {
		return s.refuse(fault.New(fault.Denied, opExpired, "the order only permits counting"))
	}
	expired := s.expired.With(directory.Span{From: c.Order.From, Until: c.Order.Until})
	if expired == s.expired {
		return s.unchanged()
	}
	s.expired = expired
	return s.commit(c.Now)
}

func (s *State) appendExpired(b *cryptobyte.Builder) {
	for _, p := range s.expired {
		b.AddUint64(uint64(p.From))
		b.AddUint64(uint64(p.Until))
	}
}

func (s *State) readExpired(in *cryptobyte.String) bool {
	for i := range s.expired {
		if p := &s.expired[i]; !readTime(in, &p.From) || !readTime(in, &p.Until) {
			return false
		}
	}
	return true
}
