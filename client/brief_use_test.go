package client_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/node/webpush/pushtest"
	"github.com/starling-swarm/starling/internal/testkit/habit"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// These tests check the promises about time in SECURITY.md and docs/reference/limits.md for people whose devices never keep
// running. Each device is used once a day. The promises are in brief_promises_test.go.

func TestPromisesAboutTimeHoldForBriefUse(t *testing.T) {
	testenv.Extended(t)
	liveBriefly(t, briefPlan{nodes: 1, keepDays: 14, days: 33, names: []string{"sender", "glancer"}})
}

func TestPromisesAboutTimeHoldForBriefUseBesideIdleDevices(t *testing.T) {
	testenv.Long(t)
	liveBriefly(t, briefPlan{nodes: 1, keepDays: 14, days: 33, names: everyHabit, drawers: true})
}

func TestPromisesAboutTimeHoldForMonthsOfCommandsThroughRelays(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	liveBriefly(t, briefPlan{nodes: 3, keepDays: 90, days: 110, names: []string{"reader", "sender"}, drawers: true})
}

func TestPromisesAboutTimeHoldForMonthsOfGlances(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	liveBriefly(t, briefPlan{nodes: 1, keepDays: 90, days: 110, names: []string{"glancer"}, drawers: true})
}

func TestPromisesAboutTimeHoldForGlancesThroughRelays(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	liveBriefly(t, briefPlan{nodes: 3, delay: 10 * time.Millisecond, keepDays: 90, days: 36, names: []string{"glancer"}})
}

// A request takes 400 ms on this cluster, so a glance has time for six in a row. Longer chains continue with the next one.
func TestUpkeepKeepsPaceWithGlancesOnSlowLine(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	liveBriefly(t, briefPlan{nodes: 3, keepDays: 90, days: 60, late: 7, names: []string{"glancer"}})
}

var (
	habits     = map[string]habit.Use{"sender": habit.Send, "reader": habit.Read, "glancer": habit.Glance}
	everyHabit = slices.Sorted(maps.Keys(habits))
)

// A briefPlan must have enough days for a username's renewal, the expiry of a push registration, and an idle device's removal.
type briefPlan struct {
	nodes, keepDays, days int
	delay                 time.Duration // of every link; 0: 50 ms
	late                  int           // days by which the figures of the documents may be exceeded
	names                 []string      // keys of habits
	drawers               bool          // each person has a second account, one of whose two devices is never used
}

// A briefWorld has people who use their devices briefly, and a friend of theirs whose app runs for long enough.
type briefWorld struct {
	briefPlan
	*swarmtest.World
	t      *testing.T
	push   *pushtest.Service
	friend *device
	people []*briefPerson
	today  int

	mu     sync.Mutex
	broken map[string]bool
}

// A briefPerson has an account with two devices, which are never online together.
type briefPerson struct {
	name    string
	use     habit.Use
	id      ident.AccountID
	words   string
	devices []*briefDevice
	besides *briefDevice // of the second account, or nil

	groups  map[string]ident.GroupID // by their admin
	member  briefDevice              // the friend's, in the own group
	browser *pushtest.Browser
	written []string // the texts that its devices have sent

	unreadable bool // a profile could not be examined, which ends the test
}

type briefDevice struct {
	cfg    client.Config
	groups map[string]ident.GroupID
	days   []briefCopy
	late   int // as in briefPlan
}

// A briefCopy is what a device holds after a day's use.
type briefCopy struct {
	keys     *account.State
	document []byte // sealed on that day
	groups   map[string]groupCopy
	devices  []client.Device
	backup   client.Backup
}

