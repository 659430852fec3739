package mailstore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// A replica catches up by fetching a peer's outline, and then the records that it lacks. Both go to disk as they
// arrive: the outline to incomingDir, and the records to segments of their own. While that directory exists, the segments
// that nothing lists are staged instead of deleted, so the next attempt resumes, even for another snapshot or peer.
const incomingDir = "incoming"

// incoming has the records in the staged segments.
type incoming struct {
	mu       sync.Mutex         // held by Fetch
	places   map[string]pointer // by stagedKey; nil until the segments were read
	segments segmentTable
}

func stagedKey(key []byte, at pointer, stored []byte) string {
	return string(appendU32(slices.Concat(key, stored[len(stored)-crc32Size:]), at.length))
}

// Fetch keeps a snapshot of a peer without changing the state; see RestoreKept. It verifies only checksums, so the
// caller must compare the digest of the result with other replicas'. It calls progress with the bytes that it has of
// those that it lacked. Unless reuse is set, it fetches the records that the store's own states have too. Calls must not
// overlap.
//
// Errors: Corrupt (the peer's data), Limited (disk space), Internal, and those of the peer.
func (s *Store) Fetch(ctx context.Context, from Peer, want Kept, reuse bool, progress func(done, total uint64)) (Kept, error) {
	s.incoming.mu.Lock()
	defer s.incoming.mu.Unlock()
	defer s.segments.pin()()
	name := sha256.Sum256([]byte(want.Name)) // the peer has chosen it
	f := &fetcher{store: s, from: from, want: want, reuse: reuse, progress: progress, total: want.Bytes,
		path: filepath.Join(s.dir, incomingDir, fmt.Sprintf("%x%s", name[:8], outlineSuffix)),
		room: roomMeter{spares: s.pending.disk.Spares}}
	kept, err := f.run(ctx)
	return kept, classified("fetch snapshot", err)
}

// DiscardFetched deletes the files of Fetch that no outline uses, unless it is running.
func (s *Store) DiscardFetched() {
	if !s.incoming.mu.TryLock() {
		return
	}
	defer s.incoming.mu.Unlock()
	_ = os.RemoveAll(filepath.Join(s.dir, incomingDir)) // on failure, the next snapshot removes it
	s.incoming.places = nil
	s.segments.unstage()
}

