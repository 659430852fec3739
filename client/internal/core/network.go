package core

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/circuit"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/unixms"
)

// SignFunc signs b (an encoded request or subscription, as label says) for the node and circuit that will
// carry it.
type SignFunc = circuit.SignFunc

// Network is the client's interface to the cluster: requests and subscriptions that reach a mailbox through
// relays. In a small cluster, one node may see both ends.
type Network interface {
	// Run owns the network's goroutines and returns when they have ended.
	Run(ctx context.Context) error
	// Do sends one encoded request to mailbox and returns the response and the path of its circuit. Requests
	// are idempotent: an attempt with an unknown outcome is retried on another circuit. Errors apply to the
	// whole request; the results of its operations are in the response.
	Do(ctx context.Context, purpose string, mailbox ident.MailboxID, request []byte,
		sign SignFunc) (*envelope.Response, ident.Path, error)
	// Ask sends one encoded request to a replica not in besides, for a second opinion. Errors: NotFound
	// (there is no other replica), Unavailable (none answered), or those of Do.
	Ask(ctx context.Context, mailbox ident.MailboxID, request []byte, sign SignFunc,
		besides ...ident.NodeID) (*envelope.Response, error)
	// Subscribe sends what build returns and calls handle for every envelope, in order, until ctx ends, the
	// circuit dies, the storage node ends the subscription, or handle fails.
	Subscribe(ctx context.Context, mailbox ident.MailboxID, build func() []byte, sign SignFunc,
		handle func(envelope.Envelope) error) error
	// Elsewhere routes later requests to mailbox away from the doubted replicas or, if none is given, from
	// those used so far, provided that others exist.
	Elsewhere(mailbox ident.MailboxID, doubted ...ident.NodeID)
	// Directory returns the newest verified directory; nil before the first.
	Directory() *directory.Directory
	// Now is the client time.
	Now() time.Time
	// Times returns the current time of count nodes not in besides or, if the cluster has no such nodes,
	// fresh readings from the others. It may return more, or fewer if the cluster is too small.
	Times(ctx context.Context, count int, besides map[ident.NodeID]time.Time) (map[ident.NodeID]time.Time,
		error)
	// Probe returns nil as soon as any node responds. Errors: Unavailable (all nodes failed, or ctx ended).
	Probe(ctx context.Context) error
	// Enroll sends a signed roster change, retrying until ctx ends. Errors: Unavailable, the cluster's
	// rejection.
	Enroll(ctx context.Context, change []byte) error
	// Standing returns what the roster says about this client. Errors: as circuit.Network.Standing.
	Standing(ctx context.Context) (admission.Standing, error)
	// AskGuard sends a request to a guard itself. Errors: as circuit.Network.AskGuard.
	AskGuard(ctx context.Context, call circuit.GuardCall, skip ...ident.NodeID) error
	// SetCluster replaces the cluster file, and asks its nodes for the directory.
	SetCluster(file *directory.ClusterFile)
	// Status returns the state of the network for display.
	Status() circuit.Status
}

// Purposes of circuits. Two purposes never share one.
const (
	PurposeInbox = circuit.PurposeInbox // the account's own mailbox
	PurposeSend  = "send"               // another mailbox
	PurposeFetch = "fetch"              // another account's public records
	PurposeFile  = circuit.PurposeFile  // a file's mailbox
)

// LinkState tracks whether the cluster is reachable, for callers that wait for it. They see no error during a
// reconnect unless it takes too long.
type LinkState struct {
	mu      sync.Mutex
	online  bool
	cause   error              // why waiting is futile; nil: keep waiting
	unwatch context.CancelFunc // stops the watch of a silent cluster; nil: there is none
	ended   chan struct{}      // closed when all watches have returned; nil: none was started
	Changed notify.Broadcast
}

// up records that the cluster responded, and reports whether the state changed.
func (l *LinkState) up() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.online && l.cause == nil {
		return false
	}
	l.stopLocked()
	was := l.online
	l.online, l.cause = true, nil
	l.Changed.Fire()
	return !was
}

func (l *LinkState) stopLocked() {
	if l.unwatch != nil {
		l.unwatch()
		l.unwatch = nil
	}
}

