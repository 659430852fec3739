package jobs

import (
	"context"
	"sync/atomic"
)

// A Shared lets jobs use a fetch that is under way. Many jobs begin with the same one, and are due at the same connection. The
// zero value is ready to use.
type Shared struct {
	newest atomic.Pointer[flight]
}

type flight struct {
	done chan struct{}
	err  error
}

// inJobKey is the context key that marks the attempt of a job.
type inJobKey struct{}

// Do returns the result of fetch. In a job, it instead waits for a call that is under way, and fetches only if that fails. Other
// callers always fetch, because they may rely on something that happened a moment ago.
func (s *Shared) Do(ctx context.Context, fetch func(context.Context) error) error {
	own := &flight{done: make(chan struct{})}
	if ctx.Value(inJobKey{}) == nil || ctx.Value(s) != nil {
		s.newest.Store(own)
	} else if served, err := s.join(ctx, own); served || err != nil {
		return err
	}
	defer close(own.done)
	defer s.newest.CompareAndSwap(own, nil)
	own.err = context.Canceled // in case of a panic
	own.err = fetch(context.WithValue(ctx, s, true))
	return own.err
}

// join reports whether the flight that is under way has succeeded. Otherwise own has taken its place.
func (s *Shared) join(ctx context.Context, own *flight) (served bool, err error) {
	for !s.newest.CompareAndSwap(nil, own) {
		other := s.newest.Load()
		if other == nil {
			continue
		}
		select {
		case <-other.done:
		case <-ctx.Done():
			return false, ctx.Err()
		}
		if other.err == nil {
			return true, nil
		}
	}
	return false, nil
}
