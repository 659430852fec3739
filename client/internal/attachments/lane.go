package attachments

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/sealedfile"
)

// lane bounds the chunks that are in memory for one direction, over all files. It admits a few more than the
// network's window, which decides when they leave; so they also leave nearly in order.
type lane struct {
	window func() int // in bytes
	mu     sync.Mutex
	busy   int
	freed  notify.Broadcast
}

const (
	spareChunks = 8
	// maxChunks bounds those of one file, which the lane alone does not on a slow line: see maxChunkWait.
	maxChunks = 104
)

// maxChunkWait is how long a chunk keeps others waiting: what takes longer is on its way to nodes that do not
// answer, and files that lie on others must not wait for those.
const maxChunkWait = 5 * time.Second

// enter waits until another chunk may go. Whoever carries it calls leave once. Errors: ctx's.
func (l *lane) enter(ctx context.Context) (leave func(), err error) {
	for {
		freed := l.freed.Watch()
		if l.tryEnter() {
			free := sync.OnceFunc(l.free)
			slow := time.AfterFunc(maxChunkWait, free)
			return func() { slow.Stop(); free() }, nil
		}
		select {
		case <-freed:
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
