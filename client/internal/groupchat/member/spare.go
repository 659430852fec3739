package member

import (
	"bytes"
	"encoding/binary"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// A group's only admin has no one to ask if its devices are lost. The groups document, which the phrase
// decrypts after a recovery, therefore holds spare keys for such a group. They decrypt no messages but can
// start a generation with a new leaf key, which restores the admin's access and excludes the lost devices.

// maxComebacks limits the commits with an unknown outcome.
const maxComebacks = 4

// A spareValue is the spare keys of the groups document with their place in the order of all writes. A device that has
// missed a generation therefore cannot replace newer keys, whatever its clock says.
type spareValue struct {
	epoch      uint32 // raised when a restore has lowered the generation
	generation ident.GroupGeneration
	revision   uint32
	keys       []byte // those of the generation, followed by those of a commit in flight; empty: none
}

func (v spareValue) encode() []byte {
	var b cryptobyte.Builder
	b.AddUint32(v.epoch)
	b.AddUint32(uint32(v.generation))
	b.AddUint32(v.revision)
	b.AddBytes(v.keys)
	return b.BytesOrPanic()
}

// spareValue returns a group's spare keys. Earlier releases write only devicesync.GroupSpare.
func (c *Engine) spareValue(tx *store.Tx, id ident.GroupID) (v spareValue) {
	b, _ := c.Core.Docs(tx).Get(devicesync.GroupOrderedSpare, string(id[:]))
	s := cryptobyte.String(b)
	if s.ReadUint32(&v.epoch) && s.ReadUint32((*uint32)(&v.generation)) && s.ReadUint32(&v.revision) {
		v.keys = s
	}
	plain, _ := c.Core.Docs(tx).Get(devicesync.GroupSpare, string(id[:]))
	first, err := groups.DecodeSpare(plain[:min(len(plain), groups.SpareSize)])
	if err != nil || bytes.Equal(plain, v.keys) {
		return v
	}
	if first.Generation() > v.generation || len(v.keys) > 0 && bytes.HasPrefix(plain, v.keys) {
		v.generation, v.keys = first.Generation(), plain
	}
	return v
}

// writeSpare stores a generation's spare keys in the groups document, or removes them if want is empty. Keys
// of a later generation are kept: another device is ahead, or a commit is in flight.
func (c *Engine) writeSpare(tx *store.Tx, id ident.GroupID, generation ident.GroupGeneration, want []byte) error {
	v := c.spareValue(tx, id)
	if v.generation > generation {
		return nil
	}
	if len(want) > 0 && bytes.HasPrefix(v.keys, want) || len(want)+len(v.keys) == 0 {
		return c.setPlainSpare(tx, id, v.keys)
	}
	return c.setSpare(tx, id, generation, want)
}

func (c *Engine) setSpare(tx *store.Tx, id ident.GroupID, generation ident.GroupGeneration, keys []byte) error {
	v := c.spareValue(tx, id)
	if generation < v.generation {
		v.epoch++
	}
	v.generation, v.revision, v.keys = generation, v.revision+1, keys
	if err := c.Core.Docs(tx).Exceed(devicesync.GroupOrderedSpare, string(id[:]), v.encode()); err != nil {
		return err
	}
	return c.setPlainSpare(tx, id, keys)
}

// SpareAhead stores the spare keys of the generation that p starts next to the current ones, before p is
// sent. The device may be lost before it reads the commit back from the log.
func (c *Engine) SpareAhead(tx *store.Tx, g *Group, p *groups.Proposal) error {
	if commit, err := envelope.DecodeCommit(p.Commit); err != nil ||
		commit.Generation == g.State.Generation() {
		return err
	}
	if c.spareValue(tx, g.ID).generation > g.State.Generation() && !c.Core.SuspectsRestore(tx) {
		return nil // this device lags behind the log, so the commit will fail
	}
	after := g.State.Clone()
	at, _, err := after.Needs(p.Commit)
	if err == nil {
		err = after.Apply(c.Core.Net.Now(), p.Commit, p.Find(at))
	}
	if err != nil {
		return err
	}
	if ahead := after.Spare(); ahead != nil {
		if err := c.setSpare(tx, g.ID, g.State.Generation(), append(g.State.Spare(), ahead...)); err != nil {
			return err
		}
	}
	return c.Core.SaveDocuments(tx)
}

// Spares returns a group's spare keys from the document, oldest first. It must run inside a transaction.
func (c *Engine) Spares(tx *store.Tx, id ident.GroupID) (out []*groups.Spare) {
	for b := c.spareValue(tx, id).keys; len(b) >= groups.SpareSize; b = b[groups.SpareSize:] {
		if p, err := groups.DecodeSpare(b[:groups.SpareSize]); err == nil && p.Group() == id &&
			p.Self() == c.Core.Me {
			out = append(out, p)
		}
	}
	return out
}

// restoreComebackKeys adds to s the leaf keys of commits that may still reach the log, and reports whether
// there were any.
func (c *Engine) restoreComebackKeys(tx *store.Tx, id ident.GroupID, s *groups.State) (any bool) {
	inFlight, _ := TaskSpare.Note(tx, id)
	for _, h := range inFlight {
		any = s.TakeHandover(h) == nil || any
	}
	return any
}

// encodeComebacks encodes the note of TaskSpare: length-prefixed handovers, newest first.
func encodeComebacks(handovers [][]byte) (note []byte) {
	for _, h := range handovers[:min(len(handovers), maxComebacks)] {
		note = append(binary.BigEndian.AppendUint16(note, uint16(len(h))), h...)
	}
	return note
}

// decodeComebacks returns the handovers that are whole.
func decodeComebacks(note []byte) (out [][]byte, ok bool) {
	for len(note) >= 2 {
		n := int(binary.BigEndian.Uint16(note))
		if n > len(note)-2 {
			break
		}
		out, note = append(out, note[2:2+n]), note[2+n:]
	}
	return out, true
}

// setPlainSpare writes spare keys to the field without an order, which siblings of release 0.7 also read.
func (c *Engine) setPlainSpare(tx *store.Tx, id ident.GroupID, keys []byte) error {
	if old, _ := c.Core.Docs(tx).Get(devicesync.GroupSpare, string(id[:])); bytes.Equal(old, keys) {
		return nil
	}
	return c.Core.Docs(tx).Set(c.Core.NowMS(), devicesync.GroupSpare, string(id[:]), keys)
}
