package consensus

import (
	"errors"
	"sync"
	"testing"

	wal "github.com/hashicorp/raft-wal"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A node answers requests for its status while it closes a replica.
func TestLogCanBeReadWhileItCloses(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	for range 200 {
		w, err := openWAL(dir, modelSegment, newLogger(discard), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		var started, readers sync.WaitGroup
		for _, read := range []func() (uint64, error){w.FirstIndex, w.LastIndex} {
			started.Add(1)
			readers.Go(func() {
				_, err := read()
				started.Done()
				for err == nil {
					_, err = read()
				}
				if !errors.Is(err, wal.ErrClosed) {
					t.Errorf("got %v, want %v", err, wal.ErrClosed)
				}
			})
		}
		started.Wait()
		if err := w.Close(); err != nil {
			t.Error(err)
		}
		readers.Wait()
	}
}
