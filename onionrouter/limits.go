package onionrouter

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
)

// Rate limits for clients at a guard. Opening a create packet costs 0.2 ms of CPU whether or not it is valid.
// The limits cap one connection at 1 % of a core and one address at 4 %, or a tenth of that for packets that
// fail to open. Traffic between nodes is not limited, because a guard has admitted every circuit.
//
// The directory sets the values (directory.Limits).

const garbageCost = 10 // tokens charged for a create packet that fails to open

// A user may have the circuits of userConns connections, and create them at the rate of half as many.
const userConns = 8

// A holder is a connection, a user or an address.
type holder struct{ kind, id string }

// allowance holds the limits of a holder.
type allowance struct {
	holder
	circuits int        // concurrent circuits
	burst    int        // token bucket size, in create packets
	rate     rate.Limit // create packets per second
}

// These limits apply to an address that has none of its own, such as the loopback address of a load test.
const (
	hostCircuits = 65_536
	hostCreates  = 6_400
)

// allowances returns the limits of a client. set has the parameters as the operator has set them, without defaults.
func allowances(from entry, set directory.Params) []allowance {
	p, addr := set.Full(), addrOf(from.conn)
	circuits, creates := int(p.CircuitsPerConn), int(p.CreatesPerConn)
	all := []allowance{{holder{"connection", from.conn}, circuits, 2 * creates, rate.Limit(creates)}}
	switch {
	case addr.Addr().IsLoopback():
		p.CircuitsPerAddr, p.CreatesPerAddr = hostCircuits, hostCreates
	case from.user != "":
		all = append(all, allowance{holder{"user", from.user}, userConns * circuits, userConns * creates,
			rate.Limit(userConns * creates / 2)})
		p.CircuitsPerAddr, p.CreatesPerAddr = cmp.Or(set.CircuitsPerAddr, hostCircuits), cmp.Or(set.CreatesPerAddr, hostCreates)
	}
	// All clients behind a NAT reconnect together after an outage.
	return append(all, allowance{holder{"address", addr.String()}, int(p.CircuitsPerAddr), 10 * int(p.CreatesPerAddr),
		rate.Limit(p.CreatesPerAddr)})
}

// params returns the cluster's parameters with defaults filled in.
func (r *Router) params() directory.Params {
	if d, _ := r.cfg.Directory.Current(); d != nil {
		return d.Params.Full()
	}
	return directory.Params{}.Full()
}

// addrOf returns the rate-limiting key of a connection: its IPv4 address, or its IPv6 /64. All connections
// without an IP address share one key.
func addrOf(conn string) netip.Prefix {
	ap, _ := netip.ParseAddrPort(conn)
	a := ap.Addr().Unmap()
	p, _ := a.Prefix(min(a.BitLen(), 64))
	return p
}

// reachedFor is how long a limit that has refused a circuit is reported, and not logged again.
const reachedFor = 5 * time.Minute

// limits counts clients' circuits and create packets.
type limits struct {
	mu      sync.Mutex
	usages  map[holder]*usage
	reached map[string]time.Time // by the name of a limit
}

func newLimits() limits { return limits{usages: map[holder]*usage{}, reached: map[string]time.Time{}} }

type usage struct {
	circuits int
	creates  *rate.Limiter
}

// usageLocked returns the usage under an allowance, which the operator may have changed.
func (l *limits) usageLocked(a allowance, now time.Time) *usage {
	u := l.usages[a.holder]
	if u == nil {
		u = &usage{creates: rate.NewLimiter(a.rate, a.burst)}
		l.usages[a.holder] = u
	}
	u.creates.SetLimitAt(now, a.rate)
	u.creates.SetBurstAt(now, a.burst)
	return u
}

// enter counts a client's new circuit. The caller must pass the result to limits.leave. Errors: Limited, with the name of
// the limit as its detail, and a retry-after unless the client has to close circuits.
func (r *Router) enter(from entry) ([]*usage, error) {
	var set directory.Params
	if d, _ := r.cfg.Directory.Current(); d != nil {
		set = d.Params
	}
	place, refusal := r.limits.enter(allowances(from, set), r.cfg.Now())
	if refusal == nil {
		return place, nil
	}
	if r.limits.noteReached(refusal.Detail) {
		r.cfg.Logger.Warn("clients are refused circuits at a limit", "limit", refusal.Detail)
	}
	return nil, refusal
}

func (l *limits) enter(all []allowance, now time.Time) (place []*usage, refusal *fault.Error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range all {
		u := l.usageLocked(a, now)
		if u.circuits >= a.circuits {
			return nil, &fault.Error{Kind: fault.Limited, Detail: "circuits-per-" + a.kind}
		}
		if u.creates.TokensAt(now) < 1 {
			return nil, &fault.Error{Kind: fault.Limited, Detail: "creates-per-" + a.kind, RetryAfter: time.Second}
		}
		place = append(place, u)
	}
	for _, u := range place {
		u.creates.AllowN(now, 1)
		u.circuits++
	}
	return place, nil
}

// leave releases a circuit. garbage is set if its create packet failed to open.
func (l *limits) leave(place []*usage, garbage bool, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, u := range place {
		u.circuits--
		if garbage {
			for range garbageCost - 1 { // one at a time, because a reservation cannot exceed the burst
				u.creates.ReserveN(now, 1)
			}
		}
	}
}

// noteReached records that a limit has refused a circuit, and reports whether it had not done so recently.
func (l *limits) noteReached(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := time.Since(l.reached[name]) >= reachedFor
	l.reached[name] = time.Now()
	return first
}

// LimitsReached returns the names of the limits that have refused circuits in the last five minutes, in order.
func (r *Router) LimitsReached() []string {
	l := &r.limits
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.reached, func(_ string, at time.Time) bool { return time.Since(at) >= reachedFor })
	return slices.Sorted(maps.Keys(l.reached))
}

// prune deletes the usages that have no circuit and a full token bucket.
func (l *limits) prune(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.usages, func(_ holder, u *usage) bool {
		return u.circuits == 0 && u.creates.TokensAt(now) >= float64(u.creates.Burst())
	})
}