func liveBriefly(t *testing.T, plan briefPlan) {
	service := pushtest.New()
	cfg := node.EmbeddedConfig{Nodes: plan.nodes, Swarms: 1, KeepDays: plan.keepDays, PushNetwork: service.Network()}
	swarmtest.Bubble(t, cfg, func(t *testing.T, world *swarmtest.World) {
		w := &briefWorld{briefPlan: plan, World: world, t: t, push: service, broken: map[string]bool{}}
		w.found()
		for w.today = 1; w.today <= plan.days; w.today++ {
			w.liveDay()
		}
		w.friend = w.friend.reopen(t)
		for _, p := range w.people {
			w.checkEnd(p)
		}
	})
}

func (w *briefWorld) config(name string) client.Config {
	return client.Config{Dir: w.t.TempDir(), Cluster: w.ClusterFile(), Label: name, Dial: w.Dialer(name)}
}

// found sets everything up, on the only day on which the devices keep running.
func (w *briefWorld) found() {
	t := w.t
	w.skip(useTime)
	l, err := w.Net.Host("push-service").Listen("tcp", ":443")
	must(t, err)
	w.push.Start(l, w.Net.Host("internet").DialContext)
	t.Cleanup(func() { must(t, w.push.Close()) })
	web := webgate.Defaults()
	web.Host, web.BehindProxy, web.Listen, web.NoApp = "chat.example.net", true, ":7780", true
	must(t, w.SetWeb(patient(t), 0, web))
	must(t, w.SetLimit(t.Context(), "name-stamp-bits", 1))
	w.Net.Shape(memnet.Quality{Delay: cmp.Or(w.delay, 50*time.Millisecond)})

	w.friend, _ = createWith(t, w.config("friend"), "friend")
	running := []*device{w.friend}
	for _, name := range w.names {
		p := &briefPerson{name: name, use: habits[name]}
		w.people = append(w.people, p)
		running = append(running, w.equip(p)...)
	}
	time.Sleep(time.Minute)
	for _, d := range running {
		d.stop()
	}
}

// equip creates the accounts of p, and returns their running devices.
func (w *briefWorld) equip(p *briefPerson) []*device {
	t := w.t
	first, words := createWith(t, w.config(p.name+"-1"), p.name)
	second := linkWith(t, w.config(p.name+"-2"), first, words)
	p.id, p.words = first.id(), words
	approve(t, first, w.friend)

	p.groups = map[string]ident.GroupID{"own": first.group(t, "own").ID, "friend's": w.friend.group(t, "friend's").ID}
	p.devices = []*briefDevice{{cfg: first.cfg, groups: p.groups, late: w.late}, {cfg: second.cfg, groups: p.groups, late: w.late}}
	p.member.late = w.late
	first.let(t, p.groups["own"], w.friend)
	w.friend.let(t, p.groups["friend's"], first)
	must(t, first.Username(p.name).Claim(patient(t), nil))
	must(t, first.Backup().TurnOn(patient(t)))
	state, err := second.WebPush().Get(t.Context())
	must(t, err)
	p.browser = w.push.Subscribe(pushtest.Mozilla, state.Key)
	must(t, second.WebPush().Subscribe(t.Context(), client.WebPushSubscription{Endpoint: p.browser.Endpoint,
		P256DH: p.browser.Public(), Auth: p.browser.Auth[:], Origin: "https://chat.example.net"}))

	if !w.drawers {
		return []*device{first, second}
	}
	besides, words := createWith(t, w.config(p.name+"-besides"), p.name)
	p.besides = &briefDevice{cfg: besides.cfg}
	return []*device{first, second, besides, linkWith(t, w.config(p.name+"-drawer"), besides, words)}
}

// skip lets time pass with the nodes off, and then lets them elect their leaders.
func (w *briefWorld) skip(d time.Duration) {
	w.Off(w.t, d)
	time.Sleep(6 * time.Second)
}

// useTime is the time of day at which the devices are used. Each day's use is dailyLead earlier, so that a random delay after a
// whole number of days never ends on the first of them.
const useTime = 8 * time.Hour

// Every few days the friend sends a message, which disappears between the recipients' next two uses.
const (
	disappearingEvery = 8
	disappearingAfter = 36 * time.Hour
	// The days of that period.
	sentOn, shownOn, goneOn = 1, 2, 3
)

