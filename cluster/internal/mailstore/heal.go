package mailstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/safefile"
)

// A damaged record is healed in place: its original bytes are written where they were, so the tree, the outlines and
// the replica's vote stay as they are. The bytes come from its spare, from the segment's parity, or from a peer.

// errPostponed is in the chain of the error for damage that a peer which does not answer may be able to heal.
var errPostponed = errors.New("no other replica has supplied the records yet")

// heal heals damaged records, and returns those that it could not. Their segments must not be deleted meanwhile.
// Errors: errPostponed.
func (s *Store) heal(damaged []*record, wait time.Duration) (left []*record, err error) {
	unhealed := func() []*record {
		return slices.DeleteFunc(slices.Clone(damaged), func(r *record) bool { return r.healed })
	}
	p := &patcher{store: s}
	s.healLocally(p, damaged)
	// Keys and texts are small, and needed sooner than files.
	slices.SortStableFunc(damaged, func(a, b *record) int {
		return cmp.Compare(min(a.at.length/statemachine.SmallBlob, 1), min(b.at.length/statemachine.SmallBlob, 1))
	})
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
// which the spare has. Without a spare, no witness may contradict them.
func (s *Store) healFrom(p *patcher, peer Peer, witnesses []Peer, damaged []*record, wait time.Duration) error {
	ask := func(peer Peer, batch []*record, headers bool, got func(*record, []byte) error) error {
		ctx, cancel := context.WithTimeout(s.ctx, wait)
		defer cancel()
		if headers {
			return request(ctx, peer, batch, true, got)
		}
		return s.requestPaced(ctx, peer, batch, got)
	}
	for batch := range slices.Chunk(damaged, MaxReferences) {
		headers := make(map[*record][][]byte)
		var unknown []*record
		for _, r := range batch {
			if spare, err := verifyChecksum(statemachine.TableMail, r.key, r.spare); err == nil {
				headers[r] = [][]byte{headerOf(spare)}
			} else {
				unknown = append(unknown, r)
			}
		}
		for _, w := range witnesses {
			_ = ask(w, unknown, true, func(r *record, header []byte) error { // a witness may be down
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
