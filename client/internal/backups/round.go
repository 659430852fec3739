package backups

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A round brings the backup and this device in line with each other.
type round struct {
	*Backups
	state

	head   envelope.Seq                       // of the record in the vault; 0: there is none
	copies []envelope.Hash                    // of its copies
	pages  map[catalog.Object][]catalog.Entry // the contents of Index.Pages
	floor  int64                              // this device's history limit, if the backup has earlier messages; otherwise 0

	ahead *readingAhead // nil: the record has to be read

	// seen has the parts that this device has merged or written, by their IDs: see round.see.
	seen        map[uint64]uint64
	seenChanged bool

	overLimit int  // files that the limit leaves out
	again     bool // objects were lost after the texts and files were planned

	batch      batch
	budget     int // bytes of uploads after which a batch is committed
	compressor catalog.Compressor
}

func (b *Backups) newRound() (*round, error) {
	r := &round{Backups: b, pages: map[catalog.Object][]catalog.Entry{}, budget: leastBatch}
	err := b.core.View(func(tx *store.Tx) error {
		r.state = b.load(tx)
		if r.Holder {
			r.seen = MetaBackupSeen.Get(tx)
		}
		if r.seen == nil {
			r.seen, r.seenChanged = map[uint64]uint64{}, true
		}
		return tx.Err()
	})
	return r, err
}

// run runs the round and records its outcome. If polite is set, it leaves the backup to a device that is writing it.
func (r *round) run(ctx context.Context, polite bool) error {
	err := r.work(ctx, polite)
	if err == nil || ctx.Err() != nil || errors.Is(err, fault.Stale) {
		return err
	}
	// Only the cause is saved: the rest of the state may be ahead of a commit that failed.
	return errors.Join(err, r.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		s := r.load(tx)
		s.Cause = err.Error()
		s.warnIfStale(fx, s.Cause)
		metaBackup.Set(tx, s)
		return tx.Err()
	}))
}

func (r *round) work(ctx context.Context, polite bool) error {
	began := r.core.NowMS()
	if err := r.syncFirst(ctx); err != nil {
		return err
	}
	if err := r.open(ctx, nil); err != nil {
		return err
	}
	r.Cause = ""
	switch {
	case !r.Holder:
	case !r.Summary.On:
		if err := r.dropEras(ctx); err != nil {
			return err
		}
	case r.Paused && !r.restoring():
	case polite && !r.Paused && r.Summary.Writer != r.Device && r.core.NowMS().Sub(r.Summary.Saved).Abs() < busyFor:
		r.Began, r.Next = began, r.core.NowMS().Add(busyFor)
		return r.save(nil)
	default:
		if err := r.update(ctx, began); err != nil {
			return err
		}
	}
	if !r.Summary.On {
		r.Restore = nil
	}
	r.Began, r.Next = began, began.Add(roundEvery)
	if r.again {
		r.Next = 0
	}
	defer r.announce()
	return r.save(func(_ *store.Tx, fx *core.Effects) error {
		if r.Holder || r.Abandoned {
			r.ToldStale = false
		} else {
			r.warnIfStale(fx, "no device that has its key has written it for two days")
		}
		return nil
	})
}

// warnIfStale tells the user once that the backup has become stale.
func (s *state) warnIfStale(fx *core.Effects, cause string) {
	stale := s.stale(unixms.Of(fx.Now))
	if stale && !s.ToldStale {
		fx.Emit(core.Event{Kind: core.EventNotice, Text: "the backup of your messages is out of date: " + cause,
			Reason: reason.Of(reason.BackupStale)})
	}
	s.ToldStale = stale
}

// syncFirst applies the deletions of other devices, which a part that is merged must not undo. A recovery has just
// loaded the documents, and its user waits for the first messages.
func (r *round) syncFirst(ctx context.Context) error {
	if r.restoring() && !r.core.Keys.ManyDevices() && r.Restore.Messages == 0 {
		return nil
	}
	var beside sync.WaitGroup
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	beside.Go(func() { r.readAhead(ctx) })
	err := r.Hooks.SyncAll(ctx)
	if err != nil {
		stop()
	}
	beside.Wait()
	return err
}

