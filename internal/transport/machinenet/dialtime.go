package machinenet

import (
	"context"
	"time"
)

type dialTimeKey struct{}

// WithDialTime returns a context for one dial, in which NoteDialTime sets *took.
func WithDialTime(ctx context.Context, took *time.Duration) context.Context {
	return context.WithValue(ctx, dialTimeKey{}, took)
}

// NoteDialTime tells the caller of a dial how long the connection took to open, if that began before the call. The caller
// would otherwise take the node to be nearby.
func NoteDialTime(ctx context.Context, d time.Duration) {
	if took, ok := ctx.Value(dialTimeKey{}).(*time.Duration); ok {
		*took = d
	}
}
