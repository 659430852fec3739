// Package paths chooses the nodes of a circuit. The package exists for Starling's own commands, and has no stable API.
//
// Choose draws a middle, an exit and a storage node for a given guard. Sample holds a profile's guards and
// middles, which change rarely because a client that keeps picking new relays soon picks a hostile one. The
// directory, the time and the randomness are all arguments.
//
// A path obeys every rule that the cluster is large enough for. In a small cluster rules are relaxed in a
// fixed order, and the path reports which (docs/internals/threat-model/metadata.md).
package paths

import (
	"net/netip"
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// Rules is a set of path rules.
type Rules uint16

// The rules that may be relaxed, in this order. The last two are relaxed only as far as
// directory.Directory.ShortestPath allows.
const (
	SharedPrefix    Rules = 1 << iota // two nodes in one /16 (IPv4) or /32 (IPv6)
	SharedOperator                    // two nodes of one operator
	SharedZone                        // two nodes in one zone
	MiddleInSwarm                     // the middle is a replica of the destination's swarm
	ExitInSwarm                       // the exit is such a replica
	GuardInSwarm                      // the guard is such a replica
	GuardInOwnSwarm                   // the guard is a replica of the account's own swarm
	StorageOnPath                     // the storage node is the middle or the exit
	TwoRelays                         // guard, middle and exit are two nodes
	GuardIsStorage                    // the guard is the storage node
	ruleEnd
)

var ruleNotes = map[Rules]reason.Note{
	SharedPrefix:    reason.NoteOf(reason.PathRelated, "two nodes of the path share a network prefix"),
	SharedOperator:  reason.NoteOf(reason.PathRelated, "two nodes of the path have one operator"),
	SharedZone:      reason.NoteOf(reason.PathRelated, "two nodes of the path are in one zone"),
	MiddleInSwarm:   reason.NoteOf(reason.PathStores, "the middle node also stores mailboxes like the destination"),
	ExitInSwarm:     reason.NoteOf(reason.PathStores, "the exit node also stores mailboxes like the destination"),
	GuardInSwarm:    reason.NoteOf(reason.PathStores, "the guard also stores mailboxes like the destination"),
	GuardInOwnSwarm: reason.NoteOf(reason.PathStores, "the guard also stores this account's mailbox"),
	StorageOnPath:   reason.NoteOf(reason.PathStores, "the node that stores the destination is also a hop of the path"),
	TwoRelays:       reason.NoteOf(reason.PathShort, "the path has fewer than three relays"),
	GuardIsStorage:  reason.NoteOf(reason.PathExposed, "one node sees both this device's address and the destination"),
}

// Words returns the texts of Notes.
func (r Rules) Words() []string { return reason.Texts(r.Notes()) }

// Notes describes each broken rule for users.
func (r Rules) Notes() []reason.Note {
	var out []reason.Note
	for b := Rules(1); b < ruleEnd; b <<= 1 {
		if r&b != 0 {
			out = append(out, ruleNotes[b])
		}
	}
	return out
}

// Path is the four nodes of a circuit.
type Path struct {
	Guard, Middle, Exit, Storage ident.NodeID
	Broken                       Rules // the rules that the cluster was too small for
}

// Hops returns the nodes in order.
func (p Path) Hops() [4]ident.NodeID {
	return [4]ident.NodeID{p.Guard, p.Middle, p.Exit, p.Storage}
}

// Query specifies the path to choose.
type Query struct {
	Directory *directory.Directory
	Period    uint32         // of onion keys; nodes without a key for it are skipped
	Guard     ident.NodeID   // chosen by the caller
	Swarm     []ident.NodeID // replicas of the destination's swarm
	Own       []ident.NodeID // replicas of the account's own swarm
	Middles   []ident.NodeID // preferred middles; may be empty
	Storage   ident.NodeID   // the replica to end at; zero: any of Swarm

	// Avoid, if not nil, reports nodes not to use as middle or exit (RoleRelay) or, unless Storage is set, as
	// the storage node (RoleStorage).
	Avoid func(ident.NodeID, directory.Role) bool
	// AvoidLink, if not nil, reports nodes not to use one after the other in a path of three relays.
	AvoidLink func(from, to ident.NodeID) bool
}

// relaxable lists the rules that the choice of middle, exit and storage node can break, in the order in which
// they are relaxed. Rules that depend on the guard alone are fixed by the query.
var relaxable = [...]Rules{SharedPrefix, SharedOperator, SharedZone, MiddleInSwarm,
	ExitInSwarm, StorageOnPath}

// Random is a source of random numbers, such as a *rand.Rand of math/rand/v2. The caller must seed it
// unpredictably.
type Random interface {
	IntN(n int) int
	Int64N(n int64) int64
	Shuffle(n int, swap func(i, j int))
}

// Choose draws a path that breaks as few rules as the nodes allow. Errors: NotFound (the guard is not
// listed), Unavailable (there is no path).
func Choose(r Random, q Query) (Path, error) {
	c, err := newChooser(r, q)
	if err != nil {
		return Path{}, err
	}
	var allowed Rules
	for level := 0; ; level++ {
		if p, ok := c.find(allowed); ok {
			p.Broken = c.broken(p)
			return p, nil
		}
		if level == len(relaxable) {
			if p, ok := c.short(); ok {
				p.Broken = c.broken(p)
				return p, nil
			}
			return Path{}, fault.New(fault.Unavailable, "choose path",
				"%d relays and %d storage nodes besides the guard leave no path",
				len(c.relays), len(c.storage))
		}
		allowed |= relaxable[level]
	}
}

type candidate struct {
	node    *directory.Node
	prefix  netip.Prefix // zero: unknown
	inSwarm bool
}

type chooser struct {
	q               Query
	guard           candidate
	relays, storage []candidate // shuffled
	rng             Random
}

func newChooser(r Random, q Query) (*chooser, error) {
	c := &chooser{q: q, rng: r}
	found := false
	for i := range q.Directory.Nodes {
		n := &q.Directory.Nodes[i]
		k := candidate{n, prefixOf(n), slices.Contains(q.Swarm, n.ID)}
		if n.ID == q.Guard {
			c.guard, found = k, true
			continue
		}
		if !alive(n) {
			continue
		}
		if _, ok := n.OnionKey(q.Period); !ok {
			continue
		}
		serves := func(r directory.Role) bool {
			return n.Roles&r != 0 && (q.Avoid == nil || !q.Avoid(n.ID, r))
		}
		if serves(directory.RoleRelay) {
			c.relays = append(c.relays, k)
		}
		if k.inSwarm && (n.ID == q.Storage || q.Storage.IsZero() && serves(directory.RoleStorage)) {
			c.storage = append(c.storage, k)
		}
	}
	if !found {
		return nil, fault.New(fault.NotFound, "choose path", "guard %s is not in the directory",
			q.Guard.Short())
	}
	r.Shuffle(len(c.relays), func(i, j int) { c.relays[i], c.relays[j] = c.relays[j], c.relays[i] })
	r.Shuffle(len(c.storage), func(i, j int) { c.storage[i], c.storage[j] = c.storage[j], c.storage[i] })
	return c, nil
}

func alive(n *directory.Node) bool {
	return n.State == directory.Alive || n.State == directory.Draining
}

// find returns a path that breaks no rule outside allowed, apart from what the guard breaks alone.
func (c *chooser) find(allowed Rules) (Path, bool) {
	var middles []candidate
	for _, s := range c.storage {
		if !c.apart(allowed, c.guard, s) {
			continue
		}
		for _, e := range c.relays {
			if e.inSwarm && allowed&ExitInSwarm == 0 || !c.apart(allowed, c.guard, e) ||
				!c.hopAndStorage(allowed, e, s) || c.avoids(e, s) {
				continue
			}
			middles = middles[:0]
			preferred := 0
			for _, m := range c.relays {
				if !c.fitsMiddle(allowed, m, e, s) {
					continue
				}
				middles = append(middles, m)
				if slices.Contains(c.q.Middles, m.node.ID) {
					last := len(middles) - 1
					middles[preferred], middles[last] = middles[last], middles[preferred]
					preferred++
				}
			}
			if preferred > 0 {
				middles = middles[:preferred]
			}
			if len(middles) > 0 {
				m := middles[c.rng.IntN(len(middles))]
				return Path{Guard: c.q.Guard, Middle: m.node.ID, Exit: e.node.ID, Storage: s.node.ID}, true
			}
		}
	}
	return Path{}, false
}

// fitsMiddle reports whether a relay may lie between the guard and an exit that leads to a storage node.
func (c *chooser) fitsMiddle(allowed Rules, middle, exit, storage candidate) bool {
	if middle.node.ID == exit.node.ID {
		return false
	}
	if middle.inSwarm && allowed&MiddleInSwarm == 0 {
		return false
	}
	apart := c.apart(allowed, c.guard, middle) && c.apart(allowed, middle, exit) && c.hopAndStorage(allowed, middle, storage)
	return apart && !c.avoids(c.guard, middle) && !c.avoids(middle, exit)
}

func (c *chooser) avoids(from, to candidate) bool {
	return c.q.AvoidLink != nil && c.q.AvoidLink(from.node.ID, to.node.ID)
}

// short returns a path that uses a node more than once, if the directory allows one. The node forwards the
// circuit to itself in process, so the format is that of any other path.
func (c *chooser) short() (Path, bool) {
	g, least := c.q.Guard, c.q.Directory.ShortestPath()
	for _, s := range c.storage {
		// The node is also the middle and the exit, so it must not be avoided as a relay.
		if id := s.node.ID; least <= 2 && slices.Contains(c.relays, s) {
			return Path{Guard: g, Middle: id, Exit: id, Storage: id}, true
		}
	}
	if least <= 1 && c.guard.inSwarm && (c.q.Storage.IsZero() || c.q.Storage == g) {
		return Path{Guard: g, Middle: g, Exit: g, Storage: g}, true
	}
	return Path{}, false
}

func (c *chooser) hopAndStorage(allowed Rules, hop, storage candidate) bool {
	if hop.node.ID == storage.node.ID {
		return allowed&StorageOnPath != 0
	}
	return c.apart(allowed, hop, storage)
}

// apart reports whether two different nodes share nothing that is not allowed.
func (c *chooser) apart(allowed Rules, a, b candidate) bool { return shared(a, b)&^allowed == 0 }

// shared returns the distinctness rules that two different nodes break. Unset attributes never match.
func shared(a, b candidate) (r Rules) {
	if a.prefix.IsValid() && a.prefix == b.prefix {
		r |= SharedPrefix
	}
	if a.node.Operator != "" && a.node.Operator == b.node.Operator {
		r |= SharedOperator
	}
	if a.node.Zone != "" && a.node.Zone == b.node.Zone {
		r |= SharedZone
	}
	return r
}

// broken returns the rules that a path breaks.
func (c *chooser) broken(p Path) (r Rules) {
	var on [4]candidate
	for i, id := range p.Hops() {
		n, _ := c.q.Directory.Node(id)
		on[i] = candidate{n, prefixOf(n), slices.Contains(c.q.Swarm, id)}
		for _, before := range on[:i] {
			if before.node.ID != id {
				r |= shared(before, on[i])
			}
		}
	}
	for i, rule := range [...]Rules{GuardInSwarm, MiddleInSwarm, ExitInSwarm} {
		if on[i].inSwarm {
			r |= rule
		}
	}
	if slices.Contains(c.q.Own, p.Guard) {
		r |= GuardInOwnSwarm
	}
	if p.Storage == p.Middle || p.Storage == p.Exit {
		r |= StorageOnPath
	}
	if p.Middle == p.Exit {
		r |= TwoRelays
	}
	if p.Storage == p.Guard {
		r |= GuardIsStorage
	}
	return r
}

// prefixOf returns the network prefix of a node whose addresses are literal; zero for names.
func prefixOf(n *directory.Node) netip.Prefix {
	for _, a := range addrs(n) {
		bits := 16
		if a.Is6() {
			bits = 32
		}
		if p, err := a.Prefix(bits); err == nil {
			return p
		}
	}
	return netip.Prefix{}
}

func addrs(n *directory.Node) (out []netip.Addr) {
	for _, s := range append([]string{n.PeerAddr}, n.ClientAddrs...) {
		if ap, err := netip.ParseAddrPort(s); err == nil {
			out = append(out, ap.Addr().Unmap())
		}
	}
	return out
}

// Loopback reports whether all literal node addresses are loopback addresses. Path rules are meaningless for
// such a cluster.
func Loopback(d *directory.Directory) bool {
	n := 0
	for i := range d.Nodes {
		for _, a := range addrs(&d.Nodes[i]) {
			if !a.IsLoopback() {
				return false
			}
			n++
		}
	}
	return n > 0
}
