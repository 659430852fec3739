package backups

import (
	"context"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/unixms"
)

func pageName(o catalog.Object) string { return strconv.FormatUint(o.ID(), 16) }

// readPages reads the pages of the index, from the store if this device has seen them.
func (r *round) readPages(ctx context.Context) error {
	var cached map[string][]byte
	if err := r.core.View(func(tx *store.Tx) error {
		cached = store.ValuesUnder(tx, metaBackupPage)
		return tx.Err()
	}); err != nil {
		return err
	}
	missing := slices.DeleteFunc(slices.Clone(r.Index.Pages), func(o catalog.Object) bool { return cached[pageName(o)] != nil })
	fetched, err := r.getAll(ctx, missing)
	if err != nil {
		return err
	}
	for _, o := range r.Index.Pages {
		data := fetched[o]
		if data == nil {
			data = cached[pageName(o)]
		}
		if entries, err := catalog.DecodePage(data); err == nil && len(entries) > 0 {
			r.pages[o] = entries
		} else {
			r.drop(o)
		}
	}
	return nil
}

// keepPages makes the store's copies of pages those of the index, as far as this round has them.
func (r *round) keepPages(tx *store.Tx, _ *core.Effects) error {
	r.mu.Lock()
	r.fileBytes = nil
	r.mu.Unlock()
	obsolete := store.ValuesUnder(tx, metaBackupPage)
	for _, o := range r.Index.Pages {
		key := pageName(o)
		if obsolete[key] == nil && r.pages[o] != nil {
			metaBackupPage.For(key).Set(tx, catalog.EncodePage(r.pages[o]))
		}
		delete(obsolete, key)
	}
	for key := range obsolete {
		metaBackupPage.For(key).Drop(tx)
	}
	return tx.Err()
}

// merge imports the parts that this device has not seen and that differ from its own records, newest first.
func (r *round) merge(ctx context.Context) error {
	var differing []catalog.Entry
	merged := 0
	for _, e := range slices.Concat(r.entries(catalog.Names), r.entries(catalog.Part)) {
		if r.withheld(e) {
			continue
		}
		if _, seen := r.seen[e.Object.ID()]; !seen {
			if err := r.check(e); err != nil {
				return err
			}
		}
		if _, seen := r.seen[e.Object.ID()]; seen {
			merged += int(e.Messages)
		} else {
			differing = append(differing, e)
		}
	}
	if r.restoring() {
		r.Restore.Messages = merged
		r.reportRestore()
	}
	if err := r.importAll(ctx, differing); err != nil || !r.restoring() {
		return err
	}
	return r.save(r.histories.ConfirmRestored)
}

// maxImport is the number of parts that are fetched and imported together: about 6,000 messages.
const maxImport = 8 * atOnce

// importAll fetches each few parts while it imports those before.
func (r *round) importAll(ctx context.Context, parts []catalog.Entry) error {
	type fetched struct {
		parts    []catalog.Entry
		contents map[catalog.Object][]byte
	}
	ahead := make(chan fetched, 1)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer close(ahead)
		// The first are fewer, so that the newest messages appear soon on a slow line.
		for n := atOnce / 4; len(parts) > 0; n = min(2*n, maxImport) {
			next := parts[:min(n, len(parts))]
			parts = parts[len(next):]
			var objects []catalog.Object
			for _, e := range next {
				objects = append(objects, e.Object)
			}
			contents, err := r.getAll(ctx, objects)
			if err != nil {
				return err
			}
			select {
			case ahead <- fetched{next, contents}:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	})
	g.Go(func() error {
		for f := range ahead {
			for rest := f.parts; len(rest) > 0; {
				if err := ctx.Err(); err != nil {
					return err
				}
				n, err := r.importSome(rest, f.contents)
				if err != nil {
					return err
				}
				rest = rest[n:]
				r.reportRestore()
			}
		}
		return nil
	})
	return g.Wait()
}

// importSome merges the contents of the first parts, or drops those that are lost, saves the progress, and returns the number
// of parts.
func (r *round) importSome(parts []catalog.Entry, contents map[catalog.Object][]byte) (n int, err error) {
	lost := map[catalog.Object]bool{}
	err = r.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) (err error) {
		n, err = r.core.StepsUntilAwaited(tx, len(parts), func(i int) error {
			records, err := catalog.Decompress(contents[parts[i].Object])
			if err != nil {
				lost[parts[i].Object] = true
				return nil
			}
			return r.histories.ImportLasting(tx, fx, records)
		})
		return err
	})
	if err != nil {
		return 0, err
	}
	for _, e := range parts[:n] {
		if lost[e.Object] {
			r.core.Log.Warn("a part of the backup is lost", "messages", e.Messages)
			r.drop(e.Object)
			continue
		}
		r.see(e, unchecked)
		if r.restoring() {
			r.Restore.Messages += int(e.Messages)
		}
	}
	return n, r.save(nil)
}

// reportRestore publishes the progress of a recovery, and keeps the download queue from fetching the same files.
func (r *round) reportRestore() {
	if r.restoring() {
		r.announceRestore(*r.Restore)
	}
}

func (r *round) announceRestore(t core.Transfer) {
	r.files.YieldToHistory(unixms.Of(t.MadeAt), t.Done)
	r.core.Announce(core.Event{Kind: core.EventHistory, History: &t})
}
