package circuit

import (
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// Each group has circuits of its own, so that no node learns which groups a device is in. A guard allows too few
// circuits for that beyond MaxUnshared groups. The groups of one swarm then share those for subscriptions, reads and
// changes. Circuits for sending messages are never shared, and neither are those of any other mailbox.

// MaxUnshared is the number of groups up to which none shares a circuit.
const MaxUnshared = 32

// maxLanes is the number of circuits for the subscriptions of groups. The rest of the pool is for requests.
const maxLanes = 36

// lane identifies a circuit that groups share.
type lane struct {
	swarm         ident.SwarmID
	number        int  // from 1
	subscriptions bool // it carries nothing else
}

// followedGroup is the mailbox of a group that the device follows.
type followedGroup struct {
	storage ident.NodeID // of its last subscription
	shun    ident.NodeID // the replica whose lanes its next subscription avoids; see Elsewhere
}

// FollowGroups declares mailboxes as those of groups, until UnfollowGroup.
func (n *Network) FollowGroups(mailboxes ...ident.MailboxID) {
	n.mu.Lock()
	shared := len(n.groups) > MaxUnshared
	for _, m := range mailboxes {
		if n.groups[m] == nil {
			n.groups[m] = new(followedGroup)
		}
	}
	var unshared []*openCircuit
	for k, s := range n.pool {
		if !shared && len(n.groups) > MaxUnshared && n.ofGroups(k) && k.shared == (lane{}) && s.c != nil {
			unshared = append(unshared, s.c)
		}
	}
	n.mu.Unlock()
	for _, c := range unshared {
		c.end(nil) // the lanes need its place in the pool
	}
}

// UnfollowGroup undoes FollowGroups for one mailbox.
func (n *Network) UnfollowGroup(mailbox ident.MailboxID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.groups, mailbox)
}

// GroupCapacity returns how many groups can be followed at once, each with two subscriptions.
func (n *Network) GroupCapacity() int {
	d := n.Directory()
	if d == nil {
		return MaxUnshared
	}
	subscriptions, mailboxes := d.PerCircuit()
	perLane := min(min(subscriptions, onion.MaxStreams)/2, mailboxes)
	return max(MaxUnshared, (maxLanes-len(d.Swarms))*perLane) // each swarm has a lane that is not full
}

// route returns the key of the circuit for a request, which is k unless that is for a group.
func (n *Network) route(k key) key {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.routeLocked(k)
}

func (n *Network) routeLocked(k key) key { return n.assign(k, false, ident.NodeID{}) }

// subscriptionKey returns the key of the circuit for a subscription. The caller calls release when that has ended.
func (n *Network) subscriptionKey(mailbox ident.MailboxID) (k key, release func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var shun ident.NodeID
	if g := n.groups[mailbox]; g != nil {
		shun, g.shun = g.shun, ident.NodeID{}
	}
	k = n.assign(key{purpose: PurposeInbox, mailbox: mailbox}, true, shun)
	if !k.shared.subscriptions {
		return k, func() {}
	}
	s := n.pool[k]
	s.load++
	return k, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		s.load--
	}
}

func (n *Network) noteSubscription(mailbox ident.MailboxID, storage ident.NodeID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if g := n.groups[mailbox]; g != nil {
		g.storage = storage
	}
}

// ofGroups reports whether the circuit of k follows groups. It is no part of k, because a new group's circuits are built
// before the group is followed. n.mu is held.
func (n *Network) ofGroups(k key) bool {
	return k.shared != (lane{}) || n.groups[k.mailbox] != nil && (k.purpose == PurposeInbox || k.purpose == PurposeCheck)
}

// assign returns k or, if it is a group's and groups share circuits, the key of the first lane that has room and does
// not end at shun. n.mu is held.
func (n *Network) assign(k key, subscription bool, shun ident.NodeID) key {
	mailbox := k.mailbox
	if !n.ofGroups(k) || len(n.groups) <= MaxUnshared || n.view == nil {
		return k
	}
	swarm, ok := n.view.dir.SwarmOf(mailbox)
	if !ok {
		return k
	}
	maxSubscriptions, maxMailboxes := n.view.dir.PerCircuit()
	hasRoom := func(s *slot) bool {
		full := subscription && s.load >= min(maxSubscriptions, onion.MaxStreams)
		shunned := s.current() != nil && s.c.path.Storage == shun
		return !full && !shunned && (s.mailboxes[mailbox] || len(s.mailboxes) < maxMailboxes)
	}
	k.mailbox, k.shared = ident.MailboxID{}, lane{swarm.ID, 1, subscription}
	for n.pool[k] != nil && !hasRoom(n.pool[k]) {
		k.shared.number++
	}
	s := n.slotLocked(k)
	if s.mailboxes == nil {
		s.mailboxes = make(map[ident.MailboxID]bool)
	}
	s.mailboxes[mailbox] = true
	return k
}

// swarmIn returns the swarm at which the circuit of k ends.
func (k key) swarmIn(d *directory.Directory) (*directory.Swarm, bool) {
	if k.shared != (lane{}) {
		return d.Swarm(k.shared.swarm)
	}
	return d.SwarmOf(k.mailbox)
}
