package circuit

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/rpc"
)

// Timeouts and intervals of the directory loop.
const (
	fetchTimeout  = 5 * time.Second // grows to fetchMax after failures: the link may be slow
	fetchMax      = 30 * time.Second
	fetchStagger  = 300 * time.Millisecond // between two nodes asked in one fetch
	fetchRetryMin = 100 * time.Millisecond
	fetchRetryMax = 5 * time.Second
	fetchEvery    = 10 * time.Minute
	fetchGap      = 200 * time.Millisecond // minimum time between fetches; up to fetchGapMax after failures
	fetchGapMax   = time.Second
)

// followDirectory fetches the directory at startup, periodically, and whenever refetch is called.
func (n *Network) followDirectory(ctx context.Context) error {
	delay, within := fetchRetryMin, fetchTimeout
	for {
		next, gap := fetchEvery+n.jitter(fetchEvery/2), fetchGap
		began := time.Now()
		if err := n.fetch(ctx, within); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			if fault.KindOf(err) == fault.Internal { // a disk error
				return err
			}
			n.note(err)
			n.mu.Lock()
			n.announce(err)
			n.mu.Unlock()
			if errors.Is(err, directory.ErrOtherAdmins) {
				n.endAll(fault.Wrap(fault.Unavailable, "use circuit", directory.ErrOtherAdmins))
			}
			n.log.Debug("directory not fetched", "error", err)
			next, gap = delay/2+n.jitter(delay/2), min(delay, fetchGapMax)
			delay = retry.Double(delay, 0, fetchRetryMax)
			within = retry.Double(within, 0, fetchMax)
		} else {
			took := time.Since(began)
			delay, within = fetchRetryMin, min(max(fetchTimeout, slowness*took), fetchMax)
			n.createLimit.CompareAndSwap(0, int64(min(slowness*took, createMax)))
			if n.clock.inDoubt() {
				n.refetch()
			}
			if n.Directory().ShortestPath() == 1 { // learn of more nodes before the only one is down
				next /= 10
			}
		}
		if !sleep(ctx, gap) {
			return nil
		}
		timer := time.NewTimer(next)
		select {
		case <-ctx.Done():
			timer.Stop()
			return nil
		case <-n.wake:
			timer.Stop()
		case <-timer.C:
		}
	}
}

// refetch asks the directory loop to fetch soon.
func (n *Network) refetch() {
	notify.Wake(n.wake)
}

// wantVersion triggers a fetch if the directory is older than the version that a node reported.
func (n *Network) wantVersion(version uint64) {
	if d := n.Directory(); d == nil || d.Version < version || version == 0 {
		n.refetch()
	}
}

// fetch asks nodes until one has a directory that is no older than the current one.
func (n *Network) fetch(ctx context.Context, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within+n.proxyTime())
	defer cancel()
	if err := n.fetchFromAny(ctx, "fetch directory", n.sources(), n.fetchFrom); err != nil {
		return err
	}
	return n.confirm(ctx)
}

func (n *Network) proxyTime() time.Duration {
	if n.cfg.ProxyTime == nil {
		return 0
	}
	return n.cfg.ProxyTime()
}

// Probe returns nil as soon as any node responds on its client listener. It asks them in turn without waiting
// for slow ones. Errors: Unavailable once every known node has failed, or when ctx ends; fault.ErrVersion if
// the responding nodes run an incompatible release, directory.ErrOtherAdmins if they have a new link.
func (n *Network) Probe(ctx context.Context) error {
	select {
	case <-n.started:
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, "reach cluster", ctx.Err())
	}
	return n.probe(ctx, ident.NodeID{})
}

// probe is like Probe but skips one node.
func (n *Network) probe(ctx context.Context, except ident.NodeID) error {
	others := slices.DeleteFunc(n.sources(), func(s source) bool { return s.id == except })
	have := uint64(math.MaxUint64) // no directory is that new, so none is sent
	n.mu.Lock()
	if n.view == nil || isForeign(n.missed) {
		have = 0 // only a directory shows the node's version and admins
	}
	n.mu.Unlock()
	return n.fetchFromAny(ctx, "reach cluster", others, func(ctx context.Context, s source) error {
		conn, done, err := n.borrow(s)
		if err != nil {
			return err
		}
		defer done()
		signed, _, err := rpc.FetchDirectory(ctx, conn, have)
		if signed != nil {
			if _, err := n.verify(signed); isForeign(err) {
				return err
			}
		}
		return err
	})
}

