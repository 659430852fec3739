package push

import (
	"encoding/hex"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A place is where one device is registered: in the mailbox of the account or of a group.
type place struct {
	peer   ident.PeerKey
	device ident.DeviceID
}

func (p place) key() store.BytesKey {
	return metaStored.For(hex.EncodeToString(slices.Concat(p.peer[:], p.device[:])))
}

// A record is what this device last stored in a place.
type record struct {
	digest [32]byte    // of the registration and its push nodes; zero: a withdrawal
	at     unixms.Time // 0: it must be stored again
	// With these two a former member deletes the envelope from a group's mailbox.
	hash envelope.Hash
	read private.Key
}

func (r record) withdrawn() bool { return r.digest == [32]byte{} }

func (r record) save(tx *store.Tx, p place) {
	var b cryptobyte.Builder
	read := r.read.Reveal()
	b.AddBytes(r.digest[:])
	b.AddUint64(uint64(r.at))
	b.AddBytes(r.hash[:])
	b.AddBytes(read[:])
	p.key().Set(tx, b.BytesOrPanic())
}

// records returns all records. A malformed one is left out, and so is stored again.
func records(tx *store.Tx) map[place]record {
	out := map[place]record{}
	for name, value := range store.ValuesUnder(tx, metaStored) {
		id, _ := hex.DecodeString(name)
		k, v := cryptobyte.String(id), cryptobyte.String(value)
		var p place
		var r record
		var at uint64
		var read [private.Size]byte
		if k.CopyBytes(p.peer[:]) && k.CopyBytes(p.device[:]) && v.CopyBytes(r.digest[:]) && v.ReadUint64(&at) &&
			v.CopyBytes(r.hash[:]) && v.CopyBytes(read[:]) {
			r.at, r.read = unixms.Time(at), private.KeyOf(read)
			out[p] = r
		}
	}
	return out
}

// outdate makes the next round store the places that match again.
func outdate(tx *store.Tx, match func(place) bool) {
	for p, r := range records(tx) {
		if match(p) {
			r.at = 0
			r.save(tx, p)
		}
	}
}
