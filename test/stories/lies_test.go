package stories

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// manyLies is for tests that play minutes for each of many lies. They do not run under -short: one with fewer
// lies runs in any case.
func manyLies(t *testing.T) {
	t.Helper()
	testenv.Slow(t)
}

// storageOf returns the node at the end of a client's newest circuit for a purpose: "inbox", over which it
// follows its own mailbox, or "send". Between two circuits it waits for the next.
func (d *device) storageOf(t *testing.T, purpose string) ident.NodeID {
	t.Helper()
	for range 600 {
		var id ident.NodeID
		age := time.Duration(math.MaxInt64)
		for _, c := range d.Net().Circuits {
			if c.Purpose == purpose && c.Age < age {
				id, age = c.Storage, c.Age
			}
		}
		if !id.IsZero() {
			return id
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatalf("%s has no circuit to %s", d.cfg.Label, purpose)
	return ident.NodeID{}
}

// pushes are what one storage node can do to what it pushes.
var pushes = []hostile.Lie{
	{Name: "a number that is far too high", Push: func(e envelope.Envelope) []envelope.Envelope {
		e.Seq = 1 << 50
		return []envelope.Envelope{e}
	}},
	{Name: "nothing", Push: func(envelope.Envelope) []envelope.Envelope { return nil }},
	{Name: "a time long ago", Push: func(e envelope.Envelope) []envelope.Envelope {
		e.StoredAt = 1
		return []envelope.Envelope{e}
	}},
	{Name: "a time far ahead", Push: func(e envelope.Envelope) []envelope.Envelope {
		e.StoredAt = e.StoredAt.Add(400 * 24 * time.Hour)
		return []envelope.Envelope{e}
	}},
	{Name: "other bytes", Push: func(e envelope.Envelope) []envelope.Envelope {
		e.Body = slices.Clone(e.Body)
		e.Body[len(e.Body)/2] ^= 1
		return []envelope.Envelope{e}
	}},
	{Name: "everything twice", Push: func(e envelope.Envelope) []envelope.Envelope {
		again := e
		again.Seq++
		return []envelope.Envelope{e, again}
	}},
}

// TestNodeThatLiesToTheInboxOnlyDelays has the storage node that a client follows lie about what comes, once
// about everything and once about one message among others.
func TestNodeThatLiesToTheInboxOnlyDelays(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	manyLies(t)
	liar := &hostile.Liar{}
	swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 1, Storage: liar.Storage}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		alice.writes(t, bob.id(), "first")
		bob.gets(t, "first")
		want := []string{"first"}
		for _, lie := range pushes {
			for _, among := range []bool{false, true} {
				liar.Lie(bob.storageOf(t, "inbox"), lie)
				for i := range 3 {
					text := fmt.Sprintf("%s, %v: %d", lie.Name, among, i)
					want = append(want, text)
					alice.stored(t, alice.writes(t, bob.id(), text))
					time.Sleep(time.Second)
					if among {
						liar.Lie(ident.NodeID{}, hostile.Lie{})
					}
				}
				time.Sleep(3 * time.Minute)
				slices.Sort(want)
				got := []string{}
				for range 10 { // the longer nothing comes, the less often another replica is asked
					if got = bob.texts(t, alice.id().String()); len(got) >= len(want) {
						break
					}
					time.Sleep(time.Minute)
				}
				slices.Sort(got)
				if !slices.Equal(got, want) {
					t.Errorf("a node pushed %s (among others: %v): bob has %q, want %q", lie.Name, among, got, want)
					want = got
				}
				liar.Lie(ident.NodeID{}, hostile.Lie{})
			}
		}
		alice.writes(t, bob.id(), "in the end")
		bob.gets(t, "in the end")
	})
}

// answers are what one storage node can say of a store instead of passing it on.
func answers() []hostile.Lie {
	claim := func(name string, r envelope.Result) hostile.Lie {
		return hostile.Lie{Name: name, Answer: func(q *envelope.Request,
			honest func() *envelope.Response) *envelope.Response {
			if q.ReadOnly() {
				return honest()
			}
			resp := &envelope.Response{Failed: -1, Results: make([]envelope.Result, len(q.Ops))}
			for i := range resp.Results {
				resp.Results[i] = r
			}
			if r.Err != nil {
				resp.Failed, resp.Results = 0, resp.Results[:1]
			}
			return resp
		}}
	}
	refuse := func(kind fault.Kind) hostile.Lie {
		e := fault.New(kind, "", "made up")
		e.RetryAfter, e.Head = 49*24*time.Hour, 1<<40
		return claim("the refusal "+kind.Error(), envelope.Result{Err: e})
	}
	return []hostile.Lie{
		claim("that it is stored", envelope.Result{Seq: 7, Expiry: 1}),
		refuse(fault.Denied), refuse(fault.Invalid), refuse(fault.NotFound), refuse(fault.Limited),
		refuse(fault.Unauthenticated), refuse(fault.Exists),
		refuse(fault.WrongSwarm), refuse(fault.Unavailable), refuse(fault.Corrupt), refuse(fault.Internal),
	}
}

