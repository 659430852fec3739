package dirstate

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Enroll carries a signed change of the roster. It creates no version: clients never see the roster.
type Enroll struct {
	Now    unixms.Time // the leader's
	Change []byte
}

func (*Enroll) kind() commandKind { return kindEnroll }

func (c *Enroll) body(b *cryptobyte.Builder) {
	b.AddUint64(uint64(c.Now))
	b.AddBytes(c.Change)
}

// Roster returns the users and invitations.
func (s *State) Roster() *admission.Roster {
	if s.roster == nil {
		return new(admission.Roster)
	}
	return s.roster
}

// RosterAfter returns the roster that c would lead to, and changes nothing. Errors: those of
// admission.OpenChange and Roster.Apply; Invalid with fault.ErrVersion until all nodes have protocol 3.
func (s *State) RosterAfter(c *Enroll) (*admission.Roster, error) {
	if err := s.require("invitations", directory.RosterProtocol); err != nil {
		return nil, err
	}
	change, err := admission.OpenChange(c.Change)
	if err != nil {
		return nil, err
	}
	protocol := directory.RosterProtocol
	for _, later := range []directory.Protocol{directory.DevicesProtocol, directory.InvitersProtocol,
		directory.OwnInvitationsProtocol, directory.StewardProtocol, directory.AttributionProtocol} {
		if s.require("", later) == nil {
			protocol = later
		}
	}
	return s.Roster().Apply(change, s.Admins(), s.params, protocol, c.Now)
}

func (s *State) enroll(c *Enroll) Result {
	next, err := s.RosterAfter(c)
	if err != nil {
		return s.refuse(err)
	}
	if next.Serial > 0 {
		s.roster = next
	}
	return s.unchanged()
}

// adaptRoster makes the changes to the roster that follow from replacing the parameters with p.
func (s *State) adaptRoster(p directory.Params, now unixms.Time) {
	before := s.Roster()
	if p.InviteOnly() && !s.params.InviteOnly() {
		s.roster = s.Roster().WithoutStewards()
	}
	if p.InviteOnly() && (!s.params.InviteOnly() || p.GraceDays() != s.params.GraceDays()) {
		s.roster = s.Roster().Closed(p, now)
	}
	s.endLapsed(before, p, now)
}

// endLapsed ends the invitations and guests of rights that have ended, once all nodes do so.
func (s *State) endLapsed(before *admission.Roster, p directory.Params, now unixms.Time) {
	if s.roster != nil && s.listing().Protocol() >= directory.RightsProtocol {
		s.roster = s.roster.AfterRights(before, p, now)
	}
}

// readRoster reads the roster that may end a snapshot or a recovery.
func (s *State) readRoster(rest []byte) bool {
	if len(rest) == 0 {
		return true
	}
	r, err := admission.DecodeRoster(rest)
	if err != nil || r.Serial == 0 {
		return false
	}
	s.roster = r
	return true
}
