package attachments

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/notify"
)

// lane lets as many chunks go in one direction as its window says while somebody waits for messages, and else
// as many as there may ever be.
type lane struct {
	waits  func(since time.Time) bool // since the file began
	mu     sync.Mutex
	window window
	busy   int
	freed  notify.Broadcast
}

func newLane(waits func(since time.Time) bool) *lane {
	return &lane{waits: waits, window: window{size: firstWindow}}
}

// maxChunkWait is how long a chunk keeps others waiting: what takes longer is on its way to nodes that do not
// answer, and files that lie on others must not wait for those.
const maxChunkWait = 5 * time.Second

// enter waits until another chunk may go of a file that began to travel then. Whoever carries it calls leave
// once. Errors: ctx's.
func (l *lane) enter(ctx context.Context, began time.Time) (leave func(), err error) {
	for {
		freed := l.freed.Watch()
		if l.tryEnter(began) {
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

func (l *lane) tryEnter(began time.Time) bool {
	waits := l.waits(began)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busy >= maxWindow || waits && l.busy >= int(l.window.size) {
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

// minChunkTime is the shortest time that a whole chunk took to or from one mailbox; 0: none did. Lane.mu
// guards it.
type minChunkTime time.Duration

// observe tells the lane how long a whole chunk took.
func (l *lane) observe(d time.Duration, quickest *minChunkTime) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if *quickest == 0 || minChunkTime(d) < *quickest {
		*quickest = minChunkTime(d)
	}
	l.window.note(d, time.Duration(*quickest))
}