// down records that the client is not connected, and reports whether the state changed. Unless the cluster
// responds first, waiters fail with the error that watch returns. watch must return when its context ends.
func (l *LinkState) down(watch func(context.Context) error) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	was := l.online
	l.online = false
	if l.unwatch == nil && l.cause == nil {
		ctx, stop := context.WithCancel(context.Background())
		before, ended := l.ended, make(chan struct{})
		l.unwatch, l.ended = stop, ended
		go func() {
			defer close(ended)
			if before != nil {
				<-before // already canceled
			}
			if cause := watch(ctx); cause != nil {
				l.giveUp(ctx, cause)
			}
		}()
	}
	return was
}

// giveUp is Fail for a watch that has not been canceled.
func (l *LinkState) giveUp(watch context.Context, cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if watch.Err() == nil && !errors.Is(l.cause, fault.ErrNotAdmitted) {
		l.failLocked(cause)
	}
}

// Fail makes waiters return cause, unless the client is online.
func (l *LinkState) Fail(cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failLocked(cause)
}

func (l *LinkState) failLocked(cause error) {
	if !l.online {
		l.cause = cause
		l.Changed.Fire()
	}
}

// Retry withdraws a refusal of admission or of the cluster's admins, so that callers wait for the next attempt.
func (l *LinkState) Retry() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if errors.Is(l.cause, fault.ErrNotAdmitted) || errors.Is(l.cause, directory.ErrOtherAdmins) {
		l.cause = nil
	}
}

// Reset stops the watch and waits for it. Call it when the client stops connecting.
func (l *LinkState) Reset() {
	l.mu.Lock()
	l.stopLocked()
	l.online, l.cause = false, nil
	ended := l.ended
	l.mu.Unlock()
	if ended != nil {
		<-ended
	}
}

// Get returns whether the cluster is reachable and, if waiting for it is futile, the reason.
func (l *LinkState) Get() (online bool, cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.online, l.cause
}