// TestNodeThatLiesToSendersOnlyDelays has the storage node that a client sends to keep messages to itself.
func TestNodeThatLiesToSendersOnlyDelays(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	manyLies(t)
	liar := &hostile.Liar{}
	swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 1, Storage: liar.Storage}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		alice.writes(t, bob.id(), "first")
		bob.gets(t, "first")
		for _, lie := range answers() {
			liar.Lie(alice.storageOf(t, "send"), lie)
			sent := alice.writes(t, bob.id(), lie.Name)
			time.Sleep(2 * time.Minute)
			got := bob.texts(t, alice.id().String())
			if !slices.Contains(got, lie.Name) {
				t.Errorf("a node said %s: bob has %q", lie.Name, got)
			}
			if r := alice.stored(t, sent); liar.Told() == 0 {
				t.Errorf("%s: %+v went past the node that lies", lie.Name, r)
			}
		}
		liar.Lie(ident.NodeID{}, hostile.Lie{})
		alice.writes(t, bob.id(), "in the end")
		bob.gets(t, "in the end")
	})
}

// TestNodeThatKeepsGroupMessagesOnlyDelays has each storage node that a member uses acknowledge messages to a
// group and keep them to itself.
func TestNodeThatKeepsGroupMessagesOnlyDelays(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	liar := &hostile.Liar{}
	swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 1, Storage: liar.Storage}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		bob.knows(t, alice)
		band := alice.founds(t, bob)
		lies := 0
		for i, c := range alice.Net().Circuits {
			liar.Lie(c.Storage, answers()[0])
			text := fmt.Sprint("message ", i)
			alice.writes(t, band, text)
			time.Sleep(2 * time.Minute)
			if got := bob.texts(t, band.String()); !slices.Contains(got, text) {
				t.Errorf("%s was kept by a node: bob has %q", text, got)
			}
			lies += liar.Told()
		}
		if lies == 0 {
			t.Error("everything went past the node that lies")
		}
	})
}

// TestNodeThatLiesToAGroupOnlyDelays has the storage nodes that a member uses lie about what comes.
func TestNodeThatLiesToAGroupOnlyDelays(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	manyLies(t)
	liar := &hostile.Liar{}
	swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 1, Storage: liar.Storage}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		bob.knows(t, alice)
		band := alice.founds(t, bob)
		var want []string
		for _, lie := range pushes {
			for i := range 2 {
				for _, c := range bob.Net().Circuits {
					liar.Lie(c.Storage, lie)
					text := fmt.Sprintf("%s, %d %s", lie.Name, i, c.Storage.Short())
					want = append(want, text)
					alice.stored(t, alice.writes(t, band, text))
				}
			}
			liar.Lie(ident.NodeID{}, hostile.Lie{})
			time.Sleep(3 * time.Minute)
			got := bob.texts(t, band.String())
			for _, text := range want {
				if !slices.Contains(got, text) {
					t.Errorf("a node pushed %s: bob has no %q", lie.Name, text)
				}
			}
			want = nil
		}
	})
}

// TestNodeThatLiesAboutRequestsOnlyDelays has the storage nodes that an admin uses lie about who asks to
// join.
func TestNodeThatLiesAboutRequestsOnlyDelays(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	manyLies(t)
	liar := &hostile.Liar{}
	swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 1, Storage: liar.Storage}, func(t *testing.T, w *swarmtest.World) {
		alice := create(t, w, "alice")
		name := "band"
		g, err := alice.CreateGroup(patient(t), client.GroupInfo{Name: &name}, client.GroupShared)
		must(t, "create group", err)
		link, err := alice.Group(g.ID).CreateLink(patient(t), time.Now().Add(20*24*time.Hour), len(pushes), 0)
		must(t, "make link", err)
		for i, lie := range pushes {
			if lie.Name == "nothing" {
				continue // it takes an hour, which package closed plays without nodes
			}
			circuits := alice.Net().Circuits
			liar.Lie(circuits[i%len(circuits)].Storage, lie)
			who := create(t, w, fmt.Sprint("guest ", i))
			_, err := who.JoinGroup(patient(t), link.Link)
			must(t, "ask to join", err)
			time.Sleep(3 * time.Minute)
			liar.Lie(ident.NodeID{}, hostile.Lie{})
			who.sees(t, g.ID, "in although a node said "+lie.Name, is(client.GroupJoined))
			who.stop()
		}
	})
}
