package node

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"sync"
)

// recentLogBytes is the size of each of the two halves of a recentLog.
const recentLogBytes = 256 << 10

// recentLog keeps the newest lines of the log for debug bundles, because a node cannot read its stderr back.
type recentLog struct {
	mu           sync.Mutex
	older, newer []byte
}

// tee returns a logger that writes to l and to log.
func (l *recentLog) tee(log *slog.Logger) *slog.Logger {
	kept := slog.NewTextHandler(l, &slog.HandlerOptions{Level: atLeastInfo{log}})
	return slog.New(slog.NewMultiHandler(kept, log.Handler())) // in this order, since stderr can block
}

// Write takes one line.
func (l *recentLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(line) > recentLogBytes {
		return 0, bytes.ErrTooLarge
	}
	if len(l.newer)+len(line) > recentLogBytes {
		l.older, l.newer = l.newer, l.older[:0]
	}
	l.newer = append(l.newer, line...)
	return len(line), nil
}

func (l *recentLog) lines() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Concat(l.older, l.newer)
}

// atLeastInfo is the level info, or debug while a logger has that.
type atLeastInfo struct{ log *slog.Logger }

func (a atLeastInfo) Level() slog.Level {
	if a.log.Enabled(context.Background(), slog.LevelDebug) {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}
