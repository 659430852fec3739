package groupchat

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// A group's only admin has no one to ask if its devices are lost. The groups document, which the phrase
// decrypts after a recovery, therefore holds spare keys for such a group. They decrypt no messages but can
// start a generation with a new leaf key, which restores the admin's access and excludes the lost devices.

// maxComebacks limits the commits with an unknown outcome.
const maxComebacks = 4

const (
	comebackLooks  = 20                     // polls of the log for a stored commit
	comebackPauses = 250 * time.Millisecond // between polls
)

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
func (c *Groups) spareValue(id ident.GroupID) (v spareValue) {
	b, _ := c.core.Docs.Get(devicesync.GroupOrderedSpare, string(id[:]))
	s := cryptobyte.String(b)
	if s.ReadUint32(&v.epoch) && s.ReadUint32((*uint32)(&v.generation)) && s.ReadUint32(&v.revision) {
		v.keys = s
	}
	plain, _ := c.core.Docs.Get(devicesync.GroupSpare, string(id[:]))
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
func (c *Groups) writeSpare(id ident.GroupID, generation ident.GroupGeneration, want []byte) error {
	v := c.spareValue(id)
	if v.generation > generation {
		return nil
	}
	if len(want) > 0 && bytes.HasPrefix(v.keys, want) || len(want)+len(v.keys) == 0 {
		return c.setPlainSpare(id, v.keys)
	}
	return c.setSpare(id, generation, want)
}

func (c *Groups) setSpare(id ident.GroupID, generation ident.GroupGeneration, keys []byte) error {
	v := c.spareValue(id)
	if generation < v.generation {
		v.epoch++
	}
	v.generation, v.revision, v.keys = generation, v.revision+1, keys
	if err := c.core.Docs.Exceed(devicesync.GroupOrderedSpare, string(id[:]), v.encode()); err != nil {
		return err
	}
	return c.setPlainSpare(id, keys)
}

func (c *Groups) setPlainSpare(id ident.GroupID, keys []byte) error {
	if old, _ := c.core.Docs.Get(devicesync.GroupSpare, string(id[:])); bytes.Equal(old, keys) {
		return nil
	}
	return c.core.Docs.Set(c.core.NowMS(), devicesync.GroupSpare, string(id[:]), keys)
}

// spareAhead stores the spare keys of the generation that p starts next to the current ones, before p is
// sent. The device may be lost before it reads the commit back from the log.
func (c *Groups) spareAhead(tx *store.Tx, g *group, p *groups.Proposal) error {
	if commit, err := envelope.DecodeCommit(p.Commit); err != nil ||
		commit.Generation == g.state.Generation() {
		return err
	}
	if c.spareValue(g.ID).generation > g.state.Generation() && !c.core.SuspectsRestore(tx) {
		return nil // this device lags behind the log, so the commit will fail
	}
	after := g.state.Clone()
	at, _, err := after.Needs(p.Commit)
	if err == nil {
		err = after.Apply(c.core.Net.Now(), p.Commit, p.Find(at))
	}
	if err != nil {
		return err
	}
	if ahead := after.Spare(); ahead != nil {
		if err := c.setSpare(g.ID, g.state.Generation(), append(g.state.Spare(), ahead...)); err != nil {
			return err
		}
	}
	return c.core.SaveDocuments(tx)
}

// spares returns a group's spare keys from the document, oldest first. It must run inside a transaction.
func (c *Groups) spares(id ident.GroupID) (out []*groups.Spare) {
	for b := c.spareValue(id).keys; len(b) >= groups.SpareSize; b = b[groups.SpareSize:] {
		if p, err := groups.DecodeSpare(b[:groups.SpareSize]); err == nil && p.Group() == id &&
			p.Self() == c.core.Me {
			out = append(out, p)
		}
	}
	return out
}

// comeBack rejoins a group by starting a generation with spare keys, or falls back to asking the admins.
func (c *Groups) comeBack(ctx context.Context, e store.GroupTask) error {
	var all []*groups.Spare
	err := c.core.View(func(tx *store.Tx) error {
		all = c.spares(e.Group)
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	w, err := c.passingWorker(e.Group)
	if len(all) == 0 || err != nil {
		return c.askInstead(e)
	}
	inFlight, _ := taskSpare.Codec.Decode(e.Note)
	entered, log, err := w.enterComeback(ctx, all, inFlight)
	if entered || err != nil {
		return c.unlessHopeless(e, err)
	}
	var back *groups.Comeback
	for _, p := range all {
		if back, err = p.Comeback(rand.Reader, c.core.Net.Now(), c.core.Cluster.ID, bodies(log)); err == nil {
			break
		}
	}
	if err != nil {
		return c.unlessHopeless(e, err)
	}
	kept, err := c.saveComeback(e, back.Handover)
	if !kept || err != nil {
		return err
	}
	t := &attempt{p: back.Proposal, admin: back.Admin, head: log[len(log)-1].Seq, index: back.Index}
	if err := w.submit(ctx, t); err != nil {
		return err // it may have been committed anyway: the next attempt checks first
	}
	for range comebackLooks {
		if entered, _, err = w.enterComeback(ctx, all, [][]byte{back.Handover}); entered || err != nil {
			return err
		}
		retry.Sleep(ctx, comebackPauses)
	}
	return fault.New(fault.Unavailable, "rejoin group", "the log does not show the commit yet")
}

// enterComeback enters the group with one of the handovers whose commit the log has. If there is none it
// returns the log.
func (w *worker) enterComeback(ctx context.Context, all []*groups.Spare,
	handovers [][]byte) (entered bool, log []envelope.Envelope, err error) {
	key := all[0].ReadKey() // the nodes may not know the next generation's key
	if log, err = w.fetchLog(ctx, seedKey{key}, 0, 0); err != nil {
		return false, nil, err
	}
	for _, h := range handovers {
		t, err := groups.DecodeHandover(h)
		if err != nil || !t.InLog(bodies(log)) {
			continue
		}
		s, place, err := w.enterWith(ctx, handed{key: key, ticket: t})
		if err != nil {
			// The commit is this device's own, so a retry can succeed.
			return false, log, fault.Wrap(fault.Unavailable, "rejoin group", err)
		}
		// As the only admin, the account readmitted itself.
		err = w.c.enterHandedOver(store.GroupHandover{Group: w.id, Welcome: true}, s, place)
		if err != nil {
			return false, log, err
		}
		return true, log, w.note(func(tx *store.Tx, _ *core.Effects, _ *group) {
			taskReinvite.Set(tx, w.id, w.c.after(reinviteAfter))
		})
	}
	return false, log, nil
}

// unlessHopeless returns transient errors, and falls back to the admins if the spare keys are unusable.
func (c *Groups) unlessHopeless(e store.GroupTask, err error) error {
	switch fault.KindOf(err) {
	case fault.Denied, fault.NotFound, fault.Corrupt, fault.Unauthenticated:
		c.core.Log.Debug("spare keys are unusable", "error", err)
		return c.askInstead(e)
	}
	return err
}

func (c *Groups) askInstead(e store.GroupTask) error {
	return c.task(e, func(tx *store.Tx, g *group) error {
		taskSpare.Drop(tx, e.Group)
		c.scheduleReturn(tx, g, 0)
		return tx.Err()
	})
}

// saveComeback stores the handover for a commit that is about to be sent. It returns false if the rejoin is
// no longer needed.
func (c *Groups) saveComeback(e store.GroupTask, handover []byte) (kept bool, err error) {
	err = c.task(e, func(tx *store.Tx, g *group) error {
		kept = g.state == nil
		if !kept {
			return tx.Err()
		}
		earlier, _ := taskSpare.Codec.Decode(e.Note)
		taskSpare.SetNote(tx, g.ID, e.Due, append([][]byte{handover}, earlier...))
		return tx.Err()
	})
	return kept, err
}

// restoreComebackKeys adds to s the leaf keys of commits that may still reach the log, and reports whether
// there were any.
func (c *Groups) restoreComebackKeys(tx *store.Tx, id ident.GroupID, s *groups.State) (any bool) {
	inFlight, _ := taskSpare.Note(tx, id)
	for _, h := range inFlight {
		any = s.TakeHandover(h) == nil || any
	}
	return any
}

// encodeComebacks encodes the note of taskSpare: length-prefixed handovers, newest first.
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
