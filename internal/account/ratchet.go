package account

import (
	"encoding/binary"
	"io"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// DayVersion identifies a day key. Versions are ordered by generation, then by day.
type DayVersion struct {
	G   ident.Generation
	Day uint32
}

// Less reports whether v is older than w.
func (v DayVersion) Less(w DayVersion) bool {
	return v.G < w.G || v.G == w.G && v.Day < w.Day
}

// Day returns the day number of t: Unix seconds / 86,400.
func Day(t time.Time) uint32 { return uint32(t.Unix() / 86_400) }

// Life of a day key, in milliseconds. leadMS makes a record valid a little before its day, so that a sender
// whose clock is behind the publisher's finds a key at once, also on the first day of an account.
const (
	leadMS      = 15 * 60_000
	lifeMS      = 2 * dayMS
	graceMS     = 60 * 60_000
	hardLimitMS = 15 * dayMS
)

func validFrom(day uint32) unixms.Time { return unixms.Time(day)*dayMS - leadMS }
func validTo(day uint32) unixms.Time   { return validFrom(day) + lifeMS }

// MayErase reports whether seed_{g,d} may be erased at t: once acked, up to which every active device has
// fetched, is past its validity, and in any case 15 days after that ends.
func MayErase(day uint32, t, acked unixms.Time) bool {
	end := validTo(day)
	return t > end+hardLimitMS || t > end+graceMS && acked > end+graceMS
}

// generation holds the keys that GS_g expands to.
type generation struct {
	private.Redacted
	g    ident.Generation
	ask  certKey
	sx   dhKey
	auth AuthorityKey
	raw  [3]secret // private forms of the above, for Marshal
	ck   chainKey
}

// chainKey is the ratchet of one generation: the key of its day and all later ones.
type chainKey struct {
	private.Redacted
	day uint32
	key secret
}

func expand(gs [32]byte, id ident.AccountID, g ident.Generation, firstDay uint32) generation {
	context := binary.BigEndian.AppendUint32(id[:], uint32(g))
	x := generation{g: g}
	x.raw[0].b = derive(gs[:], labelAsk, context...)
	x.raw[1].b = derive(gs[:], labelSx, context...)
	x.raw[2].b = derive(gs[:], labelAuth, context...)
	x.ck = chainKey{day: firstDay, key: secret{b: derive(gs[:], labelChain, context...)}}
	x.complete()
	return x
}

func (x *generation) complete() {
	x.ask = certKey{newSignKey(x.raw[0].b)}
	x.sx = newDHKey(x.raw[1].b)
	x.auth = AuthorityKey{newSignKey(x.raw[2].b)}
}

// matches reports whether the keys are those that the certificate names.
func (x *generation) matches(c *Cert) bool {
	return x.g == c.G && x.ask.public() == c.Ask && x.sx.public() == c.Sx && x.auth.Public() == c.Auth
}

func (c *chainKey) seed() secret { return secret{b: derive(c.key.b[:], labelEpochSeed)} }

// step advances the chain by one day, overwriting the previous day's key.
func (c *chainKey) step() {
	c.key.b = derive(c.key.b[:], labelNext)
	c.day++
}

// maxStride bounds how far a chain is advanced, so that a clock far in the future cannot cause a long loop.
const maxStride = 3_650

// seedOf derives the seed of a day that the chain has not passed, leaving the chain where it is.
func (c chainKey) seedOf(day uint32) (s secret, ok bool) {
	if day < c.day || day-c.day > maxStride {
		return s, false
	}
	for c.day < day {
		c.step()
	}
	return c.seed(), true
}

// daySeed is the retained seed of a day that its chain has passed.
type daySeed struct {
	version DayVersion
	seed    secret
}

// dayKeys are the keys of one day.
type dayKeys struct {
	private.Redacted
	kem  boxKey
	ax   dhKey
	sync secret

	record *EpochRecord // their day record; nil until first needed
}

func expandDay(seed secret) *dayKeys {
	return &dayKeys{
		kem:  newBoxKey(derive(seed.b[:], labelKem)),
		ax:   newDHKey(derive(seed.b[:], labelAx)),
		sync: secret{b: derive(seed.b[:], labelSync)},
	}
}

// Advance moves the ratchet to now. The seeds of past days are then stored individually and can be erased.
func (s *State) Advance(now time.Time) {
	if s.gen == nil {
		return
	}
	s.advanceTo(Day(now))
}

// advanceTo leaves the chain at the day after the given one.
func (s *State) advanceTo(day uint32) {
	for ck := &s.gen.ck; ck.day <= day && day-ck.day <= maxStride; ck.step() {
		s.seeds = append(s.seeds, daySeed{version: DayVersion{s.gen.g, ck.day}, seed: ck.seed()})
	}
}

// Erase drops the seeds that may be erased at t and returns their versions. t must be the minimum of the
// caller's clock and two nodes' clocks, and the caller must have fetched all earlier mail. acked is the time up
// to which every active device has fetched; if it is zero, only the 15-day limit applies.
func (s *State) Erase(t, acked time.Time) (erased []DayVersion) {
	ackedMS := unixms.Time(0)
	if !acked.IsZero() {
		ackedMS = unixms.Of(acked)
	}
	s.Advance(t)
	kept := s.seeds[:0]
	for _, d := range s.seeds {
		if MayErase(d.version.Day, unixms.Of(t), ackedMS) {
			erased = append(erased, d.version)
			delete(s.days, d.version)
			continue
		}
		kept = append(kept, d)
	}
	clear(s.seeds[len(kept):])
	s.seeds = kept
	return erased
}

// dayKeys returns the keys of a day of the current generation or of a retained seed.
func (s *State) dayKeys(v DayVersion) (*dayKeys, bool) {
	if k, ok := s.days[v]; ok {
		return k, true
	}
	seed, ok := s.seedOf(v)
	if !ok {
		return nil, false
	}
	k := expandDay(seed)
	if s.days == nil || len(s.days) >= maxCachedDays {
		s.days = make(map[DayVersion]*dayKeys)
	}
	s.days[v] = k
	return k, true
}

// maxCachedDays bounds the cache of expanded keys (about 0.1 ms each to make).
const maxCachedDays = 64

func (s *State) seedOf(v DayVersion) (secret, bool) {
	i := slices.IndexFunc(s.seeds, func(d daySeed) bool { return d.version == v })
	if i >= 0 {
		return s.seeds[i].seed, true
	}
	if s.gen == nil || s.gen.g != v.G {
		return secret{}, false
	}
	return s.gen.ck.seedOf(v.Day)
}

// Retained returns the day keys that are stored individually because their chain has passed them, oldest first.
func (s *State) Retained() []DayVersion {
	var out []DayVersion
	for _, d := range s.seeds {
		out = append(out, d.version)
	}
	slices.SortFunc(out, func(a, b DayVersion) int {
		if a.Less(b) {
			return -1
		}
		return 1
	})
	return out
}

// OpensFrom returns the earliest storage time of mail that this device still has a key for, or 0 if it is not
// part of the account.
func (s *State) OpensFrom() unixms.Time {
	if s.gen == nil {
		return 0
	}
	first := s.gen.ck.day
	for _, d := range s.seeds {
		first = min(first, d.version.Day)
	}
	return validFrom(first) - graceMS
}

func readRandom(rng io.Reader, b []byte) error {
	_, err := io.ReadFull(rng, b)
	return err
}