// update is the work of a holder, most urgent first.
func (r *round) update(ctx context.Context, began unixms.Time) error {
	if err := r.readPages(ctx); err != nil {
		return err
	}
	if err := errors.Join(r.save(r.keepPages), r.findFloor()); err != nil {
		return err
	}
	if err := r.merge(ctx); err != nil {
		return err
	}
	if r.Paused {
		return r.restoreFiles(ctx)
	}
	if err := r.audit(ctx); err != nil {
		return err
	}
	if err := r.noteRecords(); err != nil {
		return err
	}
	if err := r.writeTexts(ctx); err != nil {
		return err
	}
	plan, err := r.planFiles()
	if err != nil {
		return err
	}
	r.Summary.At = began
	if err := r.commit(ctx); err != nil {
		return err
	}
	if err := r.restoreFiles(ctx); err != nil {
		return err
	}
	err = r.writeFiles(ctx, plan)
	if err == nil {
		err = r.moveOldObjects(ctx)
	}
	if errors.Is(err, errNoSpace) {
		return r.leaveOut(ctx, err)
	}
	if err != nil {
		return err
	}
	return r.dropEras(ctx)
}

// open reads the record, with the phrase if root is not nil, and repairs it if this device knows better.
func (r *round) open(ctx context.Context, root *account.Root) error {
	if err := r.core.View(func(tx *store.Tx) error {
		r.Hint = r.core.Docs(tx).Number(devicesync.SettingBackup, "")
		if doubts := metaBackupDoubts.Get(tx); doubts != r.Doubts {
			r.Doubts = doubts
			r.doubt()
		}
		return tx.Err()
	}); err != nil {
		return err
	}
	read, err := r.readUnlessAhead(ctx)
	if err != nil {
		return err
	}
	r.head, r.copies = read.head, read.copies
	if r.disowns(read) {
		read = reading{}
	}
	repair := r.adopt(r.unlocked(read, root))
	repair = repair || read.fromCopy && r.Holder
	if err := r.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		err := r.checkConsent(tx, fx)
		r.checkAbandoned(fx)
		repair = repair || r.needsSlots(tx, &r.state)
		return err
	}); err != nil {
		return err
	}
	if repair && !r.Paused {
		return r.storeRecord(ctx)
	}
	if err := r.save(r.keepPages); err != nil {
		return err
	}
	return r.copyRecord(ctx, read.body)
}

// adopt takes over a record that was read, and reports whether it must be replaced. A restore of the cluster can bring
// back an old one, and any device of the account can delete or overwrite it.
func (r *round) adopt(found state) (repair bool) {
	known := r.Summary
	undone := found.Summary.On && found.Summary.Switched < known.Switched
	answered := r.Paused && found.Summary.Switched > known.Switched
	if r.Holder && !found.Holder && !answered && (known.On || undone) {
		// Volumes from the time of a dropped key have chunks that this device does not know, so counting proves nothing.
		r.ProbeFiles = r.ProbeFiles || r.behind(&found)
		r.Summary.Saved = max(known.Saved, found.Summary.Saved)
		r.doubt()
		return true
	}
	held := r.Holder
	r.Summary, r.Holders, r.Holder, r.Index = found.Summary, found.Holders, found.Holder, found.Index
	r.DataKey = found.DataKey
	if !held || !found.Holder || found.Summary.Saved >= known.Saved {
		return false
	}
	r.doubt()
	if known.Switched > found.Summary.Switched {
		r.turnTo(known.On, known.Switched)
	}
	return true
}

// doubt makes the next audit thorough, and due.
func (r *round) doubt() { r.Probe, r.AuditedAt, r.Audited, r.Next = true, 0, 0, 0 }

// turnTo changes the record for a backup that the user turns on or off.
func (r *round) turnTo(on bool, at unixms.Time) {
	if on != r.Summary.On {
		r.Summary = catalog.Summary{On: on, Saved: r.Summary.Saved, From: r.Summary.From}
		r.Index.Pages = nil
		clear(r.pages)
		if on {
			r.beginEra()
		}
	}
	r.Summary.Switched, r.Next = at, 0
}

func (r *round) beginEra() {
	var e catalog.Era
	var id [4]byte
	rand.Read(e.Seed[:])
	rand.Read(id[:])
	e.ID = binary.BigEndian.Uint32(id[:])
	r.Index.Eras = append(r.Index.Eras, e)
}

// entries returns the backup's entries of a kind, newest or last first.
func (r *round) entries(kind catalog.Kind) (out []catalog.Entry) {
	for _, page := range r.Index.Pages {
		for _, e := range r.pages[page] {
			if e.Kind == kind && !r.batch.drop[e.Object] {
				out = append(out, e)
			}
		}
	}
	slices.SortFunc(out, func(a, b catalog.Entry) int { return cmp.Compare(b.From, a.From) })
	return out
}

// objects returns all objects that the index leads to.
func (r *round) objects() []catalog.Object {
	all := slices.Clone(r.Index.Pages)
	for _, page := range r.Index.Pages {
		for _, e := range r.pages[page] {
			all = append(all, e.Object)
		}
	}
	return all
}

func (r *round) announce() { r.core.Announce(core.Event{Kind: core.EventAccount, Text: EventText}) }
