package takeover

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

// Spare keys are useless without a group's log. The only admin of a stranded group therefore leaves its census in the groups
// document, with which a device without keys founds the successor.

const (
	// censusTag is the size of the prefix that the parts of one census share: its head u64 | 8 bytes of its hash.
	censusTag = 16
	// censusPart is the content of one element, which also has the tag and its number u16.
	censusPart = devicesync.MaxElement - censusTag - 2
)

// censusOf returns the census of a state, with its standing guests.
func (c *TakeOvers) censusOf(s *groups.State) *groups.Census { return s.Census(c.StandingGuests(s)) }

func tagOf(census *groups.Census, encoded []byte) []byte {
	sum := sha256.Sum256(encoded)
	return append(binary.BigEndian.AppendUint64(nil, census.Head), sum[:censusTag-8]...)
}

// shareCensus writes the census of a stranded group if the account is its only admin, unless another device has a later one.
func (c *TakeOvers) shareCensus(tx *store.Tx, s *stranding) error {
	if s.state == nil || s.state.Spare() == nil {
		return nil
	}
	census := c.censusOf(s.state)
	census.Members = slices.DeleteFunc(census.Members, func(m groups.Listed) bool { return slices.Contains(s.Excluded, m.Account) })
	census.Banned = append(census.Banned, s.Bans...)
	shared := c.sharedCensus(tx, s.id)
	if shared != nil && (shared.Head > census.Head || shared.Head == census.Head && len(shared.Members) <= len(census.Members)) {
		return nil
	}
	failed := c.dropCensus(tx, s.id)
	encoded := census.Encode()
	for n, part := range slices.Collect(slices.Chunk(encoded, censusPart)) {
		element := append(binary.BigEndian.AppendUint16(tagOf(census, encoded), uint16(n)), part...)
		failed = errors.Join(failed, c.Core.Docs(tx).Add(devicesync.GroupCensus, string(s.id[:]), element))
	}
	return failed
}

// sharedCensus returns the latest census in the groups document, or nil if that lacks a part of it. An earlier one may list a
// member who has been removed.
func (c *TakeOvers) sharedCensus(tx *store.Tx, id ident.GroupID) *groups.Census {
	parts := slices.DeleteFunc(c.Core.Docs(tx).Elements(devicesync.GroupCensus, string(id[:])),
		func(part []byte) bool { return len(part) <= censusTag+2 })
	if len(parts) == 0 {
		return nil
	}
	slices.SortFunc(parts, bytes.Compare)
	tag := parts[len(parts)-1][:censusTag]
	var encoded []byte
	for _, part := range parts {
		if bytes.HasPrefix(part, tag) {
			encoded = append(encoded, part[censusTag+2:]...)
		}
	}
	census, err := groups.DecodeCensus(encoded)
	if err != nil || census.Group != id || !bytes.Equal(tagOf(census, encoded), tag) {
		return nil
	}
	return census
}

// A laterCensus is the difference between this device's state and a sibling's later census. It has nothing that gives access,
// because a revoked device may have written the census. It is not stored, because the founder may know even more.
type laterCensus struct {
	head    uint64 // 0: there is none
	missing []ident.AccountID
	banned  []ident.AccountID // those of missing
}

func (s *stranding) compareCensus(shared *groups.Census) (later laterCensus) {
	if shared == nil || shared.Head <= s.census.Head {
		return later
	}
	later.head = shared.Head
	for _, m := range s.census.Members {
		listed := slices.ContainsFunc(shared.Members, func(o groups.Listed) bool { return o.Account == m.Account })
		if listed || m.Account == s.state.Self() || slices.Contains(s.Excluded, m.Account) {
			continue
		}
		later.missing = append(later.missing, m.Account)
		if slices.Contains(shared.Banned, m.Account) {
			later.banned = append(later.banned, m.Account)
		}
	}
	return later
}

func (c *TakeOvers) dropCensus(tx *store.Tx, id ident.GroupID) (failed error) {
	for _, part := range c.Core.Docs(tx).Elements(devicesync.GroupCensus, string(id[:])) {
		failed = errors.Join(failed, c.Core.Docs(tx).Discard(devicesync.GroupCensus, string(id[:]), part))
	}
	return failed
}
