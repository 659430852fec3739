package groupchat

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// unasked waits until neither the nodes nor an admin's device have requests to join.
func (d *device) unasked(t *testing.T, id ident.GroupID) {
	t.Helper()
	d.until(t, "nobody asks to join", func() bool {
		nodes, here := d.requests(t, id)
		return nodes+here == 0
	})
}

func TestAnsweredRequestsLeaveTheNodes(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob := create(t, m)
		carol := create(t, m)
		id := alice.group(t, "open evening").ID
		link := alice.link(t, id, 3, 0)
		for _, d := range []*device{bob, carol} {
			d.join(t, link)
			d.in(t, id, "joined", status(Joined))
		}
		alice.in(t, id, "three are members", members(3))
		alice.unasked(t, id)
	})
}

func TestRequestsOfUnknownAccountsAreDropped(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob := create(t, m)
		mallory := create(t, m)
		id := alice.group(t, "open evening").ID
		link, err := alice.MakeLink(patient(t), id, time.Now().Add(12*time.Hour), 3, 0)
		ok(t, "link", err)
		mallory.forgeRequests(t, link, 6)
		bob.join(t, link)
		bob.in(t, id, "joined", status(Joined))
		if nodes, _ := alice.requests(t, id); nodes < 6 {
			t.Errorf("got %d requests at the nodes, want those that may still be somebody's", nodes)
		}
		time.Sleep(2 * time.Hour)
		alice.unasked(t, id)
	})
}

func isSlot(op envelope.Op) bool {
	put, ok := op.(envelope.Store)
	return ok && put.Namespace == envelope.GroupSlots
}

// slowAsks is a network on which the subscription to what is asked of admins comes about only when that is
// read otherwise.
type slowAsks struct {
	core.Network
	read chan struct{}
	once sync.Once
}

func (n *slowAsks) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign core.SignFunc) (*envelope.Response, ident.Path, error) {
	if r, err := envelope.DecodeRequest(b); err == nil {
		for _, op := range r.Ops {
			if get, ok := op.(envelope.Retrieve); ok && slices.Contains(get.Namespaces, envelope.GroupAsk) {
				n.once.Do(func() { close(n.read) })
			}
		}
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

func (n *slowAsks) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte,
	sign core.SignFunc, handle func(envelope.Envelope) error) error {
	if sub, err := envelope.DecodeSubscribe(build()); err == nil && slices.Contains(sub.Namespaces,
		envelope.GroupAsk) {
		select {
		case <-n.read:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return n.Network.Subscribe(ctx, m, build, sign, handle)
}

// TestSyncFetchesRequestsToAdmins: who is online for a moment must not miss those who wait to be let in.
func TestSyncFetchesRequestsToAdmins(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		net := &slowAsks{read: make(chan struct{})}
		cfg := configure(t, m)
		cfg.wrap = func(inner core.Network) core.Network { net.Network = inner; return net }
		alice := createWith(t, cfg)
		bob := create(t, m)
		id := alice.group(t, "open evening").ID
		link := alice.link(t, id, 3, 0)
		bob.join(t, link)
		bob.idle(t) // the request is stored
		alice.sync(t)
		g, err := alice.View(patient(t), id)
		ok(t, "look", err)
		if !members(2)(g) && len(g.Pending) == 0 {
			t.Errorf("nobody waits to be let in, and nobody was: %+v", g)
		}
	})
}

// TestSlotThatAReplicaLacksIsLookedForAgain: the commit may come from a replica that is ahead of the one that
// is asked for the slot.
func TestSlotThatAReplicaLacksIsLookedForAgain(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob, net := refused(t, m)
		id := alice.group(t, "open evening").ID
		link := alice.link(t, id, 3, 0)
		var looks atomic.Int32
		net.refuse(func(r *envelope.Request) error {
			for _, op := range r.Ops {
				if get, ok := op.(envelope.RetrieveKey); ok && get.Namespace == envelope.GroupSlots &&
					looks.Add(1) == 1 {
					return fault.New(fault.NotFound, "test", "not applied yet")
				}
			}
			return nil
		})
		bob.join(t, link)
		bob.in(t, id, "joined", status(Joined))
		if looks.Load() < 2 {
			t.Error("the slot was not looked for twice: this shows nothing")
		}
	})
}

