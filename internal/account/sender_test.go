package account

import (
	"crypto/rand"
	"errors"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A correspondent holds Bob's pinned chain of Alice.
type correspondent struct {
	*world
	pinned *Chain
	logged ident.Generation
}

// read applies the first n entries of Alice's log.
func (c *correspondent) read(t *rapid.T, n int) {
	log, _ := Log{}.Follow(c.alice.id, OpenCerts(c.alice.id, c.alice.box.in(envelope.Certs)[:n]))
	chain, _, err := log.Settle(c.pinned, c.logged, unixms.Of(c.now))
	if err != nil {
		t.Fatal(err)
	}
	c.pin(chain)
	c.logged = max(c.logged, chain.Common(log.Last()))
}

func (c *correspondent) pin(chain *Chain) {
	if c.pinned != nil {
		c.logged = min(c.logged, chain.Common(c.pinned))
	}
	c.pinned = chain
}

// verifies reports whether a message that s stores now counts as Alice's.
func (c *correspondent) verifies(s *State, seen ident.Generation) bool {
	in, err := c.bob.devices[0].Open(c.alice.send(s, c.bob, "x", seen, c.now), func(ident.AccountID) *Chain { return c.pinned })
	if err != nil || !in.Verified {
		return false
	}
	c.pin(in.Chain)
	return true
}

// Whatever a stolen device has sent before, a read of the log gives the owner's mail its standing and ends the thief's.
func TestRemovedDeviceLosesToTheLog(t *testing.T) {
	testenv.Extended(t)
	rapid.Check(t, func(rt *rapid.T) {
		c := &correspondent{world: newWorld(t)}
		owner, stolen := c.alice.devices[0], c.alice.link("stolen", c.now)
		offline := *c.alice.box
		offline.envs = slices.Clone(offline.envs)
		side := &person{t: t, id: c.alice.id, box: &offline}
		logLength := func() int { return len(c.alice.box.in(envelope.Certs)) }
		seen := func() ident.Generation { return ident.Generation(rapid.IntRange(0, 4).Draw(rt, "seen")) }
		meddle := func() {
			for _, step := range rapid.SliceOfN(rapid.IntRange(0, 4), 0, 6).Draw(rt, "steps") {
				switch step {
				case 0, 1:
					side.rotate(stolen, Rotation{}, c.now)
					c.verifies(stolen, seen())
				case 2:
					c.alice.rotate(owner, Rotation{}, c.now)
				case 3:
					c.verifies(owner, seen())
				case 4:
					c.read(rt, rapid.IntRange(1, logLength()).Draw(rt, "entries"))
				}
			}
		}
		meddle()
		gone := []ident.DeviceID{stolen.Device()}
		if rapid.Bool().Draw(rt, "lost") {
			change, key, err := owner.Expel(rand.Reader, c.alice.root(), gone, c.now)
			if err != nil {
				rt.Fatal(err)
			}
			c.alice.commit(owner, change, key, c.now)
			c.now = c.now.Add(time.Millisecond)
		} else {
			c.alice.rotate(owner, Rotation{Remove: gone}, c.now)
			c.now = c.now.Add(SenderGrace)
		}
		meddle()
		c.read(rt, logLength())
		for range 2 {
			if c.verifies(stolen, seen()) {
				rt.Fatalf("the stolen generation %d is verified", stolen.G())
			}
			if !c.verifies(owner, seen()) {
				rt.Fatalf("the owner's generation %d is not verified by %d", owner.G(), c.pinned.G())
			}
			side.rotate(stolen, Rotation{}, c.now)
			c.read(rt, rapid.IntRange(1, logLength()).Draw(rt, "rolled back to"))
		}
	})
}

func TestGenerationCountsForADayAfterItsRotation(t *testing.T) {
	w := newWorld(t)
	owner, lagging := w.alice.devices[0], w.alice.link("lagging", w.now)
	w.alice.rotate(owner, Rotation{}, w.now)
	for after, want := range map[time.Duration]bool{0: true, 24*time.Hour - time.Millisecond: true, 24 * time.Hour: false} {
		in, err := w.bob.devices[0].Open(w.alice.send(lagging, w.bob, "x", 0, w.now.Add(after)),
			func(ident.AccountID) *Chain { return owner.chain })
		if err != nil || in.Verified != want || in.Late == want {
			t.Errorf("after %s: got %+v, %v, want verified %t", after, in, err, want)
		}
	}
	if in, err := owner.Open(w.alice.send(lagging, w.alice, "x", 0, w.now), nobody); err != nil || in.Verified {
		t.Errorf("mail to the own account: got %+v, %v, want it unverified at once", in, err)
	}
}

func TestLogSettlesThePinnedChain(t *testing.T) {
	f := newForge(t, 1)
	now := unixms.Of(testStart).Add(100 * time.Hour)
	c1 := f.genesis()
	c2, other2 := f.rotate(c1), f.cert(CertRotate, 2, c1, ptr(f.gen(1)), f.root)
	recovery := func(g ident.Generation, age time.Duration) *Cert {
		c := *f.recover(c2)
		c.G, c.Created = g, now.Add(-age)
		signed, err := newCert(c, nil, f.root)
		if err != nil {
			t.Fatal(err)
		}
		return signed
	}
	r3, r4, mark := recovery(3, 2*time.Hour), recovery(4, time.Hour), recovery(lastGeneration, 3*time.Hour)
	high, postdated := recovery(1000, 3*time.Hour), recovery(1000, -time.Hour)
	for _, tt := range []struct {
		name   string
		pinned []*Cert
		logged ident.Generation
		log    []*Cert
		want   *Cert // nil: ErrForked
	}{
		{"a rotation from mail gives way", []*Cert{c1, other2}, 1, []*Cert{c1, c2}, c2},
		{"a logged rotation does not", []*Cert{c1, other2}, 2, []*Cert{c1, c2}, nil},
		{"except to a recovery", []*Cert{c1, other2}, 2, []*Cert{c1, c2, r3}, r3},
		{"a shorter log changes nothing", []*Cert{c1, c2}, 1, []*Cert{c1}, c2},
		{"a stray entry is skipped", []*Cert{c1}, 1, []*Cert{c1, f.rotate(other2), c2}, c2},
		{"a log from before any recovery", []*Cert{r4}, 0, []*Cert{c1, c2}, r4},
		{"a log from before the last recovery", []*Cert{r4}, 0, []*Cert{c1, c2, r3}, r4},
		{"an earlier recovery from mail", []*Cert{high}, 0, []*Cert{c1, c2, r3}, r3},
		{"a postdated recovery from mail", []*Cert{postdated}, 0, []*Cert{c1, c2, r3}, r3},
		{"a logged recovery of a higher generation", []*Cert{high}, 1000, []*Cert{c1, c2, r3}, high},
		{"a deletion is final", []*Cert{mark}, 0, []*Cert{c1, c2, r3}, mark},
		{"a deletion ends any chain", []*Cert{r4}, 4, []*Cert{c1, mark}, mark},
	} {
		var entries []LoggedCert
		for _, c := range tt.log {
			entries = append(entries, LoggedCert{Cert: c})
		}
		log, _ := Log{}.Follow(f.id, entries)
		got, _, err := log.Settle(&Chain{certs: tt.pinned}, tt.logged, now)
		if tt.want == nil && !errors.Is(err, ErrForked) || tt.want != nil && (err != nil || got.Head() != tt.want) {
			t.Errorf("%s: got %v, %v", tt.name, got, err)
		}
	}
	if _, _, err := (&Chain{certs: []*Cert{r3}}).Extend([]*Cert{high}); err == nil {
		t.Error("mail brings a displaced recovery back")
	}
}