// isForeign reports whether err refuses a directory for a cause that only the user can remove.
func isForeign(err error) bool {
	return errors.Is(err, fault.ErrVersion) || errors.Is(err, directory.ErrOtherAdmins)
}

// fetchFromAny calls ask for one node after another, moving on when one fails or is slow, until one succeeds.
func (n *Network) fetchFromAny(ctx context.Context, op string, todo []source,
	ask func(context.Context, source) error) error {
	ctx, cancel := context.WithCancel(ctx) // the first success cancels the others
	defer cancel()
	if len(todo) == 0 {
		return fault.New(fault.Unavailable, op, "no node is known")
	}
	results := make(chan error, len(todo))
	var errs []error
	var last time.Time // when the last pending node was asked
	next := time.NewTimer(0)
	defer next.Stop()
	for asked := 0; ; {
		select {
		case <-next.C:
			if wait := lineTrips*n.line.trip() - time.Since(last); wait > 0 { // allow for a slow line
				next.Reset(wait)
			} else if asked < len(todo) {
				s := todo[asked]
				asked, last = asked+1, time.Now()
				if !n.spawn(func() { results <- ask(ctx, s) }) {
					return errClosed
				}
				next.Reset(fetchStagger)
			}
		case err := <-results:
			if err == nil {
				return nil
			}
			if errs = append(errs, err); len(errs) == len(todo) {
				return joinErrors(op, fault.KindOf(errs[0]), errs)
			}
			last = time.Time{}
			next.Reset(0)
		case <-ctx.Done():
			return joinErrors(op, fault.Unavailable, append(errs, ctx.Err()))
		}
	}
}

// joinErrors combines the errors of all nodes that were asked. A version mismatch is returned alone.
func joinErrors(op string, kind fault.Kind, errs []error) error {
	if i := slices.IndexFunc(errs, func(err error) bool { return errors.Is(err, fault.ErrVersion) }); i >= 0 {
		return errs[i]
	}
	return fault.Wrap(kind, op, errors.Join(errs...))
}

// fetchFrom fetches and accepts one node's directory.
func (n *Network) fetchFrom(ctx context.Context, s source) error {
	conn, done, err := n.borrow(s)
	if err != nil {
		return err
	}
	defer done()
	var have uint64
	if _, v := n.trusted(); v != nil {
		have = v.dir.Version
	}
	signed, nodeTime, err := rpc.FetchDirectory(ctx, conn, have)
	if err == nil && signed == nil && have > 0 {
		signed = n.fetchRestored(ctx, conn)
	}
	if err != nil {
		return err
	}
	if signed == nil {
		if have == 0 {
			return fault.New(fault.Unavailable, "fetch directory", "node %s has no directory yet",
				s.id.Short())
		}
		n.stillCurrent(s.id, nodeTime)
		return nil
	}
	v, err := n.verify(signed)
	if err != nil {
		return err
	}
	n.clock.fromNode(s.id, nodeTime, v.dir)
	if stale, err := v.dir.CheckTime(n.Now()); err != nil && !stale {
		return err
	}
	return n.accept(v)
}

// stillCurrent applies the time of a node that has no newer directory. A client with a cached directory has
// no other way to learn that its own clock makes that directory look invalid.
func (n *Network) stillCurrent(id ident.NodeID, nodeTime time.Time) {
	n.clock.fromNode(id, nodeTime, n.Directory())
	n.mu.Lock()
	defer n.mu.Unlock()
	n.announce(nil)
}

// borrow returns the connection to a guard, or a new one that done closes.
func (n *Network) borrow(s source) (conn grpc.ClientConnInterface, done func(), err error) {
	n.mu.Lock()
	if g := n.guards[s.id]; g != nil && g.up() {
		defer n.mu.Unlock()
		return g.conn, func() {}, nil
	}
	n.mu.Unlock()
	c, err := rpc.DialNode(s.id, s.addrs, n.dial)
	if err != nil {
		return nil, nil, err
	}
	return c, func() { _ = c.Close() }, nil
}
