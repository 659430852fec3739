package dirservice

import (
	"crypto/sha256"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

const (
	maxHistory = 1 << 20  // bytes of deltas that a node keeps: those of about 3,000 changes
	maxDeltas  = 64 << 10 // bytes of deltas in one answer
	// offerFor is the retention time of an outdated roster after the last request for a part.
	offerFor = 2 * time.Minute
)

// rosterHistory caches the data from which other nodes update their rosters.
type rosterHistory struct {
	deltas []rosterDelta // without gaps, up to the current roster
	size   int           // their bytes
	digest [32]byte      // of the current roster; zero until it is needed
	offer  *rosterOffer  // nil, or a roster from which the deltas lead to the current one
}

type rosterDelta struct {
	base    uint64 // the serial to which it applies
	encoded []byte
}

// rosterOffer is the roster that other nodes download. It outlasts changes, or a slow download might never end.
type rosterOffer struct {
	serial  uint64
	digest  [32]byte
	encoded []byte
	used    time.Time
}

// add records that next replaces the current roster.
func (h *rosterHistory) add(current, next *admission.Roster) {
	delta := current.Delta(next)
	if len(delta) > maxDeltas {
		*h = rosterHistory{}
		return
	}
	h.digest = [32]byte{}
	h.deltas = append(h.deltas, rosterDelta{current.Serial, delta})
	h.size += len(delta)
	for h.size > maxHistory {
		h.size -= len(h.deltas[0].encoded)
		h.deltas = h.deltas[1:]
	}
	if o := h.offer; o != nil && (o.serial < h.deltas[0].base || time.Since(o.used) > offerFor) {
		h.offer = nil
	}
}

// RosterNews describes the node's roster, with at most deltaBytes of the deltas since the one with the given serial.
// If that one is newer, the node polls the signers.
func (svc *Service) RosterNews(since uint64, deltaBytes uint32) wire.RosterNews {
	svc.roster.mu.Lock()
	defer svc.roster.mu.Unlock()
	r, h := svc.Roster(), &svc.roster.history
	if r.Serial < since {
		svc.RefreshRoster()
	}
	if r.Serial <= since {
		return wire.RosterNews{Serial: r.Serial}
	}
	if h.digest == [32]byte{} {
		h.digest = sha256.Sum256(r.Encode())
	}
	first := slices.IndexFunc(h.deltas, func(d rosterDelta) bool { return d.base == since })
	news := wire.RosterNews{Serial: r.Serial, Digest: h.digest, HasDeltas: first >= 0}
	if !news.HasDeltas {
		return news
	}
	room := int(min(deltaBytes, maxDeltas))
	for _, d := range h.deltas[first:] {
		room -= len(d.encoded)
		if room < 0 {
			break
		}
		news.Deltas = append(news.Deltas, d.encoded)
	}
	return news
}

// RosterPart is the other end of wire.Peer.RosterPart.
func (svc *Service) RosterPart(at wire.RosterPosition) (wire.RosterPosition, []byte) {
	svc.roster.mu.Lock()
	defer svc.roster.mu.Unlock()
	r, h := svc.Roster(), &svc.roster.history
	if h.offer == nil {
		b := r.Encode()
		h.offer = &rosterOffer{serial: r.Serial, digest: sha256.Sum256(b), encoded: b}
	}
	o := h.offer
	o.used = time.Now()
	if at.Digest != o.digest || at.Offset > len(o.encoded) {
		at = wire.RosterPosition{Digest: o.digest}
	}
	return at, o.encoded[at.Offset:min(at.Offset+wire.RosterPartSize, len(o.encoded))]
}