// TestRefusedRequestsAreGrantedOneByOne: one of them may be why the nodes refuse to let several in.
func TestRefusedRequestsAreGrantedOneByOne(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, net := refused(t, m)
		id := alice.group(t, "open evening").ID
		link := alice.link(t, id, 3, 0)
		alice.stop()
		var all []*device
		for range 3 {
			d := create(t, m)
			d.join(t, link)
			d.idle(t) // the request is stored
			all = append(all, d)
		}
		net.refuse(func(r *envelope.Request) error {
			slots := 0
			for _, op := range r.Ops {
				if isSlot(op) {
					slots++
				}
			}
			if slots > 1 {
				return fault.New(fault.Invalid, "test", "one of them is no good")
			}
			return nil
		})
		alice.reopen(t)
		for _, d := range all {
			d.in(t, id, "joined", status(Joined))
		}
	})
}

// TestRejectedRequestsBlockNoOtherJoin: whoever has a link can ask with keys that the nodes take from
// nobody.
func TestRejectedRequestsBlockNoOtherJoin(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, net := refused(t, m)
		bob := create(t, m)
		mallory := create(t, m)
		id := alice.groupOf(t, "open evening", OwnKeys).ID
		link := alice.link(t, id, 3, 0)
		alice.stop()
		mallory.askWithUsedKeys(t, link, 6)
		bob.join(t, link)
		bob.idle(t) // the request is stored
		opened := make(chan struct{})
		var tries atomic.Int32                       // of letting somebody in, until Bob is
		net.refuse(func(r *envelope.Request) error { // nothing
			if slices.ContainsFunc(r.Ops, isSlot) {
				<-opened
				if g, err := alice.View(t.Context(), id); err == nil && !members(2)(g) {
					tries.Add(1)
				}
			}
			return nil
		})
		alice = alice.reopen(t)
		close(opened)
		bob.in(t, id, "joined", status(Joined))
		alice.in(t, id, "Mallory is not in", members(2))
		if got := tries.Load(); got > 4 { // all seven, three, one of Mallory, Bob
			t.Errorf("Bob was let in at the %d. try: the requests that nodes refuse came first", got)
		}
		alice.unasked(t, id)
	})
}

// forgeRequests asks n times to join by a link, each time for an account that does not exist.
func (d *device) forgeRequests(t testing.TB, link Link, n int) {
	t.Helper()
	in := d.invitationAt(t, link)
	for range n {
		pub, _, err := ed25519.GenerateKey(nil)
		ok(t, "make up an account", err)
		nobody := d.core.Me
		copy(nobody[1:], pub)
		keys, err := groups.NewKeys(rand.Reader)
		ok(t, "draw keys", err)
		d.askAs(t, in, nobody, keys)
	}
}

// askWithUsedKeys asks n times to join by a link, with a signing key that the nodes let nobody have: that of
// the invitation.
func (d *device) askWithUsedKeys(t testing.TB, link Link, n int) {
	t.Helper()
	in := d.invitationAt(t, link)
	used := in.RequestSigner().Reveal()
	for range n {
		keys, err := groups.NewKeys(rand.Reader)
		ok(t, "draw keys", err)
		b := keys.Marshal()
		copy(b[1:], used[:])
		keys, err = groups.UnmarshalKeys(b)
		ok(t, "take the invitation's key", err)
		d.askAs(t, in, d.core.Me, keys)
	}
}

func (d *device) invitationAt(t testing.TB, link Link) *groups.Invitation {
	t.Helper()
	l, err := groups.ParseLink(link.Link)
	ok(t, "read link", err)
	in, _, err := d.admin.FetchLink(patient(t), l)
	ok(t, "fetch what the link leads to", err)
	return in
}

// askAs asks to join by an invitation under an ID.
func (d *device) askAs(t testing.TB, in *groups.Invitation, id ident.AccountID, keys *groups.Keys) {
	t.Helper()
	credential, err := d.member.Credential(in.Group, keys.SignPublic())
	ok(t, "make credential", err)
	request, err := in.Request(id, keys, credential)
	ok(t, "make request", err)
	put := envelope.Store{Namespace: envelope.GroupAsk, TTL: 14 * 24 * 3600, Body: request}
	_, _, err = d.member.Request(patient(t), in.Group, member.SeedKey{Seed: in.RequestSigner()}, put)
	ok(t, "store request", err)
}

// requests counts the requests to join that a group's nodes have, and those that this device keeps.
func (d *device) requests(t testing.TB, id ident.GroupID) (nodes, here int) {
	t.Helper()
	var key member.SeedKey
	err := d.core.View(func(tx *store.Tx) error {
		g, err := d.member.Get(tx, id)
		if err == nil {
			seed, _ := g.State.AdminKey()
			key, here = member.SeedKey{Seed: seed}, len(tx.GroupAsks(id))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	resp, _, err := d.member.Request(patient(t), id, key,
		envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.GroupAsk}})
	if err != nil {
		t.Fatal(err)
	}
	return len(resp.Results[0].Envelopes), here
}
