package backups

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
)

const (
	// atOnce is the number of requests in flight.
	atOnce = 16
	// tries is the number of searches for a chunk before it counts as lost.
	tries = 3
)

var (
	errNoSpace = errors.New("the cluster has no space for more of the backup")
	errLost    = errors.New("the nodes have lost a part of the backup")
)

// A volume is one mailbox of an era.
type volume struct{ era, n uint32 }

func volumeOf(o catalog.Object) volume { return volume{o.Era, o.Volume} }

// box returns the mailbox of a volume, or false if its era is over. bulk selects the circuits for files.
func (r *round) box(v volume, bulk bool) (onetime.Box, bool) {
	i := slices.IndexFunc(r.Index.Eras, func(e catalog.Era) bool { return e.ID == v.era })
	if i < 0 {
		return onetime.Box{}, false
	}
	return boxOf(r.Index.Eras[i], v.n, bulk), true
}

func boxOf(e catalog.Era, n uint32, bulk bool) onetime.Box {
	key, authority := e.Keys(n)
	box := onetime.Box{Mailbox: key.Public(), Key: key, Authority: authority, Purpose: histories.PurposeHistory,
		TTL: uint32(envelope.MaxLife / time.Second)}
	if bulk {
		box.Purpose = core.PurposeFile
	}
	return box
}

// each calls f for all items, a few at a time, until one call fails.
func each[T any](ctx context.Context, items []T, f func(context.Context, T) error) error {
	g, first := errgroup.WithContext(ctx)
	g.SetLimit(atOnce)
	for _, item := range items {
		if first.Err() == nil {
			g.Go(func() error { return f(first, item) })
		}
	}
	return cmp.Or(g.Wait(), ctx.Err())
}

// An allocator gives new objects their places in the current era.
type allocator struct {
	r     *round
	used  map[volume]int
	fresh []volume // chosen, and without objects so far
}

// chunkCost bounds the bytes that padding and the nodes' accounting add to a chunk.
const chunkCost = 2 << 10

func cost(o catalog.Object) int { return int(o.Size) + o.Chunks()*chunkCost }

func (r *round) newAllocator() *allocator {
	a := &allocator{r: r, used: map[volume]int{}}
	for _, o := range r.objects() {
		a.used[volumeOf(o)] += cost(o)
	}
	return a
}

// place returns a new object in the first volume that has room.
func (a *allocator) place(size int, bulk bool) catalog.Object {
	era, share := &a.r.Index.Eras[len(a.r.Index.Eras)-1], int(a.r.files.Share())
	o := catalog.Object{Era: era.ID, Size: uint32(size), Bulk: bulk}
	rand.Read(o.Key[:])
	for a.r.full[volumeOf(o)] || a.used[volumeOf(o)] > 0 && a.used[volumeOf(o)]+cost(o) > share {
		o.Volume++
	}
	if a.used[volumeOf(o)] == 0 {
		a.fresh = append(a.fresh, volumeOf(o))
	}
	a.used[volumeOf(o)] += cost(o)
	era.Volumes = max(era.Volumes, o.Volume+1)
	return o
}

// A chunk is one envelope of an object.
type chunk struct {
	catalog.Object
	i int
}

func chunksOf(o catalog.Object) (all []chunk) {
	for i := range o.Chunks() {
		all = append(all, chunk{o, i})
	}
	return all
}

// putAll creates the fresh volumes and stores objects.
func (r *round) putAll(ctx context.Context, contents map[catalog.Object][]byte, fresh []volume) error {
	if err := each(ctx, fresh, func(ctx context.Context, v volume) error {
		box, _ := r.box(v, false)
		return box.Open(ctx, r.core)
	}); err != nil {
		return err
	}
	var chunks []chunk
	for o := range contents {
		chunks = append(chunks, chunksOf(o)...)
	}
	var mu sync.Mutex
	return each(ctx, chunks, func(ctx context.Context, c chunk) error {
		box, _ := r.box(volumeOf(c.Object), c.Bulk)
		err := box.PutLasting(ctx, r.core, c.ChunkKey(c.i), c.Seal(contents[c.Object], c.i))
		mu.Lock()
		defer mu.Unlock()
		switch refusal, _ := errors.AsType[*fault.Error](err); {
		case fault.HasReason(err, reason.MailboxFull): // of the uploads that other devices have abandoned
			r.full[volumeOf(c.Object)] = true
			return fault.Wrap(fault.Stale, "back up", err)
		case errors.Is(err, fault.NotFound):
			return r.suspectLoss(err)
		case errors.Is(err, fault.Limited) && refusal != nil && refusal.RetryAfter > 0:
			return fault.Wrap(fault.Limited, "back up", errNoSpace)
		}
		return err
	})
}

// suspectLoss makes the next round audit the backup, because a volume is gone.
func (r *round) suspectLoss(cause error) error {
	return errors.Join(fault.New(fault.Stale, "back up", "%v", cause), r.core.Update(doubt))
}

// doubt makes the next round due, and its audit thorough.
func doubt(tx *store.Tx, _ *core.Effects) error {
	metaBackupDoubts.Add(tx, 1)
	return tx.Err()
}

// get returns the contents of an object. Errors: errLost, Unavailable, ctx's. An object is also lost if another device
// has replaced it, but then this round's next commit fails.
func (r *round) get(ctx context.Context, o catalog.Object) ([]byte, error) {
	box, ok := r.box(volumeOf(o), o.Bulk)
	if !ok {
		return nil, errLost
	}
	data := make([]byte, o.Size)
	return data, each(ctx, chunksOf(o), func(ctx context.Context, c chunk) error {
		for try := 1; ; try++ {
			err := onetime.Find(ctx, r.core, box.Purpose, box.Mailbox, o.ChunkKey(c.i),
				func(blob []byte) error { return o.Open(data, c.i, blob) })
			switch {
			case !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Corrupt):
				return err
			case try == tries:
				return errLost
			}
			if err := retry.Sleep(ctx, time.Duration(try)*time.Second/2); err != nil {
				return err
			}
		}
	})
}

// getAll returns the contents of objects, nil for those that are lost.
func (r *round) getAll(ctx context.Context, objects []catalog.Object) (map[catalog.Object][]byte, error) {
	var mu sync.Mutex
	contents := map[catalog.Object][]byte{}
	return contents, each(ctx, objects, func(ctx context.Context, o catalog.Object) error {
		data, err := r.get(ctx, o)
		if errors.Is(err, errLost) {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		contents[o] = data
		return err
	})
}

// empty deletes all volumes of eras.
func (r *round) empty(ctx context.Context, eras []catalog.Era) error {
	var boxes []onetime.Box
	for _, e := range eras {
		for n := range e.Volumes + 1 { // an interrupted commit may have begun the next
			boxes = append(boxes, boxOf(e, n, false))
		}
	}
	return each(ctx, boxes, func(ctx context.Context, box onetime.Box) error { return box.Empty(ctx, r.core) })
}