// loadIncoming reads the staged segments, each up to its first torn record.
func (s *Store) loadIncoming(ctx context.Context) error {
	places, table := make(map[string]pointer), make(segmentTable)
	for _, id := range s.segments.stagedIDs() {
		f, err := s.segments.open(id, os.O_WRONLY)
		if err != nil || errors.Join(f.Sync(), f.Close()) != nil {
			continue
		}
		_ = s.segments.scan(id, math.MaxUint32, func(at pointer, key, stored []byte) error {
			places[stagedKey(key, at, stored)] = at
			table[id] = segment{class: classOf(stored), size: at.offset + at.length}
			return nil
		})
		s.segments.completeParity(id, table[id].size)
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	s.incoming.places, s.incoming.segments = places, table
	return safefile.SyncDir(s.segments.dir)
}

// fetcher is one call of Fetch.
type fetcher struct {
	store *Store
	from  Peer
	want  Kept
	reuse bool
	path  string // of the stream of the peer's outline
	room  roomMeter

	progress    func(done, total uint64)
	done, total uint64
}

func (f *fetcher) advance(bytes uint64) {
	f.done += bytes
	f.progress(f.done, f.total)
}

func (f *fetcher) run(ctx context.Context) (Kept, error) {
	s := f.store
	if err := f.fetchOutline(ctx); err != nil {
		return Kept{}, err
	}
	if s.incoming.places == nil {
		if err := s.loadIncoming(ctx); err != nil {
			return Kept{}, err
		}
	}
	own, err := s.keepState()
	if err != nil {
		return Kept{}, err
	}
	defer s.Drop(own.Name)
	at, err := f.plan()
	if errors.Is(err, fault.Corrupt) {
		_ = os.Remove(f.path) // so that it is fetched again
	}
	if err != nil {
		return Kept{}, err
	}
	if err := f.fetchRecords(ctx); err != nil {
		return Kept{}, err
	}
	table := make(segmentTable)
	room := roomMeter{spares: s.pending.disk.Spares}
	return s.writeOutline(at, table, room, func(row rowFunc) error {
		_, err := f.walk(row, func(r *record, p place) error {
			if !p.found {
				return fault.New(fault.Corrupt, "fetch snapshot", "the other replica has not sent all records")
			}
			table.point(p.at, p.in)
			return row(statemachine.TableMail, r.key, p.at.encode(r.key, r.stored))
		})
		return err
	})
}

// writerFunc is a function as an io.Writer.
type writerFunc func([]byte) (int, error)

func (w writerFunc) Write(b []byte) (int, error) { return w(b) }

// fetchOutline completes the file at f.path, and deletes those of other snapshots.
func (f *fetcher) fetchOutline(ctx context.Context) error {
	dir := filepath.Dir(f.path)
	if err := errors.Join(os.MkdirAll(dir, 0o700), safefile.SyncDir(f.store.dir)); err != nil {
		return err
	}
	files, _ := os.ReadDir(dir) // DiscardFetched removes any that are left
	for _, file := range files {
		if file.Name() != filepath.Base(f.path) {
			_ = os.Remove(filepath.Join(dir, file.Name()))
		}
	}
	f.advance(fileSize(f.path))
	if f.done >= f.want.Bytes {
		return nil
	}
	out, err := os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	err = f.from.Outline(ctx, f.want.Name, f.done, writerFunc(func(b []byte) (int, error) {
		if f.done+uint64(len(b)) > f.want.Bytes {
			return 0, damagedStream("the outline has more than %d bytes", f.want.Bytes)
		}
		if err := f.room.take(len(b)); err != nil {
			return 0, err
		}
		f.advance(uint64(len(b)))
		return out.Write(b)
	}))
	return errors.Join(err, out.Close())
}

// place says where this store has a record of the peer.
type place struct {
	found, staged bool
	at            pointer
	in            segment
}

// walk reads the peer's outline, and calls inline or pointed with each row.
func (f *fetcher) walk(inline rowFunc, pointed func(*record, place) error) (position, error) {
	file, err := os.Open(f.path)
	if err != nil {
		return position{}, err
	}
	defer file.Close()
	in, err := outlineFormat.newReader(file)
	if err != nil {
		return position{}, damagedStream("the outline has a damaged header")
	}
	var own known
	if f.reuse {
		own = openKnown(f.store.dir)
	}
	defer own.close()
	staged := &f.store.incoming
	return position{index: in.index, term: in.term}, in.each(func(t statemachine.Table, key, stored []byte) error {
		at, ok := pointerIn(t, key, stored)
		if !ok {
			return inline(t, key, stored)
		}
		r := &record{key: key, stored: stored, at: at}
		if here, ok := staged.places[stagedKey(key, at, stored)]; ok {
			return pointed(r, place{found: true, staged: true, at: here, in: staged.segments[here.segment]})
		}
		var p place
		p.at, p.in, p.found = own.find(r)
		return pointed(r, p)
	})
}

// plan verifies the peer's outline, and checks that the missing records fit on the disk.
func (f *fetcher) plan() (position, error) {
	var staged, missing uint64
	sizes := outline{Kept: Kept{Size: snapshotFormat.emptySize()}}
	at, err := f.walk(sizes.count, func(r *record, p place) error {
		switch {
		case p.staged:
			staged += uint64(r.at.length)
		case !p.found:
			missing += uint64(r.at.length)
		}
		return sizes.count(statemachine.TableMail, r.key, r.stored)
	})
	switch {
	case err != nil:
		return at, err
	case sizes.Size != f.want.Size:
		return at, damagedStream("the outline describes %d bytes, want %d", sizes.Size, f.want.Size)
	case !f.store.pending.disk.Spares(missing):
		return at, disk.NoRoom("fetch snapshot")
	}
	f.total += staged + missing
	f.advance(staged)
	return at, nil
}

// fetchRecords stages the missing records.
func (f *fetcher) fetchRecords(ctx context.Context) (err error) {
	s := f.store
	out := newAppender(&s.segments, s.incoming.segments, make(map[uint8]uint32))
	var failed error // of the disk
	defer func() {
		failed = cmp.Or(failed, out.sync())
		out.close()
		s.segments.stage(out.made)
		if failed != nil {
			s.incoming.places, err = nil, failed
		}
	}()
	stage := func(r *record, row []byte) error {
		if !r.matches(row) {
			return damagedStream("record %x fails its checksum", r.key)
		}
		if err := f.room.take(len(row)); err != nil {
			return err
		}
		var at pointer
		if at, failed = out.append(r.key, row); failed != nil {
			return failed
		}
		s.incoming.places[stagedKey(r.key, at, row)] = at
		f.advance(uint64(at.length))
		return nil
	}
	var batch []*record
	_, err = f.walk(func(statemachine.Table, []byte, []byte) error { return nil }, func(r *record, p place) error {
		if !p.found {
			batch = append(batch, r)
		}
		if len(batch) < MaxReferences {
			return nil
		}
		full := batch
		batch = nil
		return request(ctx, f.from, full, false, stage)
	})
	if err != nil || len(batch) == 0 {
		return err
	}
	return request(ctx, f.from, batch, false, stage)
}
