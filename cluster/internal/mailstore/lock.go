package mailstore

import (
	"context"
	"math"

	"golang.org/x/sync/semaphore"
)

// rwLock is a reader/writer lock whose holder may wait for the network, as one that heals a record does. Waiting for
// a sync.RWMutex would then stop the clock of testing/synctest.
type rwLock struct{ slots *semaphore.Weighted }

const allSlots = math.MaxInt32

func newRWLock() rwLock { return rwLock{semaphore.NewWeighted(allSlots)} }

// Acquire fails only when its context ends.
func (l rwLock) Lock()    { _ = l.slots.Acquire(context.Background(), allSlots) }
func (l rwLock) Unlock()  { l.slots.Release(allSlots) }
func (l rwLock) RLock()   { _ = l.slots.Acquire(context.Background(), 1) }
func (l rwLock) RUnlock() { l.slots.Release(1) }
