package usernames

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/internal/username"
)

// State is the account's relation to a name. The numbers are stored.
type State uint8

// The states of a name.
const (
	none        State = iota
	claiming          // a device has begun a claim
	Held              // the record names this account
	Offered           // as Held, and Peer has the newest key
	Lost              // the record names Peer, or nobody, against this account's will
	transferred       // Peer accepted the offer
	released
)

// Holding is the account's state of one name.
type Holding struct {
	Name  username.Name
	State State
	Peer  ident.AccountID
	Since unixms.Time // of the state
	Until unixms.Time // of the record

	keys []authority // oldest first
}

func (h *Holding) owned() bool { return h.State == Held || h.State == Offered }

// authority is a key for a name's mailbox: generation u32 | number u32 | removals 8 | seed 32. Keys are
// ordered as bytes, and a mailbox only moves to a later one, so devices that add keys concurrently converge.
type authority [16 + private.Size]byte

func (a *authority) generation() uint32 { return binary.BigEndian.Uint32(a[:]) }
func (a *authority) number() uint32     { return binary.BigEndian.Uint32(a[4:]) }
func (a *authority) removals() [8]byte  { return [8]byte(a[8:]) }
func (a *authority) seed() []byte       { return a[16:] }

func (a *authority) signer() private.SigningKey {
	return private.KeyOf([private.Size]byte(a.seed())).Signing()
}

func (h *Holding) newest() *authority { return &h.keys[len(h.keys)-1] }

// controls returns the key that controls the mailbox according to r, or nil.
func (h *Holding) controls(r *username.Record) *authority {
	for i := range h.keys {
		if r != nil && h.keys[i].signer().Public() == r.Authority {
			return &h.keys[i]
		}
	}
	return nil
}

// deviceEpoch returns the account's generation, and a value that changes whenever a device is removed.
func (n *Names) deviceEpoch() (generation uint32, removals [8]byte) {
	n.core.Keys.Read(func(s *account.State) {
		var in []byte
		if chain, ok := s.Chain(); ok { // a chain begins at the last recovery
			generation, in = uint32(chain.G()), binary.BigEndian.AppendUint32(nil, uint32(chain.Certs()[0].G))
		}
		if removed := s.Tombstones(); len(removed) > 0 {
			in = append(in, removed[0].ID[:]...)
		}
		sum := sha256.Sum256(in)
		removals = [8]byte(sum[:])
	})
	return generation, removals
}

// exposed reports whether a device that knew h's newest key may have been removed.
func (n *Names) exposed(h *Holding) bool {
	generation, removals := n.deviceEpoch()
	return h.newest().generation() < generation && h.newest().removals() != removals
}

// maxKeys bounds the keys of a name. Earlier ones are kept for a cluster that is restored from a backup.
const maxKeys = 16

// addKey appends a key to h: seed, or a random one if seed is nil.
func (n *Names) addKey(h *Holding, seed []byte) {
	generation, removals := n.deviceEpoch()
	var number uint32
	if len(h.keys) > 0 {
		generation, number = max(generation, h.newest().generation()), h.newest().number()+1
	}
	var a authority
	binary.BigEndian.PutUint32(a[:], generation)
	binary.BigEndian.PutUint32(a[4:], number)
	copy(a[8:], removals[:])
	if copy(a.seed(), seed) == 0 {
		rand.Read(a.seed())
	}
	h.keys = append(h.keys[max(0, len(h.keys)+1-maxKeys):], a)
}

// holding reads a name's state from the documents.
func (n *Names) holding(tx *store.Tx, skeleton string) (h Holding) {
	b, _ := n.core.Docs(tx).Get(devicesync.NameHolding, skeleton)
	s := cryptobyte.String(b)
	var name []byte
	var since, until uint64
	if !s.ReadUint8((*uint8)(&h.State)) || !s.CopyBytes(h.Peer[:]) || !s.ReadUint64(&since) ||
		!s.ReadUint64(&until) || !s.ReadUint8LengthPrefixed((*cryptobyte.String)(&name)) {
		return Holding{}
	}
	h.Name, _ = username.Parse(string(name))
	h.Since, h.Until = unixms.Time(since), unixms.Time(until)
	for _, key := range n.core.Docs(tx).Elements(devicesync.NameKeys, skeleton) {
		if len(key) == len(authority{}) {
			h.keys = append(h.keys, authority(key))
		}
	}
	slices.SortFunc(h.keys, func(a, b authority) int { return bytes.Compare(a[:], b[:]) })
	if h.Name.Skeleton() != skeleton || len(h.keys) == 0 {
		return Holding{}
	}
	return h
}

// holdings returns every name that has a state.
func (n *Names) holdings(tx *store.Tx) (all []Holding) {
	for _, skeleton := range n.core.Docs(tx).Subjects(devicesync.Names) {
		if h := n.holding(tx, skeleton); h.State != none {
			all = append(all, h)
		}
	}
	return all
}

func (h *Holding) encode() []byte {
	var b cryptobyte.Builder
	b.AddUint8(uint8(h.State))
	b.AddBytes(h.Peer[:])
	b.AddUint64(uint64(h.Since))
	b.AddUint64(uint64(h.Until))
	b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(h.Name)) })
	return b.BytesOrPanic()
}

// change applies f to the stored state of a name and returns the result.
func (n *Names) change(name username.Name, f func(*Holding)) (h Holding, err error) {
	subject := name.Skeleton()
	err = n.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		was := n.holding(tx, subject)
		h, h.keys = was, slices.Clone(was.keys)
		f(&h)
		if h.State != was.State {
			h.Since = n.core.NowMS()
		}
		for _, key := range was.keys {
			if h.State == none || !slices.Contains(h.keys, key) {
				if err := n.core.Docs(tx).Discard(devicesync.NameKeys, subject, key[:]); err != nil {
					return err
				}
			}
		}
		for _, key := range h.keys {
			if h.State != none && !slices.Contains(was.keys, key) {
				if err := n.core.Docs(tx).Add(devicesync.NameKeys, subject, key[:]); err != nil {
					return err
				}
			}
		}
		if value := h.encode(); !bytes.Equal(value, was.encode()) {
			fx.Emit(core.Event{Kind: core.EventAccount, Text: devicesync.Names.String()})
			if err := n.core.Docs(tx).Set(n.core.NowMS(), devicesync.NameHolding, subject, value); err != nil {
				return err
			}
		}
		if h.State != Lost && !h.owned() && n.shown(tx) == was.Name && was.Name != "" {
			if err := n.show(tx, ""); err != nil {
				return err
			}
			return n.Hooks.NameGivenUp(tx, fx)
		}
		return n.core.SaveDocuments(tx)
	})
	return h, err
}

// shown returns the name that the account shows to others.
func (n *Names) shown(tx *store.Tx) username.Name {
	b, _ := n.core.Docs(tx).Get(devicesync.ProfileUsername, "")
	return username.Name(b)
}

func (n *Names) show(tx *store.Tx, name username.Name) error {
	if err := n.core.Docs(tx).Set(n.core.NowMS(), devicesync.ProfileUsername, "", []byte(name)); err != nil {
		return err
	}
	n.docs.NoteProfile(tx)
	return n.core.SaveDocuments(tx)
}
