package profile

// grantedLock stands in for a file lock in a browser, where the worker holds a Web Lock for its whole life.
type grantedLock struct{}

func newLock(string) fileLock              { return grantedLock{} }
func (grantedLock) TryLock() (bool, error) { return true, nil }
func (grantedLock) Unlock() error          { return nil }