// WaitOnline waits until the cluster responds. It fails with Unavailable as soon as the cluster is known to
// be unreachable, or with ctx's error. It needs Run.
func (c *Core) WaitOnline(ctx context.Context) error {
	for {
		changed := c.Link.Changed.Watch()
		online, cause := c.Link.Get()
		if online {
			return nil
		}
		if cause != nil {
			return cause
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// ErrOffline is the cause of LinkState while the program has chosen not to call Run.
var ErrOffline = fault.New(fault.Unavailable, "reach the cluster", "this device is offline")

// CheckNotOffline returns ErrOffline if that is the link's cause, and otherwise nil.
func (c *Core) CheckNotOffline() error {
	if _, cause := c.Link.Get(); errors.Is(cause, ErrOffline) {
		return cause
	}
	return nil
}

// Obstacle returns why queued work cannot be done now, or nil.
func (c *Core) Obstacle() error {
	_, cause := c.Link.Get()
	return clockError(cause)
}

// Request sends r to its mailbox, signed by key (nil: unsigned), and returns the response. The error is that
// of the whole request or, in mode All, that of the operation that failed.
func (c *Core) Request(ctx context.Context, purpose string, r *envelope.Request,
	key account.Signer) (*envelope.Response, ident.Path, error) {
	if err := c.CheckNotOffline(); err != nil {
		return nil, ident.Path{}, err
	}
	if r.Stores() {
		if err := c.EnsureExclusive(ctx); err != nil {
			return nil, ident.Path{}, err
		}
	}
	sign := signBy(r, key)
	if by, ok := ctx.Value(noted{}).(*ident.NodeID); ok {
		sign = Noting(sign, by)
	}
	if f, ok := ctx.Value(onSign{}).(func(ident.NodeID)); ok {
		sign = Observing(sign, f)
	}
	resp, path, err := c.Net.Do(ctx, purpose, r.Mailbox, r.Encode(), sign)
	if err != nil {
		return nil, path, clockError(err)
	}
	jobs.Answered(ctx)
	c.WentOnline()
	if n, stored := resp.Quorum(r); n > 0 {
		c.quorums.Store(r.Mailbox, n)
	} else if stored {
		c.quorums.Delete(r.Mailbox)
	}
	resp, err = check(r, resp)
	return resp, path, err
}

// clockError maps a clock error to Unavailable: the request was not rejected and can be retried once the
// clock is set.
func clockError(err error) error {
	if errors.Is(err, circuit.ErrClock) {
		return fault.New(fault.Unavailable, "", "%v", err).WithReason(fault.ReasonOf(err))
	}
	return err
}

// signBy sets r's authority to key (nil: unsigned) and returns the matching SignFunc.
func signBy(r *envelope.Request, key account.Signer) SignFunc {
	if key == nil {
		return Unsigned
	}
	r.Authority = key.Public()
	return SignWith(key)
}

// check returns an error if a request failed as a whole or the response does not match it.
func check(r *envelope.Request, resp *envelope.Response) (*envelope.Response, error) {
	if r.Mode == envelope.All || len(resp.Results) != len(r.Ops) { // the request was rejected as a whole
		if err := resp.Err(); err != nil {
			return resp, err
		}
	}
	if len(resp.Results) != len(r.Ops) {
		return nil, fault.New(fault.Corrupt, "request", "%d results, want %d", len(resp.Results), len(r.Ops))
	}
	return resp, nil
}

// noted is the context key for NoteStorage.
type noted struct{}

// NoteStorage returns a context with which Request records in by the last storage node that it tried.
func NoteStorage(ctx context.Context, by *ident.NodeID) context.Context {
	return context.WithValue(ctx, noted{}, by)
}

// SetStorage records node as the last storage node that was tried, if ctx comes from NoteStorage.
func SetStorage(ctx context.Context, node ident.NodeID) {
	if by, ok := ctx.Value(noted{}).(*ident.NodeID); ok {
		*by = node
	}
}

// Noting wraps sign to record the storage node that it signs for. After a response, that is the responder.
func Noting(sign SignFunc, node *ident.NodeID) SignFunc {
	return Observing(sign, func(to ident.NodeID) { *node = to })
}

// Observing wraps sign to first call f with the storage node that it signs for.
func Observing(sign SignFunc, f func(ident.NodeID)) SignFunc {
	return func(to ident.NodeID, tag [32]byte, at unixms.Time, label string, b []byte) envelope.Signed {
		f(to)
		return sign(to, tag, at, label, b)
	}
}

// WentOnline records that the cluster responded. If the client was offline, it runs Hooks.Online.
func (c *Core) WentOnline() {
	if c.Keys != nil && c.Keys.Copied() {
		return // a displaced copy can send nothing
	}
	if c.announceChange(c.Link.up, Event{Kind: EventOnline}) {
		for _, again := range c.Hooks.Online {
			again()
		}
	}
}

// refusedSkew is the clock skew beyond which the network refuses to operate.
const refusedSkew = 24 * time.Hour

// WentOffline records that the client is not connected, and why.
func (c *Core) WentOffline(cause error) {
	if errors.Is(cause, fault.Unavailable) && !errors.Is(cause, fault.ErrNotAdmitted) && c.Net.Status().Busy {
		cause = fmt.Errorf("%w: %w", errBusy, cause)
	}
	event := Event{Kind: EventOffline, Cause: cause}
	announced := c.announceChange(func() bool { return c.Link.down(c.watchSilence) }, event)
	// A connection usually ends before its lasting cause is known, so that cause is announced even if the client is offline.
	for _, lasting := range []error{fault.ErrNotAdmitted, fault.ErrVersion, directory.ErrOtherAdmins} {
		if !errors.Is(cause, lasting) {
			continue
		}
		if _, was := c.Link.Get(); !announced && !errors.Is(was, lasting) {
			c.Announce(event)
		}
		c.Link.Fail(cause)
		return
	}
	if errors.Is(cause, fault.Denied) && c.Net.Status().Skew.Abs() > refusedSkew {
		c.Link.Fail(cause) // waiting does not fix the clock
	}
}

// NetworkConfig configures a Network.
type NetworkConfig struct {
	Cluster   *directory.ClusterFile
	Dir       string // where guards and the directory version are kept
	Mailbox   ident.MailboxID
	Identity  func() circuit.Identity
	Logger    *slog.Logger
	Clock     func() time.Time                                         // this machine's clock; nil: time.Now
	Dial      func(ctx context.Context, addr string) (net.Conn, error) // nil: TCP
	DialUDP   func(ctx context.Context, addr string) (net.Conn, error) // nil: no UDP
	NotBefore time.Time                                                // as in circuit.Config
	OnBusy    func()                                                   // as in circuit.Config
	OnOutage  func(cause error)                                        // as in circuit.Config
	ProxyTime func() time.Duration                                     // as in circuit.Config
}
