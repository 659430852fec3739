package circuit

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// Timeouts and intervals of the directory loop.
const (
	fetchTimeout  = 5 * time.Second // without progress; grows to fetchMax after failures: the link may be slow
	fetchMax      = 30 * time.Second
	fetchStagger  = 300 * time.Millisecond // between two nodes dialed in one fetch, until one is connected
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

// Refresh fetches the directory now. Errors: Unavailable.
func (n *Network) Refresh(ctx context.Context) error { return n.fetch(ctx, fetchTimeout) }

// wantVersion triggers a fetch if the directory is older than the version that a node reported.
func (n *Network) wantVersion(version uint64) {
	if d := n.Directory(); d == nil || d.Version < version || version == 0 {
		n.refetch()
	}
}

// fetch asks nodes until one has a directory that is no older than the current one.
func (n *Network) fetch(ctx context.Context, within time.Duration) error {
	if err := n.download(ctx, within, n.sources(), n.fetchFrom); err != nil {
		return err
	}
	return n.confirm(ctx)
}

// download runs get on the connection to one node at a time, until it succeeds or has made no progress for within.
func (n *Network) download(ctx context.Context, within time.Duration, from []source,
	get func(context.Context, ident.NodeID, *rpc.Conn) error) error {
	ctx, cancel := stall.WithTimeout(ctx, within+n.proxyTime())
	defer cancel()
	// A download that has begun outlasts a longer pause, because a new one would start from nothing.
	begun := sync.OnceFunc(func() { stall.Extend(ctx, 2*fetchTimeout) })
	d := rpc.Download{Trip: n.line.trip, Progress: func() {
		begun()
		n.noteDownload()
	}}
	return n.fetchFromAny(ctx, "fetch directory", from, d.Due, func(ctx context.Context, s source) (err error) {
		conn := n.guardConn(s.id)
		if conn == nil {
			if conn, err = rpc.Connect(ctx, s.id, s.addrs, n.dial); err != nil {
				return fault.New(fault.Unavailable, "reach node", "%v", err) // also if another node has its address
			}
			defer conn.Close()
		}
		return d.Call(ctx, conn, func(ctx context.Context) error { return get(ctx, s.id, conn) })
	})
}

// noteDownload records that a directory is arriving slowly.
func (n *Network) noteDownload() {
	now := time.Now()
	n.downloaded.Store(&now)
	n.line.noteArrival()
}

// excuseDownload keeps the time in which a directory arrives out of the stall timeouts of ctx, until stop is called.
func (n *Network) excuseDownload(ctx context.Context) (stop func()) {
	return stall.Watch(ctx, func() time.Time {
		if at := n.downloaded.Load(); at != nil {
			return *at
		}
		return time.Time{}
	})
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
	if n.line.receiving() { // an answer would only queue behind that data
		return n.checkForeign(ctx)
	}
	return n.probe(ctx, ident.NodeID{})
}

// probe is like Probe but skips one node.
func (n *Network) probe(ctx context.Context, except ident.NodeID) error {
	others := slices.DeleteFunc(n.sources(), func(s source) bool { return s.id == except })
	due := func(dialed time.Time) bool { return !n.line.receiving() || time.Since(dialed) >= fetchTimeout }
	err := n.fetchFromAny(ctx, "reach cluster", others, due, func(ctx context.Context, s source) error {
		_, err := n.versionAt(ctx, s)
		return err
	})
	if err != nil {
		return err
	}
	return n.checkForeign(ctx)
}

// checkForeign returns the error of the newest fetch if isForeign holds for it. Only a directory shows the nodes'
// release and admins, so it waits for the first fetch, unless that is slow.
func (n *Network) checkForeign(ctx context.Context) error {
	for {
		n.mu.Lock()
		v, missed, fresh := n.view, n.missed, n.fresh
		n.mu.Unlock()
		if isForeign(missed) {
			n.refetch()
			return missed
		}
		if (v != nil && v.tooOld == nil) || missed != nil || n.line.receiving() || ctx.Err() != nil {
			return nil
		}
		retry.Wait(ctx, fresh, rpc.DownloadPoll)
	}
}

// isForeign reports whether err refuses a directory for a cause that only the user can remove.
func isForeign(err error) bool {
	return errors.Is(err, fault.ErrVersion) || errors.Is(err, directory.ErrOtherAdmins)
}

// fetchFromAny calls ask for one node after another, moving on when one fails or is slow, until one succeeds.
// due can delay the next node, given when the last one was asked.
func (n *Network) fetchFromAny(ctx context.Context, op string, todo []source, due func(time.Time) bool,
	ask func(context.Context, source) error) error {
	ctx, cancel := context.WithCancel(ctx) // the first success cancels the others
	defer cancel()
	if len(todo) == 0 {
		return fault.New(fault.Unavailable, op, "no node is known")
	}
	type result struct {
		from source
		err  error
	}
	results := make(chan result, len(todo))
	var errs []error
	var last time.Time // when the last pending node was asked
	next := time.NewTimer(0)
	defer next.Stop()
	for asked := 0; ; {
		select {
		case <-next.C:
			if wait := lineTrips*n.line.trip() - time.Since(last); wait > 0 { // allow for a slow line
				next.Reset(wait)
			} else if !due(last) {
				next.Reset(rpc.DownloadPoll)
			} else if asked < len(todo) {
				s := todo[asked]
				asked, last = asked+1, time.Now()
				if !n.spawn(func() { results <- result{s, ask(ctx, s)} }) {
					return errClosed
				}
				next.Reset(fetchStagger)
			}
		case r := <-results:
			if r.err == nil {
				return nil
			}
			if errors.Is(r.err, rpc.ErrNoFaster) { // its next turn is longer
				todo = append(todo, r.from)
			}
			errs = append(errs, r.err)
			if len(errs) == len(todo) {
				return joinErrors(op, fault.KindOf(errs[0]), errs)
			}
			// On a full line the next node would time out too.
			if !n.line.receiving() || time.Since(last) < answerMin {
				last = time.Time{}
			}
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

// fetchFrom fetches and accepts one node's directory. It fails with fault.ErrVersion if that lists an outdated node.
func (n *Network) fetchFrom(ctx context.Context, id ident.NodeID, conn *rpc.Conn) error {
	var have uint64
	_, current := n.trusted()
	if current != nil {
		have = current.dir.Version
	}
	signed, nodeTime, err := rpc.FetchDirectory(ctx, conn, have)
	if err == nil && signed == nil && have > 0 {
		answered := time.Now()
		signed = n.compare(ctx, conn, current)
		nodeTime = nodeTime.Add(time.Since(answered))
	}
	if err != nil {
		return err
	}
	if signed == nil {
		if have == 0 {
			return fault.New(fault.Unavailable, "fetch directory", "node %s has no directory yet", id.Short())
		}
		n.stillCurrent(id, nodeTime)
		return current.tooOld
	}
	v, err := n.verify(signed)
	if err != nil {
		return err
	}
	n.clock.fromNode(id, nodeTime, v.dir)
	if stale, err := v.dir.CheckTime(n.clock.now()); err != nil && !stale {
		return err
	}
	return cmp.Or(n.accept(v), v.tooOld)
}

// stillCurrent applies the time of a node that has no newer directory. A client with a cached directory has
// no other way to learn that its own clock makes that directory look invalid.
func (n *Network) stillCurrent(id ident.NodeID, nodeTime time.Time) {
	n.clock.fromNode(id, nodeTime, n.Directory())
	n.mu.Lock()
	defer n.mu.Unlock()
	n.announceViewLocked()
}

// guardConn returns the connection to a node if it is a connected guard, and otherwise nil.
func (n *Network) guardConn(id ident.NodeID) *rpc.Conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	if g := n.guards[id]; g != nil && g.up() {
		return g.conn
	}
	return nil
}

// versionAt asks a node for the version of its directory.
func (n *Network) versionAt(ctx context.Context, s source) (uint64, error) {
	var conn grpc.ClientConnInterface
	if shared := n.guardConn(s.id); shared != nil {
		conn = shared
	} else {
		own, err := rpc.DialNode(s.id, s.addrs, n.dial)
		if err != nil {
			return 0, err
		}
		defer own.Close()
		conn = own
	}
	version, _, err := rpc.DirectoryVersion(ctx, conn)
	return version, err
}
