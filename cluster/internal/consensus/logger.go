package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// repeatAfter is how long repeats of a Raft log message are suppressed: calls to a dead peer fail every few
// hundred milliseconds in every group.
const repeatAfter = 30 * time.Second

// logger passes Raft's warnings and errors to slog. Raft reports many normal effects of a node's failure as
// errors, so nothing is logged above a warning.
type logger struct {
	to   *slog.Logger
	name string
	args []any

	seen *seenLines
}

type seenLines struct {
	mu   sync.Mutex
	last map[string]time.Time
}

func newLogger(to *slog.Logger) hclog.Logger {
	return &logger{to: to, seen: &seenLines{last: make(map[string]time.Time)}}
}

func (l *logger) Log(level hclog.Level, msg string, args ...any) {
	if level < hclog.Warn || !l.to.Enabled(context.Background(), levelOf(msg)) {
		return
	}
	if slices.ContainsFunc(args, isStopError) {
		return
	}
	now := time.Now()
	l.seen.mu.Lock()
	last, ok := l.seen.last[msg]
	repeat := ok && now.Sub(last) < repeatAfter
	if !repeat {
		l.seen.last[msg] = now // bounded: Raft's messages are constants
	}
	l.seen.mu.Unlock()
	if repeat {
		return
	}
	attrs := slices.Concat([]any{"event", msg}, l.args, args)
	for i, value := range attrs {
		if text := fmt.Sprint(value); longID.MatchString(text) {
			attrs[i] = longID.ReplaceAllString(text, "$1")
		}
	}
	l.to.Log(context.Background(), levelOf(msg), "raft", attrs...)
}

// longID matches a node's ID, and captures the digits that status shows.
var longID = regexp.MustCompile(`\b([0-9a-f]{8})[0-9a-f]{56}\b`)

// routine has the beginnings of Raft's messages about elections, and about peers that are away or behind. The node logs
// those events itself, once and with names.
var routine = []string{
	"failed to heartbeat to", "failed to appendEntries to", "failed to pipeline appendEntries",
	"failed to start pipeline replication", "failed to contact", "failed to make requestVote RPC",
	"heartbeat timeout reached", "Election timeout reached", "new leader elected", "peer has newer term",
	"rejecting vote request", "rejecting pre-vote request", "duplicate requestVote",
	"no known peers", "not part of stable configuration", "appendEntries rejected", "failed to get previous log",
	"skipping application of old log",
}

func levelOf(msg string) slog.Level {
	if slices.ContainsFunc(routine, func(start string) bool { return strings.HasPrefix(msg, start) }) {
		return slog.LevelDebug
	}
	return slog.LevelWarn
}

// isStopError reports whether arg is an error that this node causes by closing its log or a connection. A log that has
// stopped because of a failed write has reported that failure.
func isStopError(arg any) bool {
	err, ok := arg.(error)
	return ok && (errors.Is(err, errStopped) || errors.Is(err, net.ErrClosed))
}

func (l *logger) Trace(string, ...any)             {}
func (l *logger) Debug(string, ...any)             {}
func (l *logger) Info(string, ...any)              {}
func (l *logger) Warn(msg string, args ...any)     { l.Log(hclog.Warn, msg, args...) }
func (l *logger) Error(msg string, args ...any)    { l.Log(hclog.Error, msg, args...) }
func (l *logger) IsTrace() bool                    { return false }
func (l *logger) IsDebug() bool                    { return false }
func (l *logger) IsInfo() bool                     { return false }
func (l *logger) IsWarn() bool                     { return true }
func (l *logger) IsError() bool                    { return true }
func (l *logger) ImpliedArgs() []any               { return l.args }
func (l *logger) Name() string                     { return l.name }
func (l *logger) SetLevel(hclog.Level)             {}
func (l *logger) GetLevel() hclog.Level            { return hclog.Warn }
func (l *logger) ResetNamed(n string) hclog.Logger { return l.Named(n) }

func (l *logger) With(args ...any) hclog.Logger {
	c := *l
	c.args = append(append([]any(nil), l.args...), args...)
	return &c
}

func (l *logger) Named(name string) hclog.Logger {
	c := *l
	c.name = name
	return &c
}

func (l *logger) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return log.New(io.Discard, "", 0)
}

func (l *logger) StandardWriter(*hclog.StandardLoggerOptions) io.Writer { return io.Discard }
