package backups

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// A batch is as large as the line allows in a few seconds, because an interruption wastes it.
const (
	leastBatch = 256 << 10
	mostBatch  = 8 << 20
	batchTime  = 3 * time.Second
)

// A batch has the changes for the next commit.
type batch struct {
	add   []upload
	drop  map[catalog.Object]bool // of entries, or pages whose entries are to be stored again
	bytes int
}

// An upload is an entry that has no object yet.
type upload struct {
	entry catalog.Entry
	data  []byte
	watch uint64 // of a part: see round.see
}

func (r *round) drop(o catalog.Object) {
	if r.batch.drop == nil {
		r.batch.drop = map[catalog.Object]bool{}
	}
	r.batch.drop[o] = true
}

// add adds uploads to the batch, and commits it if it is full.
func (r *round) add(ctx context.Context, uploads ...upload) error {
	for _, u := range uploads {
		r.batch.add = append(r.batch.add, u)
		r.batch.bytes += len(u.data)
	}
	if r.batch.bytes < r.budget {
		return nil
	}
	began := time.Now()
	err := r.commit(ctx)
	if took := time.Since(began); took < batchTime {
		r.budget = min(2*r.budget, mostBatch)
	} else if took > 2*batchTime {
		r.budget = max(r.budget/2, leastBatch)
	}
	return err
}

// flush commits the batch unless it is empty, or the backup is paused.
func (r *round) flush(ctx context.Context) error {
	if len(r.batch.add)+len(r.batch.drop) == 0 || r.Paused {
		return nil
	}
	return r.commit(ctx)
}

// commit uploads the batch and the pages that it changes, and then replaces the record. If an upload fails, the batch is
// discarded and the round can go on. Errors: Stale (another device was first), errNoSpace, Unavailable.
func (r *round) commit(ctx context.Context) error {
	changes := r.batch
	r.batch = batch{}
	space := r.newAllocator()
	contents := map[catalog.Object][]byte{}
	kept, entries := r.split(changes)
	for i := range changes.add {
		u := &changes.add[i]
		u.entry.Object = space.place(len(u.data), u.entry.Kind == catalog.Extent)
		contents[u.entry.Object] = u.data
		entries = append(entries, u.entry)
	}
	written := map[catalog.Object][]catalog.Entry{}
	for page := range slices.Chunk(entries, catalog.PageEntries) {
		data := catalog.EncodePage(page)
		o := space.place(len(data), false)
		contents[o], written[o] = data, page
	}
	r.Loose = slices.Concat(r.Loose, slices.Collect(maps.Keys(contents)), slices.Collect(maps.Keys(changes.drop)))
	for _, page := range r.Index.Pages {
		if !slices.Contains(kept, page) {
			r.Loose = append(r.Loose, page)
		}
	}
	if err := r.saveLoose(); err != nil {
		return err
	}
	if err := r.putAll(ctx, contents, space.fresh); err != nil {
		return err
	}
	r.Index.Pages = slices.AppendSeq(kept, maps.Keys(written))
	maps.Copy(r.pages, written)
	for _, u := range changes.add {
		if u.entry.Kind != catalog.Extent && !r.withheld(u.entry) {
			r.see(u.entry, u.watch)
		}
	}
	r.count()
	if err := r.storeRecord(ctx); err != nil {
		return err
	}
	return r.deleteLoose(ctx)
}

// split returns the pages that a batch leaves as they are, and the remaining entries of the others. New entries fill up
// a page that is less than half full.
func (r *round) split(changes batch) (kept []catalog.Object, entries []catalog.Entry) {
	dropped := func(e catalog.Entry) bool { return changes.drop[e.Object] }
	for _, page := range r.Index.Pages {
		old := r.pages[page]
		small := len(old) < catalog.PageEntries/2 && len(changes.add) > 0
		if small || changes.drop[page] || slices.ContainsFunc(old, dropped) {
			entries = append(entries, slices.DeleteFunc(slices.Clone(old), dropped)...)
		} else {
			kept = append(kept, page)
		}
	}
	return kept, entries
}

