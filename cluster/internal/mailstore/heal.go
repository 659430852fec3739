package mailstore

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"syscall"
	"time"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// A damaged record is healed in place: its original bytes are written where they were, so the tree, the outlines and
// the replica's vote stay as they are. The bytes come from its spare, from the segment's parity, or from a peer.

// errPostponed is in the chain of the error for damage that a peer which does not answer may be able to heal.
var errPostponed = errors.New("no other replica has supplied the records yet")

// errHealing is errPostponed for a reader, which may try again.
func errHealing() *fault.Error {
	return fault.New(fault.Unavailable, "read mailbox store", "this replica is fetching a damaged record from another")
}

// A reader or an entry that meets damage heals up to healAhead bytes of the mailbox, and waits for each peer for
// at most healWait. The background healer waits as long as the peer makes progress.
const (
	healAhead = 1 << 20
	healWait  = 5 * time.Second
	unhurried = 24 * time.Hour
)

// resolver returns a resolver for the pointers of a tree, which heals the damage that it meets.
func (s *Store) resolver(tx *bbolt.Tx) resolver {
	return resolver{segments: &s.segments, heal: func(from []byte, damaged pointer) error {
		defer s.suspect(damaged.segment)
		size := uint32(0)
		records, err := collectInTree(tx, statemachine.OwnerPrefix(from), func(key []byte, at pointer) bool {
			if at.segment != damaged.segment || size > healAhead || bytes.Compare(key, from) < 0 {
				return false
			}
			size += at.length
			return true
		})
		if err != nil {
			return err
		}
		if records, err = s.segments.damaged(records); err != nil {
			return err
		}
		_, err = s.heal(records, healWait)
		return err
	}}
}

// heal heals damaged records, and returns those that it could not. Their segments must not be deleted meanwhile.
// Errors: errPostponed.
func (s *Store) heal(damaged []*record, wait time.Duration) (left []*record, err error) {
	unhealed := func() []*record {
		return slices.DeleteFunc(slices.Clone(damaged), func(r *record) bool { return r.healed })
	}
	p := &patcher{store: s}
	s.healLocally(p, damaged)
	peers := s.peers()
	answered := 0
	for i, peer := range peers {
		witnesses := slices.Concat(peers[:i], peers[i+1:])
		if s.healFrom(p, peer, witnesses, unhealed(), wait) == nil {
			answered++
		}
	}
	p.close()
	left = unhealed()
	if healed := len(damaged) - len(left); healed > 0 {
		s.logger.Warn("damaged records were repaired: check the disk", "dir", s.dir, "records", healed)
	}
	majority := (len(peers)+1)/2 + 1
	if len(left) > 0 && (answered < min(len(peers), majority) || p.diskFull) {
		return left, errPostponed
	}
	return left, nil
}

// healLocally heals records from their spares and parity. It creates and extends no file, because the operator may
// still put the original back.
func (s *Store) healLocally(p *patcher, damaged []*record) {
	files := resolver{segments: &s.segments}
	defer files.close()
	syndromes := make(map[uint32]*syndrome)
	for _, r := range damaged {
		b, err := files.read(r.at)
		if err != nil {
			continue
		}
		if row := b[len(r.head()):]; r.matches(row) {
			p.write(r, row)
			continue
		}
		if r.matches(r.spare) {
			p.write(r, r.spare)
		}
	}
	// The parity comes second, because it needs the rest of the segment intact.
	for _, r := range damaged {
		b, err := files.read(r.at)
		if r.healed || err != nil {
			continue
		}
		if syndromes[r.at.segment] == nil {
			syndromes[r.at.segment] = s.segments.syndrome(r.at.segment)
		}
		for corrected := range syndromes[r.at.segment].corrections(b, r.at.offset) {
			if r.isIntact(corrected) {
				p.write(r, corrected[len(r.head()):])
				break
			}
		}
	}
}

// healFrom heals the records that a peer has. This replica's own hashes verify all of a row but two times in its header,
// which no witness may contradict.
func (s *Store) healFrom(p *patcher, peer Peer, witnesses []Peer, damaged []*record, wait time.Duration) error {
	ask := func(peer Peer, batch []*record, headers bool, got func(*record, []byte) error) error {
		ctx, cancel := context.WithTimeout(s.ctx, wait)
		defer cancel()
		return request(ctx, peer, batch, headers, got)
	}
	for batch := range slices.Chunk(damaged, MaxReferences) {
		headers := make(map[*record][][]byte)
		for _, w := range witnesses {
			_ = ask(w, batch, true, func(r *record, header []byte) error { // a witness may be down
				headers[r] = append(headers[r], header)
				return nil
			})
		}
		err := ask(peer, batch, false, func(r *record, row []byte) error {
			contradicted := slices.ContainsFunc(headers[r], func(h []byte) bool { return !bytes.HasPrefix(row, h) })
			if !contradicted && r.matches(row) && r.origins.Verify(r.key, row[:len(row)-crc32Size]) {
				p.write(r, row)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// patcher writes records to their places. It must be closed.
type patcher struct {
	store    *Store
	file     *os.File  // of the records in written
	written  []*record // not yet synced
	diskFull bool
}

// write writes a record's verified row, and sets r.healed if that succeeds.
func (p *patcher) write(r *record, row []byte) {
	err := p.writeAt(r, row)
	if err != nil && !errors.Is(err, syscall.ENOSPC) && p.store.repairing {
		p.close()
		if err = p.store.segments.replace(r.at.segment); err == nil {
			err = p.writeAt(r, row)
		}
	}
	if err != nil {
		p.diskFull = p.diskFull || errors.Is(err, syscall.ENOSPC)
		p.close()
		return
	}
	r.healed = true
	p.written = append(p.written, r)
}

func (p *patcher) writeAt(r *record, row []byte) (err error) {
	if len(p.written) == 0 || p.written[0].at.segment != r.at.segment {
		p.close()
		in := &p.store.segments
		if err := os.MkdirAll(in.dir, 0o700); err != nil {
			return err
		}
		if p.file, err = in.open(r.at.segment, os.O_RDWR|os.O_CREATE); err != nil {
			return err
		}
	}
	_, err = p.file.WriteAt(append(r.head(), row...), int64(r.at.offset))
	return err
}

// close syncs the open file.
func (p *patcher) close() {
	if p.file == nil {
		return
	}
	if errors.Join(p.file.Sync(), p.file.Close(), safefile.SyncDir(p.store.segments.dir)) != nil {
		for _, r := range p.written {
			r.healed = false
		}
	}
	p.file, p.written = nil, nil
}
