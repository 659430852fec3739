package rpc

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
)

const (
	// DownloadPoll is the interval between progress checks, and between calls to Due.
	DownloadPoll = 100 * time.Millisecond
	// downloadSilence is the idle timeout after which another node is queried. It doubles once the
	// response has begun.
	downloadSilence = 2 * time.Second
	// slowResponse is the minimum duration of a transfer that counts as progress. A new connection begins with a few
	// bytes whether or not the node answers.
	slowResponse = 250 * time.Millisecond
	// firstTrial is how long a response that keeps arriving has the line to itself.
	firstTrial = 10 * time.Second
)

// ErrNoFaster is in the error of a node that was tried beside a slow one, and did not finish either.
var ErrNoFaster = errors.New("it is no faster than the node before")

// A Download gets one large response that any of several nodes can give. They take turns, because copies would only
// compete for the line: the next is called when those before have failed or are silent.
//
// A node that trickles looks like a slow line. After 10 s, 30 s, 90 s and so on, another node therefore gets a trial
// for a third of that time, unless a ping to it shows that the line is full.
//
// The zero value is ready, and safe for concurrent use.
type Download struct {
	Trip     func() time.Duration // returns the round trip of the line; nil: unknown
	Progress func()               // is called while a response arrives slowly; may be nil

	mu      sync.Mutex
	pending []*turn   // the oldest first
	last    time.Time // when the newest turn began
}

// turn is the call to one node.
type turn struct {
	began    time.Time
	trip     time.Duration // of the line while it was idle
	progress time.Time     // zero: none yet
}

// Due reports whether to connect to another node, given when that was last done.
func (d *Download) Due(dialed time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	due, _ := d.dueLocked(dialed)
	return due
}

func (d *Download) trip() time.Duration {
	if d.Trip == nil {
		return 0
	}
	return d.Trip()
}

// dueLocked also returns the length of the next turn if that is a trial.
func (d *Download) dueLocked(last time.Time) (due bool, trial time.Duration) {
	if d.last.After(last) {
		last = d.last
	}
	silence := max(downloadSilence, 4*d.trip())
	for _, t := range d.pending {
		if time.Since(t.progress) < 2*silence {
			age := time.Since(t.began)
			return age >= max(firstTrial, 3*last.Sub(t.began)), age / 3
		}
	}
	return len(d.pending) == 0 || time.Since(last) >= silence, 0
}

// begin starts a turn, or returns nil if none is due.
func (d *Download) begin() (t *turn, trial time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	due, trial := d.dueLocked(time.Time{})
	if !due {
		return nil, 0
	}
	t = &turn{began: time.Now(), trip: d.trip()}
	if trial > 0 {
		t.trip = d.pending[0].trip
	}
	d.pending, d.last = append(d.pending, t), t.began
	return t, trial
}

// Call waits for its turn and runs call, which uses conn. The time in which the response arrives does not count
// against the stall timeouts of ctx. The caller ends ctx once any call has succeeded.
//
// Errors: those of call; Unavailable, also with ErrNoFaster.
func (d *Download) Call(ctx context.Context, conn *Conn, call func(context.Context) error) error {
	const op = "ask node"
	t, trial := d.begin()
	for t == nil {
		if err := retry.Sleep(ctx, DownloadPoll); err != nil {
			return fault.Wrap(fault.Unavailable, op, err)
		}
		t, trial = d.begin()
	}
	defer stall.Watch(ctx, func() time.Time {
		d.mu.Lock()
		defer d.mu.Unlock()
		return t.progress
	})()
	var following sync.WaitGroup
	defer following.Wait()
	calling, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if trial > 0 {
		limit := time.AfterFunc(2*(t.trip+slowResponse), func() { cancel(ErrNoFaster) })
		defer limit.Stop()
		_ = conn.Ping(calling) // if it fails, so does call
		limit.Reset(trial)
	}
	following.Go(func() { d.follow(calling, conn, t) })
	err := call(calling)
	if err == nil {
		return nil // the turn stays pending, so that no other begins before ctx ends
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pending = slices.DeleteFunc(d.pending, func(o *turn) bool { return o == t })
	if context.Cause(calling) == ErrNoFaster {
		return fault.Wrap(fault.Unavailable, op, ErrNoFaster)
	}
	return err
}

// follow records the progress of a turn until ctx ends.
func (d *Download) follow(ctx context.Context, conn *Conn, t *turn) {
	var pings sync.WaitGroup
	defer pings.Wait()
	var first time.Time // of the data that keeps arriving
	heard, pinged := conn.Heard(), t.began
	for retry.Sleep(ctx, DownloadPoll) == nil {
		before := heard
		heard = conn.Heard()
		if !heard.After(before) {
			continue
		}
		if first.IsZero() || heard.Sub(before) >= keepaliveTime { // the answers to keepalives are no progress
			first = heard
		}
		if heard.Sub(first) < slowResponse {
			continue
		}
		d.mu.Lock()
		t.progress = heard
		d.mu.Unlock()
		if d.Progress != nil {
			d.Progress()
		}
		// A node pings a silent client, and hangs up if that ping waits too long behind the response.
		if time.Since(pinged) >= 2*keepaliveTime {
			pinged = time.Now()
			pings.Go(func() { _ = conn.Ping(ctx) })
		}
	}
}
