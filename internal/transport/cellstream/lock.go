package cellstream

// Lock keeps cells on a link in the order in which they were sealed. It is a channel-based mutex whose holder may
// block on the network: unlike with sync.Mutex, time in a testing/synctest bubble advances while others wait.
type Lock chan struct{}

// NewLock returns an unlocked Lock.
func NewLock() Lock { return make(Lock, 1) }

// Lock acquires the lock, blocking until it is free.
func (l Lock) Lock() { l <- struct{}{} }

// Unlock releases the lock.
func (l Lock) Unlock() { <-l }