// count sets the totals of the summary, and forgets the parts that are gone.
func (r *round) count() {
	r.Summary.Messages, r.Summary.Files, r.Summary.Bytes = 0, 0, 0
	seen := map[uint64]uint64{}
	for _, page := range r.Index.Pages {
		for _, e := range r.pages[page] {
			r.Summary.Messages += e.Messages
			r.Summary.Bytes += uint64(e.Object.Size)
			if e.Kind == catalog.Extent {
				if e.From == 0 {
					r.Summary.Files++
				}
			} else if watch, ok := r.seen[e.Object.ID()]; ok {
				seen[e.Object.ID()] = watch
			}
		}
	}
	r.seen, r.seenChanged = seen, r.seenChanged || len(seen) != len(r.seen)
}

// saveLoose saves Loose alone, because the summary is ahead of the record.
func (r *round) saveLoose() error {
	return r.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		s := r.load(tx)
		s.Loose = r.Loose
		metaBackup.Set(tx, s)
		return tx.Err()
	})
}

// storeRecord replaces the record that this round has read or written, and saves the state.
func (r *round) storeRecord(ctx context.Context) error {
	r.Summary.Writer, r.Summary.Saved = r.Device, max(r.core.NowMS(), r.Summary.Saved+1)
	var body []byte
	// The request is built again if the account's devices change, so a removed one never gets the new key.
	resp, err := r.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) {
		var holders, renewing []ident.DeviceID
		err := r.core.View(func(tx *store.Tx) error {
			holders = r.holders(tx, &r.state)
			if r.Summary.On { // otherwise the record leads to nothing, and must open for ever
				renewing = r.core.RenewingDevices(tx)
			}
			return tx.Err()
		})
		if err != nil {
			return nil, err
		}
		left := func(d ident.DeviceID) bool { return !slices.Contains(holders, d) }
		if r.Summary.On && slices.ContainsFunc(r.Holders, left) {
			r.beginEra()
			r.Next = 0
		}
		r.Holders = holders
		put := envelope.Store{Namespace: envelope.Vault, Key: account.BackupKey(), IfHead: new(r.head)}
		r.core.Keys.Read(func(s *account.State) {
			put.Body, err = s.SealBackup(rand.Reader, account.BackupRecord{Summary: r.Summary.Encode(),
				Holders: holders, Index: r.Index.Encode(), Renewing: renewing})
			r.DataKey = 0
			if len(renewing) > 0 {
				r.DataKey = s.VaultGen()
			}
		})
		body = put.Body
		return &envelope.Request{Ops: []envelope.Op{put}}, err
	})
	if err != nil {
		return err
	}
	r.head = resp.Results[0].Seq
	defer r.announce()
	err = r.save(func(tx *store.Tx, fx *core.Effects) error {
		// The other devices read the record only while they know of a backup.
		if switched := uint64(r.Summary.Switched); switched > r.Hint {
			r.Hint = switched
			if err := r.core.Docs(tx).Raise(devicesync.SettingBackup, "", switched); err != nil {
				return err
			}
		}
		return errors.Join(r.keepPages(tx, fx), r.core.SaveDocuments(tx))
	})
	if err != nil {
		return err
	}
	return r.copyRecord(ctx, body)
}

// deleteLoose deletes the loose objects that the backup does not have. It must follow a commit, after which no earlier
// attempt of this device can succeed.
func (r *round) deleteLoose(ctx context.Context) error {
	if len(r.Loose) == 0 {
		return nil
	}
	done := map[catalog.Object]bool{}
	for _, o := range r.objects() {
		done[o] = true
	}
	keys := map[volume][]onetime.Key{}
	for _, o := range r.Loose {
		for i := 0; i < o.Chunks() && !done[o]; i++ {
			keys[volumeOf(o)] = append(keys[volumeOf(o)], o.ChunkKey(i))
		}
		done[o] = true
	}
	err := each(ctx, slices.Collect(maps.Keys(keys)), func(ctx context.Context, v volume) error {
		box, ok := r.box(v, false)
		if !ok {
			return nil
		}
		if err := box.Overwrite(ctx, r.core, keys[v]); !errors.Is(err, fault.NotFound) && !fault.HasReason(err, reason.MailboxFull) {
			return err
		}
		return nil // a full volume takes only replacements, so the rest was never stored
	})
	if err != nil {
		return err
	}
	r.Loose = nil
	return r.saveLoose()
}