// liveDay uses every device once, and then lets the friend's app run.
func (w *briefWorld) liveDay() {
	t := w.t
	lead := time.Duration(w.today) * dailyLead
	w.skip(time.Until(time.Now().Truncate(day).Add(day + useTime - lead)))

	var people sync.WaitGroup
	for _, p := range w.people {
		people.Go(func() {
			for _, d := range p.devices {
				text := fmt.Sprintf("day %d on %s", w.today, d.cfg.Label)
				p.written = append(p.written, text)
				w.use(p, d, text)
			}
			if p.besides != nil {
				w.use(p, p.besides, "hello")
			}
		})
	}
	people.Wait()
	if slices.ContainsFunc(w.people, func(p *briefPerson) bool { return p.unreadable }) {
		t.FailNow()
	}
	for _, p := range w.people {
		w.checkDay(p)
	}

	w.friend = w.friend.reopen(t)
	if w.today%disappearingEvery == sentOn {
		for _, p := range w.people {
			_, err := w.friend.Send(patient(t), p.id, client.Outgoing{Text: markers[0], Expire: &client.Timer{After: disappearingAfter}})
			must(t, err)
		}
	}
	time.Sleep(15 * time.Second)
	for _, p := range w.people {
		w.checkMember(p)
	}
	w.friend.stop()
}

// use runs a device once, and records what it then holds. Unless it only reads, it sends a text to the friend.
func (w *briefWorld) use(p *briefPerson, d *briefDevice, text string) {
	ctx := w.t.Context()
	c, err := client.Open(d.cfg)
	if err != nil {
		p.unreadable = true
		w.breaks(p, "the profile opens", "%s: %v", d.cfg.Label, err)
		return
	}
	err = p.use.Run(ctx, c, func() error {
		if p.use == habit.Read {
			return nil
		}
		_, err := c.Send(ctx, w.friend.id(), client.Outgoing{Text: text})
		return err
	})
	if err != nil {
		w.breaks(p, "the device works", "%s: %v", d.cfg.Label, err)
	}
	held, err := copyBriefly(ctx, c, d.groups)
	if err := errors.Join(err, c.Close()); err != nil {
		p.unreadable = true
		w.breaks(p, "the profile is readable", "%s: %v", d.cfg.Label, err)
	}
	d.days = append(d.days, held)
}

func copyBriefly(ctx context.Context, c *client.Client, groups map[string]ident.GroupID) (held briefCopy, err error) {
	c.Keys(func(s *account.State) { held.keys, err = account.UnmarshalState(s.Marshal()) })
	if err != nil {
		return held, err
	}
	held.document, err = held.keys.SealDocument(rand.Reader, []byte("today"))
	if err != nil {
		return held, err
	}
	held.groups = map[string]groupCopy{}
	for name, id := range groups {
		loot := c.Steal(id)
		if loot.State() == nil {
			return held, fmt.Errorf("it has no keys of the %s group", name)
		}
		message, err := loot.State().Clone().Seal(rand.Reader, time.Now(), ident.MessageID{1}, []byte("today"))
		if err != nil {
			return held, err
		}
		held.groups[name] = groupCopy{loot, message}
	}
	list, err := c.Devices(ctx)
	if err != nil {
		return held, err
	}
	held.devices = slices.DeleteFunc(list.Devices, func(d client.Device) bool { return d.Status != "active" })
	held.backup, err = c.Backup().Get(ctx)
	return held, err
}

// breaks reports the first time that a promise to a person is broken.
func (w *briefWorld) breaks(p *briefPerson, promise, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if key := strings.Join([]string{p.name, promise}, ": "); !w.broken[key] {
		w.broken[key] = true
		w.t.Errorf("day %d: %s: %s", w.today, key, fmt.Sprintf(format, args...))
	}
}
