package stories

import (
	"fmt"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestEveryLieOfOneNodeOnlyDelays has one storage node lie about each field of what clients read, while
// people talk, change names and use a group on several devices.
func TestEveryLieOfOneNodeOnlyDelays(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	t.Parallel()
	manyLies(t)
	all := hostile.Every()
	const shares = 2
	for share := range shares {
		t.Run(fmt.Sprint(share+1), func(t *testing.T) {
			liar := &hostile.Liar{}
			swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 1, Storage: liar.Storage}, func(t *testing.T,
				w *swarmtest.World) {
				c := settle(t, w)
				var said []string
				for i := share; i < len(all); i += shares {
					said = append(said, c.beside(t, liar, all[i], i))
				}
				liar.Lie(ident.NodeID{}, hostile.Lie{})
				time.Sleep(6 * time.Minute) // so long it takes at most to miss what no push told of
				c.check(t, said)
			})
		})
	}
}

// company is two people who know each other, one of them with two devices, and their group.
type company struct {
	alice, alice2, bob *device
	group              ident.GroupID
}

func settle(t *testing.T, w *swarmtest.World) *company {
	t.Helper()
	c := &company{alice: create(t, w, "alice"), bob: create(t, w, "bob")}
	c.alice.knows(t, c.bob)
	c.bob.knows(t, c.alice)
	c.alice2 = c.alice.link(t, w, "alice-2")
	c.group = c.alice.founds(t, c.bob)
	c.alice2.sees(t, c.group, "all are in", joined(2))
	return c
}

// beside plays what people do while one node, another one each time, tells a lie.
func (c *company) beside(t *testing.T, liar *hostile.Liar, lie hostile.Lie, n int) (text string) {
	t.Helper()
	circuits := append(c.alice.Net().Circuits, c.bob.Net().Circuits...)
	liar.Lie(circuits[n%len(circuits)].Storage, lie)
	text = fmt.Sprint(n, ": ", lie.Name)
	c.alice.writes(t, c.bob.id(), text)
	c.bob.writes(t, c.alice.id(), text)
	c.alice.writes(t, c.group, text)
	must(t, "set nick", c.alice2.Contact(c.bob.id()).SetNick(patient(t), text))
	time.Sleep(40 * time.Second)
	return text
}

// check wants all that was said, once, on all devices.
func (c *company) check(t *testing.T, said []string) {
	t.Helper()
	for _, d := range []*device{c.alice, c.alice2, c.bob} {
		with := c.bob
		if d == c.bob {
			with = c.alice
		}
		talk, group := d.texts(t, with.id().String()), d.texts(t, c.group.String())
		for _, text := range said {
			if n := count(talk, text); n != 2 {
				t.Errorf("%s: %s has %d of 2 messages", text, d.cfg.Label, n)
			}
			if n := count(group, text); n != 1 {
				t.Errorf("%s: %s has it %d times in the group", text, d.cfg.Label, n)
			}
		}
		if d != c.bob {
			all, err := d.Contacts(t.Context())
			must(t, "read contacts", err)
			if last := said[len(said)-1]; len(all) != 1 || all[0].Nick != last {
				t.Errorf("%s has contacts %+v, want one called %s", d.cfg.Label, all, last)
			}
		}
	}
}

func count(all []string, text string) (n int) {
	for _, s := range all {
		if s == text {
			n++
		}
	}
	return n
}
