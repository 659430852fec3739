package backups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/fault"
)

// auditEvery leaves a backup more than a year after its last round, of the 400 days for which nodes keep a volume.
const auditEvery = 14 * core.Day

// audit renews the volumes when that is due, and drops the objects that they have lost, so that they are written again.
func (r *round) audit(ctx context.Context) error {
	if r.core.NowMS().Sub(r.AuditedAt).Abs() < auditEvery {
		return nil
	}
	held := map[volume][]catalog.Object{}
	for _, o := range r.objects() {
		held[volumeOf(o)] = append(held[volumeOf(o)], o)
	}
	// Volumes that are not in use count too, so that an interrupted audit finds its place again.
	var volumes []volume
	for _, e := range r.Index.Eras {
		for n := range e.Volumes {
			volumes = append(volumes, volume{e.ID, n})
		}
	}
	for next := range slices.Chunk(volumes[min(r.Audited, len(volumes)):], 2*atOnce) {
		var mu sync.Mutex
		if err := each(ctx, next, func(ctx context.Context, v volume) error {
			lost, err := r.auditVolume(ctx, v, held[v])
			mu.Lock()
			defer mu.Unlock()
			for _, o := range lost {
				r.drop(o)
			}
			return err
		}); err != nil {
			return err
		}
		if err := r.flush(ctx); err != nil {
			return err
		}
		r.Audited += len(next)
		if err := r.save(nil); err != nil {
			return err
		}
	}
	r.AuditedAt, r.Audited, r.Probe, r.ProbeFiles = r.core.NowMS(), 0, false, false
	return r.save(nil)
}

// auditVolume renews a volume and returns those of its objects that are lost. It reads them only if there is a reason.
func (r *round) auditVolume(ctx context.Context, v volume, objects []catalog.Object) (lost []catalog.Object, err error) {
	if len(objects) == 0 {
		return nil, nil
	}
	box, _ := r.box(v, false)
	chunks, err := box.Renew(ctx, r.core)
	if errors.Is(err, fault.NotFound) {
		if _, err := r.get(ctx, objects[0]); !errors.Is(err, errLost) {
			return nil, cmp.Or(err, error(fault.New(fault.Unavailable, "renew backup", "the nodes contradict each other")))
		}
		return objects, box.Open(ctx, r.core)
	}
	if err != nil {
		return nil, err
	}
	for _, o := range objects {
		chunks -= o.Chunks()
	}
	suspects := slices.DeleteFunc(slices.Clone(objects), func(o catalog.Object) bool {
		return chunks >= 0 && !r.ProbeFiles && (o.Bulk || !r.Probe)
	})
	contents, err := r.getAll(ctx, suspects)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(suspects, func(o catalog.Object) bool { return contents[o] != nil }), nil
}

// moveOldObjects copies the objects of earlier eras into the current one, because a removed device can delete them.
func (r *round) moveOldObjects(ctx context.Context) error {
	era := r.Index.Eras[len(r.Index.Eras)-1].ID
	old := slices.Concat(r.entries(catalog.Names), r.entries(catalog.Part), r.entries(catalog.Extent))
	old = slices.DeleteFunc(old, func(e catalog.Entry) bool { return e.Object.Era == era })
	for len(old) > 0 {
		var objects []catalog.Object
		for bytes := 0; len(objects) < len(old) && bytes < r.budget; {
			o := old[len(objects)].Object
			objects, bytes = append(objects, o), bytes+int(o.Size)
		}
		contents, err := r.getAll(ctx, objects)
		if err != nil {
			return err
		}
		var uploads []upload
		for _, e := range old[:len(objects)] {
			r.drop(e.Object)
			if data := contents[e.Object]; data != nil {
				uploads = append(uploads, upload{entry: e, data: data, watch: r.seen[e.Object.ID()]})
			} else {
				r.again = true
			}
		}
		old = old[len(objects):]
		if err := r.add(ctx, uploads...); err != nil {
			return err
		}
	}
	for _, page := range r.Index.Pages {
		if page.Era != era {
			r.drop(page)
		}
	}
	return r.flush(ctx)
}

// dropEras empties and forgets the eras that have no objects, except the current one of a backup that is on.
func (r *round) dropEras(ctx context.Context) error {
	used := map[uint32]bool{}
	for _, o := range r.objects() {
		used[o.Era] = true
	}
	var over, kept []catalog.Era
	for i, e := range r.Index.Eras {
		if used[e.ID] || r.Summary.On && i == len(r.Index.Eras)-1 {
			kept = append(kept, e)
		} else {
			over = append(over, e)
		}
	}
	if len(over) == 0 {
		return nil
	}
	if err := r.empty(ctx, over); err != nil {
		return err
	}
	r.Index.Eras, r.Audited = kept, 0
	return r.storeRecord(ctx)
}
