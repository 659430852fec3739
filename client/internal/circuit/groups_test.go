package circuit

import (
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// following returns a network of one swarm that follows some groups, and their mailboxes.
func following(groups int) (*Network, []ident.MailboxID) {
	d := &directory.Directory{Nodes: make([]directory.Node, 1), Swarms: []directory.Swarm{{ID: 1}},
		Slots: []directory.SlotRange{{Last: ident.SlotCount - 1, Swarm: 1}}}
	n := &Network{pool: map[key]*slot{}, groups: map[ident.MailboxID]*followedGroup{}, view: &view{dir: d}}
	mailboxes := make([]ident.MailboxID, groups)
	for i := range mailboxes {
		mailboxes[i] = ident.MailboxID{1, byte(i)}
	}
	n.FollowGroups(mailboxes...)
	return n, mailboxes
}

func TestOnlyManyGroupsShareCircuits(t *testing.T) {
	own := ident.MailboxID{2}
	for _, test := range []struct {
		groups                  int
		subscriptions, requests int // circuits
	}{{32, 32, 32}, {33, 5, 1}, {100, 13, 2}} {
		n, mailboxes := following(test.groups)
		subscriptions, requests, sends := map[key]bool{}, map[key]bool{}, map[key]bool{}
		for _, m := range mailboxes {
			k, _ := n.subscriptionKey(m)
			subscriptions[k] = true
			requests[n.keyFor(PurposeInbox, m)] = true
			sends[n.keyFor(purposeSend, m)] = true
		}
		if len(subscriptions) != test.subscriptions || len(requests) != test.requests || len(sends) != test.groups {
			t.Errorf("%+v: got %d circuits for subscriptions, %d for requests and %d for sending", test,
				len(subscriptions), len(requests), len(sends))
		}
		subscribed, _ := n.subscriptionKey(own)
		for _, k := range []key{subscribed, n.keyFor(PurposeInbox, own), n.route(checkKey(own, ident.NodeID{1}))} {
			if k.mailbox != own || k.shared != (lane{}) {
				t.Errorf("%+v: got key %+v for the account's mailbox", test, k)
			}
		}
	}
}

func TestGroupLeavesTheLaneOfADoubtedReplica(t *testing.T) {
	n, mailboxes := following(40)
	first, release := n.subscriptionKey(mailboxes[0])
	liar := ident.NodeID{7}
	c := &openCircuit{done: make(chan struct{}), life: inboxMin, born: n.pool[first].used, key: first}
	c.path.Storage = liar
	n.pool[first].c = c
	n.noteSubscription(mailboxes[0], liar)
	release()
	n.Elsewhere(mailboxes[0])
	again, _ := n.subscriptionKey(mailboxes[0])
	other, _ := n.subscriptionKey(mailboxes[1])
	if again == first || other != first || !c.usable() {
		t.Errorf("got lane %d for the group and %d for another, want only the first moved", again.shared.number, other.shared.number)
	}
}
