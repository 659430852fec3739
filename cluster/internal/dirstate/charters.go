package dirstate

import (
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
)

// Amend carries votes for the next charter: an admin key's, which is sufficient alone, or a current signer's. Of the
// charter's sets only the last is needed.
type Amend struct{ Charter directory.Charter }

func (*Amend) kind() commandKind            { return kindAmend }
func (c *Amend) body(b *cryptobyte.Builder) { c.Charter.Append(b) }

// Admins returns the keys that operate the cluster.
func (s *State) Admins() directory.Admins { return s.signers.file.Admins(s.signers.charters) }

// Ballots returns the charters for which too few signers have voted yet.
func (s *State) Ballots() []directory.Charter { return s.signers.ballots }

// amend counts votes, and puts a charter in force once it has enough.
func (s *State) amend(c *Amend) Result {
	file, admins, charter := s.signers.file, s.Admins(), c.Charter
	if charter.ID(s.cluster) == admins.Charter { // a retry after a lost response
		return s.unchanged()
	}
	if err := s.mayAmend(&charter); err != nil {
		return s.refuse(err)
	}
	charter.Votes = slices.DeleteFunc(slices.Clone(charter.Votes),
		func(v directory.Signature) bool { return !file.ValidCharterVote(admins, &charter, v) })
	if len(charter.Votes) == 0 {
		return s.refuse(fault.New(fault.Denied, opAmend, "the change %s", admins.NotAdmin()))
	}
	if !charter.ByAdmin() {
		others := s.addBallot(&charter)
		if len(charter.Votes) < s.Signers().Majority() {
			s.signers.ballots = append(others, charter)
			return s.unchanged()
		}
		charter.Sets = s.signers.since(admins.Since.Number)
	}
	if err := file.CheckCharter(admins, &charter); err != nil {
		return s.refuse(err)
	}
	s.signers.charters = append(slices.Clip(s.signers.charters), charter)
	s.signers.ballots = nil
	if slices.ContainsFunc(admins.Keys, func(k directory.AdminKey) bool {
		return !k.ExportOnly && !s.Admins().Operates(k.Key)
	}) { // the state does not record which key these came from
		s.tickets, s.signers.proposed = nil, nil
	}
	if s.roster != nil && s.listing().Protocol() >= directory.AttributionProtocol {
		s.roster = s.roster.AfterCharter(admins, s.Admins(), s.clock)
	}
	return s.commit(s.clock)
}

const opAmend = "change admin keys"

// requireCharters fails while a node cannot read charters. A dead node does not count, because its operator may be the
// one whose key must go. Errors: those of directory.Directory.Require.
func requireCharters(d *directory.Directory) error {
	living := directory.Directory{Nodes: slices.DeleteFunc(slices.Clone(d.Nodes),
		func(n directory.Node) bool { return n.State == directory.Dead })}
	return living.Require(opAmend, directory.CharterProtocol)
}

// mayAmend checks everything about a charter but its votes.
func (s *State) mayAmend(c *directory.Charter) error {
	if err := requireCharters(s.listing()); err != nil {
		return err
	}
	limit := directory.MaxCharters
	if c.ByAdmin() {
		limit = directory.MaxAdminCharters
	}
	switch now := s.Signers(); {
	case c.Previous != s.Admins().Charter || len(c.Sets) > 1 || !s.signers.file.Newest(c.Sets).Same(now):
		return fault.New(fault.Stale, opAmend, "the admin keys or the signers have just changed: try again")
	case s.signed == nil || s.signedNo < uint64(now.Number)*directory.VersionsPerSet:
		return fault.New(fault.Unavailable, opAmend, "the new signers have not signed yet: try again")
	case len(s.signers.charters) >= limit:
		return fault.New(fault.Limited, opAmend, "they have changed %d times, which is the limit", limit)
	}
	return nil
}

// addBallot adds the earlier votes for c to it, and returns the other ballots without the votes of c's voters.
func (s *State) addBallot(c *directory.Charter) (others []directory.Charter) {
	cast := slices.Clone(c.Votes)
	for _, b := range s.signers.ballots {
		b.Votes = withoutVoters(b.Votes, cast)
		switch {
		case b.ID(s.cluster) == c.ID(s.cluster):
			c.Votes = append(c.Votes, b.Votes...)
		case len(b.Votes) > 0:
			others = append(others, b)
		}
	}
	c.Votes = sortedVotes(c.Votes)
	return others
}

// since returns the sets that lead from the one with the given number to the newest, which they always include.
func (s *signers) since(number uint32) []directory.SignerSet {
	sets := slices.Clone(directory.Needed(s.sets, uint64(s.file.Newest(s.sets).Number)*directory.VersionsPerSet))
	for len(sets) > 1 && sets[0].Number <= number {
		sets = sets[1:]
	}
	return sets
}
