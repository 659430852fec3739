package dirstate

import (
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
)

// signers holds the signer sets and the charters that succeeded the cluster file, and the proposed ones.
type signers struct {
	file *directory.ClusterFile
	sets []directory.SignerSet
	// with too few votes yet; no signer has a vote in two of them
	proposed []directory.SignerSet

	charters []directory.Charter
	ballots  []directory.Charter // like proposed
}

// Appoint carries votes for the next signer set: a current signer's, or an admin key's. That is sufficient for a set
// whose number belongs to the admin keys. For any other set it orders the signers to vote.
type Appoint struct{ Set directory.SignerSet }

func (*Appoint) kind() commandKind            { return kindAppoint }
func (c *Appoint) body(b *cryptobyte.Builder) { c.Set.Append(b) }

// of returns the set that signs a version, or the founders if that is unknown.
func (s *signers) of(version uint64) *directory.SignerSet {
	if set := s.file.SetOf(s.sets, version); set != nil {
		return set
	}
	return s.file.Founders()
}

func (s *signers) append(b *cryptobyte.Builder) {
	directory.AppendSets(b, s.sets)
	directory.AppendSets(b, s.proposed)
}

func (s *signers) read(in *cryptobyte.String) bool {
	return directory.ReadSets(in, &s.sets) && directory.ReadSets(in, &s.proposed)
}

// Signers returns the newest signer set, which signs the current version and forms the directory's Raft
// group.
func (s *State) Signers() *directory.SignerSet { return s.signers.file.Newest(s.signers.sets) }

// Proposed returns the sets that do not have enough votes yet.
func (s *State) Proposed() []directory.SignerSet { return s.signers.proposed }

// Successor returns the set for which a signer votes to make keys the signers: one that others have proposed,
// or a new one. It never gives a signer two sets with one number, whose votes could both count. Errors:
// Denied (the admin key must sign the next set).
func (s *State) Successor(voter uint8, keys []directory.HexKey) (directory.SignerSet, error) {
	now := s.Signers()
	next := directory.SignerSet{Number: now.Number + 1, Group: now.Group, Signers: keys,
		T: uint8(directory.Threshold(len(keys)))}
	voted := now.Number // the newest set number for which this signer voted for other keys
	same := func(p directory.SignerSet) bool { return p.T == next.T && slices.Equal(p.Signers, keys) }
	for _, p := range s.signers.proposed {
		next.Number = max(next.Number, p.Number+1)
		if hasVoted(p.Votes, voter) && !same(p) {
			voted = p.Number
		}
	}
	for _, p := range s.signers.proposed {
		if same(p) && p.Number > voted {
			next.Number = p.Number
		}
	}
	return next, s.signers.file.MayFollow(&next, now)
}

// appoint counts votes, and makes a set the newest once it has enough.
func (s *State) appoint(c *Appoint) Result {
	now, admins, set := s.Signers(), s.Admins(), c.Set
	if err := s.eligible(&set); err != nil {
		return s.refuse(err)
	}
	set.Votes = slices.DeleteFunc(slices.Clone(set.Votes), func(v directory.Signature) bool {
		orders := len(s.signers.charters) > 0 && admins.Ordered(&set, v) // earlier replicas know no such order
		return !orders && !admins.Valid(&set, now, v)
	})
	if len(set.Votes) == 0 {
		return s.refuse(fault.New(fault.Denied, "change signers", "no voter signed set %d",
			set.Number))
	}
	cast := set.Votes // only a valid vote replaces a signer's earlier one
	var others []directory.SignerSet
	for _, p := range s.signers.proposed {
		same := p.Same(&set)
		p.Votes = withoutVoters(p.Votes, cast)
		switch {
		case same:
			set.Votes = append(set.Votes, p.Votes...)
		case len(p.Votes) > 0:
			others = append(others, p)
		}
	}
	set.Votes = sortedVotes(set.Votes)
	if admins.Follows(&set, now) != nil { // too few votes yet
		s.signers.proposed = append(others, set)
		return s.unchanged()
	}
	set.Votes = slices.DeleteFunc(set.Votes, func(v directory.Signature) bool { return !admins.Valid(&set, now, v) })
	s.signers.sets = append(slices.Clone(directory.Needed(s.signers.sets, s.signedNo)), set)
	s.signers.proposed, s.signers.ballots = nil, nil
	return s.reconcile(s.clock, true) // a former signer may now be removed
}

// eligible checks that set may follow the current one, keeps its Raft group, and lists only cluster nodes.
func (s *State) eligible(set *directory.SignerSet) error {
	const op = "change signers"
	now := s.Signers()
	if err := s.signers.file.MayFollow(set, now); err != nil {
		return err
	}
	if set.Group != now.Group {
		return fault.New(fault.Denied, op, "set %d is of directory group %d, this is group %d", set.Number,
			set.Group, now.Group)
	}
	for _, id := range set.Nodes() {
		if n, ok := s.Node(id); !ok || n.State == directory.Removed {
			return fault.New(fault.NotFound, op, "node %s is not in the directory", id.Short())
		}
	}
	return nil
}

func hasVoted(votes []directory.Signature, signer uint8) bool {
	return slices.ContainsFunc(votes, func(v directory.Signature) bool { return v.Signer == signer })
}

// withoutVoters returns a copy of votes without those of the signers in cast.
func withoutVoters(votes, cast []directory.Signature) []directory.Signature {
	return slices.DeleteFunc(slices.Clone(votes), func(v directory.Signature) bool { return hasVoted(cast, v.Signer) })
}

// sortedVotes sorts votes by signer, and keeps one of each.
func sortedVotes(votes []directory.Signature) []directory.Signature {
	slices.SortFunc(votes, func(a, b directory.Signature) int { return int(a.Signer) - int(b.Signer) })
	return slices.CompactFunc(votes, func(a, b directory.Signature) bool { return a.Signer == b.Signer })
}

// orderedSigners returns the signers that an admin key has ordered, or nil if there is no such order or it names a new
// signer that is not alive.
func (s *State) orderedSigners() []directory.HexKey {
	at := slices.IndexFunc(s.signers.proposed,
		func(p directory.SignerSet) bool { return hasVoted(p.Votes, directory.AdminSigner) })
	if at < 0 {
		return nil
	}
	set := &s.signers.proposed[at]
	for _, id := range Without(set.Nodes(), s.Signers().Nodes()) {
		if n, listed := s.Node(id); !listed || n.State != directory.Alive {
			return nil
		}
	}
	return set.Signers
}

// nextVersion returns the current version plus one, or the first version of the newest signer set if higher.
func (s *State) nextVersion() uint64 {
	return max(s.Version()+1, uint64(s.Signers().Number)*directory.VersionsPerSet)
}

// withRole sets RoleDirectory according to the signer set, regardless of the node's descriptor.
func (s *State) withRole(n directory.Node) directory.Node {
	others := n.Roles &^ directory.RoleDirectory
	if _, ok := s.Signers().Index(n.ID); ok {
		n.Roles = others | directory.RoleDirectory
	} else if others != 0 {
		n.Roles = others
	}
	return n
}

// HasVoted reports whether a signer has voted for a set of signers with these keys.
func (s *State) HasVoted(signer uint8, keys []directory.HexKey) bool {
	return slices.ContainsFunc(s.signers.proposed, func(p directory.SignerSet) bool {
		return slices.Equal(p.Signers, keys) && hasVoted(p.Votes, signer)
	})
}
