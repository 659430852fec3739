package attachments

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/sealedfile"
)

// lane bounds the chunks in memory for one direction, across all files. It admits a few more than the network's
// window, which paces them, so they are also sent nearly in order.
type lane struct {
	window func() int             // in bytes
	grew   func() <-chan struct{} // as core.Core.WindowGrew
	mu     sync.Mutex
	busy   int
	freed  notify.Broadcast
}

const (
	spareChunks = 8
	// maxChunks bounds the chunks in flight for one file, which the lane does not on a slow link: see
	// maxChunkWait.
	maxChunks = 104
)

// maxChunkWait is how long a chunk holds its slot. A slower one is probably waiting for unresponsive nodes, and
// must not block files that are stored on others.
const maxChunkWait = 5 * time.Second

// enter waits for a free slot. The caller must call leave once. Errors: ctx's.
func (l *lane) enter(ctx context.Context) (leave func(), err error) {
	for {
		freed, grew := l.freed.Watch(), l.grew()
		if l.tryEnter() {
			free := sync.OnceFunc(l.free)
			slow := time.AfterFunc(maxChunkWait, free)
			return func() { slow.Stop(); free() }, nil
		}
		select {
		case <-freed:
		case <-grew:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (l *lane) tryEnter() bool {
	most := l.window()/sealedfile.SealedSize + spareChunks
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busy >= most {
		return false
	}
	l.busy++
	return true
}

func (l *lane) free() {
	l.mu.Lock()
	l.busy--
	l.mu.Unlock()
	l.freed.Fire()
}
