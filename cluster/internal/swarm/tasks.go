package swarm

import (
	"sync"
)

// tasks tracks goroutines that Run waits for. Requests start some of them, possibly while Run is ending.
type tasks struct {
	mu      sync.Mutex
	ended   bool
	running sync.WaitGroup
}

// begin runs f in a goroutine, unless the tasks have ended.
func (t *tasks) begin(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		return false
	}
	t.running.Go(f)
	return true
}

// end waits for all tasks and lets no more begin.
func (t *tasks) end() {
	t.mu.Lock()
	t.ended = true
	t.mu.Unlock()
	t.running.Wait()
}
