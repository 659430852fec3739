package year

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const (
	day      = 24 * time.Hour
	yearDays = 365
)

// scale is how much of a year is simulated.
type scale struct {
	nodes      int
	activeDays int
	photoBytes int        // on average
	further    []relative // besides the family
}

func TestFamilysYear(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	simulate(t, scale{nodes: 3, activeDays: 60, photoBytes: 100_000, further: hurried}, func(y *year) { y.costs.mustLevelOff(y.t) })
}

func TestFamilysYearInBrief(t *testing.T) {
	testenv.Extended(t)
	simulate(t, scale{nodes: 1, activeDays: 9, photoBytes: 5_000}, func(*year) {})
}

func TestHurriedRelativesYearInBrief(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	simulate(t, scale{nodes: 1, activeDays: 9, photoBytes: 5_000, further: hurried}, func(*year) {})
}

// year is the state of a simulation.
type year struct {
	scale
	t     *testing.T
	rng   *rand.Rand
	world *swarmtest.World
	began time.Time

	people   []*person
	groups   map[string]*group
	pending  []event // those that have not happened yet
	later    []event // those that the running event adds to them
	days     []int   // the active days to come, followed by the day after the last
	messages []*message
	facts    []*fact
	costs    costs
}

// group is a group and the people who have seen themselves join it.
type group struct {
	id      ident.GroupID
	members []*person
	timer   time.Duration // 0: none
}

func (g *group) newMessage(photo []byte) *message {
	m := &message{group: g, readers: withPhones(g.members), photo: photo}
	if g.timer > 0 {
		m.expires = time.Now().Add(g.timer)
	}
	return m
}

// simulate runs a year, and then calls end. It measures the whole process, so nothing may run beside it.
func simulate(t *testing.T, s scale, end func(*year)) {
	swarmtest.SerialBubble(t, node.EmbeddedConfig{Nodes: s.nodes, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		y := &year{scale: s, t: t, rng: testenv.Rand(t), world: w, began: time.Now(), groups: make(map[string]*group),
			pending: slices.Clone(events)}
		w.Net.Shape(memnet.Quality{Delay: 20 * time.Millisecond})
		y.found()
		y.days = y.chooseDays()
		for len(y.days) > 1 {
			y.skipTo(y.days[0])
			y.days = y.days[1:]
			y.liveDay(y.days[0])
			if t.Failed() {
				t.FailNow()
			}
		}
		y.finish()
		end(y)
	})
}

// today returns the number of the day.
func (y *year) today() int { return int(time.Since(y.began) / day) }

// chooseDays returns the active days, followed by the day after the last.
func (y *year) chooseDays() (days []int) {
	step := yearDays / y.activeDays
	for i := range y.activeDays {
		days = append(days, 1+i*step+y.rng.IntN(min(step-1, 5)))
	}
	return append(days, yearDays)
}

// addDay makes a later day an active one.
func (y *year) addDay(number int) {
	if i, active := slices.BinarySearch(y.days, number); !active {
		y.days = slices.Insert(y.days, i, number)
	}
}

// skipTo lets the time until the morning of a day pass, which costs nothing while the nodes are off.
func (y *year) skipTo(number int) {
	morning := y.began.Add(time.Duration(number)*day + 7*time.Hour + time.Duration(y.rng.IntN(600))*time.Minute)
	y.world.Off(y.t, time.Until(morning))
}

// liveDay has the devices visit in turn. next is the following active day.
func (y *year) liveDay(next int) {
	defer y.costs.measureDay(y)()
	y.replacePhones()
	var visitors []*device
	for _, d := range y.devices() {
		if d.visitsToday(y, next) {
			visitors = append(visitors, slices.Repeat([]*device{d}, d.habit.visits)...)
		}
	}
	y.rng.Shuffle(len(visitors), func(i, j int) { visitors[i], visitors[j] = visitors[j], visitors[i] })
	for i, d := range visitors {
		// Now and then the next one comes early.
		if i+1 < len(visitors) && visitors[i+1] != d && !visitors[i+1].habit.runsCommands() && y.rng.IntN(10) == 0 {
			visitors[i+1].open(y)
		}
		d.visit(y, func() {
			y.happen(d)
			if d.owner.lostPhoneOn == 0 {
				y.act(d)
			}
		})
	}
}

// finish lets each device have its say and hear the others', one at a time, and then checks what they have offline.
func (y *year) finish() {
	y.skipTo(yearDays)
	for range 3 { // messages, their receipts, and the arrival of those
		for _, d := range y.devices() {
			for since := d.online; d.online < since+allowance; {
				d.visit(y, func() {})
			}
		}
	}
	for _, e := range y.pending {
		y.t.Errorf("%s never happened", e.name)
	}
	for _, f := range y.facts {
		if f.due == nil {
			y.t.Errorf("%s: the nodes never got it", f.what)
		}
	}
	for i := range y.world.Nodes() {
		y.world.Stop(y.t, i)
	}
	files := 0
	states := map[*person]client.SharedState{}
	for _, d := range y.devices() {
		opened, state := d.checkEverything(y)
		files += opened
		if sibling, ok := states[d.owner]; ok && state.Digest() != sibling.Digest() {
			y.t.Errorf("%s differs from its sibling: %q", d.cfg.Label, state.Diff(sibling))
		}
		states[d.owner] = state
	}
	y.t.Logf("%d messages, %d facts, %d files opened on %d devices", len(y.messages), len(y.facts), files,
		len(y.devices()))
}

func (y *year) must(what string, err error) {
	y.t.Helper()
	if err != nil {
		y.t.Fatalf("day %d: %s: %v", y.today(), what, err)
	}
}
