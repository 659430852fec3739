package membership

import (
	"fmt"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A step changes the world, or returns false if it does not apply.
type step struct {
	name string
	do   func(*world) bool
}

func (w *world) say(wants bool, i int) {
	w.wants, w.known = wants, true
	for _, d := range w.devices {
		merged := Merge(w.devices[i].Record, d.Record)
		w.known = w.known && merged.Term == w.devices[i].Term && len(merged.Attempts) == len(w.devices[i].Attempts) &&
			len(merged.Offers) == len(w.devices[i].Offers)
	}
}

func steps() []step {
	all := []step{
		{"admin answers", func(w *world) bool { w.answer(); return true }},
		{"admin removes", func(w *world) bool {
			if w.member != (ID{}) {
				w.remove()
			}
			w.open, w.known = Invitation{}, false
			return true
		}},
	}
	for _, automatic := range []bool{false, true} {
		all = append(all, step{fmt.Sprint("admin invites, automatic ", automatic), func(w *world) bool {
			if w.member != (ID{}) {
				return false
			}
			w.open, w.known = w.invitation(true), false
			for i := range w.devices {
				w.devices[i].Receive(Offer{Invitation: w.open, At: unixms.Time(w.head), ByAdmin: true, Automatic: automatic})
			}
			return true
		}})
	}
	for i := range 3 {
		add := func(name string, do func(w *world, d *device, status Status) bool) {
			all = append(all, step{fmt.Sprint(i, " ", name), func(w *world) bool {
				return !w.devices[i].revoked && do(w, &w.devices[i], w.view(i).Status)
			}})
		}
		add("works", func(w *world, _ *device, _ Status) bool { w.work(i); return true })
		add("sends its record on", func(w *world, _ *device, _ Status) bool { w.send(i, (i+1)%3); return true })
		add("joins", func(w *world, _ *device, status Status) bool {
			switch status {
			case Joined, Waiting:
				return false
			case Invited:
				w.begin(i, w.view(i).Offer.Invitation)
				w.known = false // the invitation may have been withdrawn
			default:
				w.say(true, i)
				w.known = w.known && !w.leaves
				w.begin(i, w.invitation(false))
			}
			return true
		})
		add("declines or leaves", func(w *world, d *device, status Status) bool {
			w.say(false, i)
			switch status {
			case Invited, Waiting:
				w.known = w.known && (d.Term.Joined == w.joined && d.Term.Ended() || w.joined == 0)
				d.Decline(w.local(i), now)
			case Joined:
				w.known = w.known && d.joined == w.joined && w.member != ID{}
				w.leave(i)
			default:
				return false
			}
			return true
		})
	}
	return append(all,
		step{"0 loses its keys", func(w *world) bool { w.devices[0].joined = 0; return true }},
		step{"0 is revoked", func(w *world) bool {
			if w.devices[0].revoked {
				return false
			}
			w.send(0, 1) // a device shares an attempt before it uses it
			w.devices[0].revoked, w.removal, w.known = true, 1, false
			return true
		}})
}

func (w *world) remaining() (all []int) {
	for i, d := range w.devices {
		if !d.revoked {
			all = append(all, i)
		}
	}
	return all
}

func (w *world) exchange() {
	for _, from := range w.remaining() {
		for _, to := range w.remaining() {
			w.send(from, to)
			w.act(to)
		}
	}
}

// settle runs everything until nothing changes, and returns what is wrong then.
func (w *world) settle() error {
	for round, last := 0, ""; last != w.String(); round++ {
		if round == 10 {
			return fmt.Errorf("the devices do not come to rest")
		}
		last = w.String()
		w.exchange()
		for _, i := range w.remaining() {
			w.work(i)
			w.act(i)
		}
		w.answer()
	}
	want := w.view(1).Status
	for _, i := range w.remaining() {
		if got := w.view(i).Status; got != want {
			return fmt.Errorf("device %d is %s, and device 1 is %s", i, got, want)
		}
	}
	member := w.member != ID{}
	switch {
	case member != (want == Joined):
		return fmt.Errorf("the devices are %s, and the log has the account: %t", want, member)
	case want == Waiting, want == Returning:
		return fmt.Errorf("the devices are still %s", want)
	case w.known && w.wants != member:
		return fmt.Errorf("the devices are %s, and the user wanted to join: %t", want, w.wants)
	}
	return nil
}

// idleWait returns a device that waits although it has nothing to do, or -1.
func (w *world) idleWait() int {
	for _, i := range w.remaining() {
		status := w.view(i).Status
		if (status == Waiting || status == Returning) && len(Next(w.devices[i].Record, w.local(i), now)) == 0 {
			return i
		}
	}
	return -1
}

// enumerate runs every history of the given length, and returns the number of distinct states.
func enumerate(t *testing.T, start *world, length int) int {
	type history struct {
		*world
		steps string
	}
	seen, level := map[string]bool{}, []history{{start, ""}}
	for range length {
		var next []history
		for _, h := range level {
			for _, s := range steps() {
				w := h.clone()
				if !s.do(w) {
					continue
				}
				for _, i := range w.remaining() {
					w.act(i)
				}
				state, story := w.String(), h.steps+s.name+"; "
				if seen[state] {
					continue
				}
				seen[state] = true
				if i := w.idleWait(); i >= 0 {
					t.Fatalf("%sdevice %d waits and has no action", story, i)
				}
				if err := w.clone().settle(); err != nil {
					t.Fatalf("%s%v", story, err)
				}
				next = append(next, history{w, story})
			}
		}
		level = next
	}
	return len(seen)
}

// enumerateBoth starts once outside the group and once inside, where fewer steps apply.
func enumerateBoth(t *testing.T, length int) {
	outside := &world{head: 1, keys: 1}
	inside := outside.clone()
	inside.admit(ID{99})
	for i := range inside.devices {
		inside.enter(i)
	}
	n := enumerate(t, outside, length) + enumerate(t, inside, length+1)
	if n < 1000 {
		t.Errorf("got %d states, want at least 1000", n)
	}
	t.Logf("%d states", n)
}

func TestShortHistoriesOfThreeDevicesConverge(t *testing.T) {
	testenv.Slow(t)
	enumerateBoth(t, 3)
}

func TestLongerHistoriesOfThreeDevicesConverge(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	enumerateBoth(t, 5)
}
