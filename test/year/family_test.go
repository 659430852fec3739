package year

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	uses "github.com/starling-swarm/starling/internal/testkit/habit"
)

// habit is how a device is used.
type habit struct {
	rest   int           // days after a visit in which it is not opened
	visits int           // on a day on which it is
	length time.Duration // 0: a visit consists of two commands
}

func (h habit) runsCommands() bool { return h.length == 0 }

// commandTime is the time online for which a command counts, however soon it ends.
const commandTime = 10 * time.Second

var (
	daily    = habit{0, 1, time.Minute}
	glances  = habit{0, 3, 8 * time.Second}
	moments  = habit{0, 3, uses.GlanceTime}
	commands = habit{0, 1, 0}
	weekly   = habit{7, 1, time.Minute}
	monthly  = habit{28, 1, 2 * time.Minute}
	inDrawer = habit{directory.DefaultKeepDays, 1, 2 * time.Minute}
)

// A relative is a person's devices and holidays.
type relative struct {
	name     string
	habits   []habit
	holidays []span
}

var family = []relative{
	{"mother", []habit{daily, weekly}, []span{{190, 212}}},
	{"father", []habit{glances}, []span{{190, 212}}},
	{"daughter", []habit{daily}, []span{{95, 170}}},
	{"son", []habit{daily, inDrawer}, nil},
	{"grandmother", []habit{monthly}, nil},
	{"aunt", []habit{weekly}, []span{{40, 62}, {300, 335}}},
	{"uncle", []habit{inDrawer}, nil},
	{"cousin", []habit{daily}, nil},
}

// hurried are the relatives whose devices never keep running. Their many starts cost as much as all the others.
var hurried = []relative{
	{"nephew", []habit{commands, commands}, nil},
	{"niece", []habit{moments}, nil},
}

// span is the days from first to before end.
type span struct{ first, end int }

type person struct {
	name     string
	id       ident.AccountID
	phrase   string
	holidays []span
	devices  []*device

	backupBytes int64 // as a device last showed them
	lostPhoneOn int   // the day since which the person has no device; 0: none
}

type device struct {
	*client.Client // nil while it is closed
	owner          *person
	habit          habit
	cfg            client.Config
	stop           func()
	awaited        []string // the beginnings of the notices that its running visit may show

	lastDay   int           // on which it was open
	dayBefore int           // the last such day before that
	opened    time.Time     // when the running visit began
	online    time.Duration // in all visits that have ended
}

func (y *year) person(name string) *person {
	return y.people[slices.IndexFunc(y.people, func(p *person) bool { return p.name == name })]
}

func (y *year) devices() (all []*device) {
	for _, p := range y.people {
		all = append(all, p.devices...)
	}
	return all
}

// patient returns a context for a call that may wait for the cluster.
func (y *year) patient() context.Context {
	ctx, cancel := context.WithTimeout(y.t.Context(), 2*time.Minute)
	y.t.Cleanup(cancel)
	return ctx
}

// found creates the accounts and the family's group, on the only day on which everyone is online.
func (y *year) found() {
	for _, row := range slices.Concat(family, y.further) {
		p := &person{name: row.name, holidays: row.holidays}
		y.people = append(y.people, p)
		first := y.addDevice(p, row.habits[0])
		c, phrase, err := client.Create(y.patient(), first.cfg, p.name)
		y.must("create "+p.name, err)
		p.id, p.phrase = c.Account().ID, phrase
		first.run(y, c)
		for _, h := range row.habits[1:] {
			y.link(first, h)
		}
	}
	for _, p := range y.people {
		for _, other := range y.people {
			if other != p {
				_, err := p.devices[0].AddContact(y.patient(), other.id, "")
				y.must("add a contact", err)
			}
		}
	}
	time.Sleep(time.Minute)
	members := []string{"father", "daughter", "son", "grandmother", "aunt", "uncle"}
	for _, row := range y.further {
		members = append(members, row.name)
	}
	y.createGroup(y.people[0].devices[0], "family", members...)
	y.foundStreet("mother", "son", "grandmother", "uncle")
	y.must("turn the backup on", y.person("cousin").devices[0].Backup().TurnOn(y.patient()))
	time.Sleep(time.Minute)
	for _, d := range y.devices() {
		d.close(y)
	}
}

// meet starts the device of somebody outside the family, who becomes a contact of the owners of some running devices.
func (y *year) meet(name string, others ...*device) *device {
	p := &person{name: name}
	d := y.addDevice(p, daily)
	c, phrase, err := client.Create(y.patient(), d.cfg, name)
	y.must("create the "+name, err)
	p.id, p.phrase = c.Account().ID, phrase
	d.run(y, c)
	for _, other := range others {
		_, err = d.AddContact(y.patient(), other.owner.id, "")
		y.must("add a contact of the "+name, err)
		_, err = other.AddContact(y.patient(), p.id, "")
		y.must("add the "+name, err)
	}
	return d
}

func (y *year) addDevice(p *person, h habit) *device {
	name := p.name + "-" + string(rune('1'+len(p.devices)))
	d := &device{owner: p, habit: h, lastDay: y.today(), cfg: client.Config{Dir: y.t.TempDir(),
		Cluster: y.world.ClusterFile(), Label: name, Dial: y.world.Dialer(name), DownloadSize: client.DefaultDownloadSize,
		Logger: slog.New(slog.NewTextHandler(alarms{y, name}, &slog.HandlerOptions{Level: slog.LevelWarn}))}}
	p.devices = append(p.devices, d)
	return d
}

// alarms fails the test when a device logs a warning.
type alarms struct {
	y      *year
	device string
}

func (a alarms) Write(p []byte) (int, error) {
	a.y.t.Errorf("day %d: %s warns: %s", a.y.today(), a.device, p)
	return len(p), nil
}

// link links a new device to that of a running one, and leaves it running.
func (y *year) link(to *device, h habit) *device {
	d := y.addDevice(to.owner, h)
	ctx := y.patient()
	c, err := client.Join(ctx, d.cfg, client.JoinOptions{OnInvite: func(text string, _ ident.DeviceID) {
		go func() {
			if _, err := to.LinkDevice(ctx, text); err != nil {
				y.t.Errorf("link %s: %v", d.cfg.Label, err)
			}
		}()
	}})
	y.must("link "+d.cfg.Label, err)
	d.run(y, c)
	return d
}

// visitsToday reports whether the device is opened today. It always is if it would otherwise be away for longer than
// keep-days, counting the hours of both days.
func (d *device) visitsToday(y *year, next int) bool {
	today := y.today()
	if d.owner.lostPhoneOn != 0 {
		return false
	}
	if next-d.lastDay >= directory.DefaultKeepDays {
		return true
	}
	away := slices.ContainsFunc(d.owner.holidays, func(s span) bool { return s.first <= today && today < s.end })
	return !away && today-d.lastDay >= d.habit.rest
}

// visit opens the device for as long as its habit says, and calls use after a look at the screen.
func (d *device) visit(y *year, use func()) {
	if d.habit.runsCommands() {
		d.command(y, uses.Read, func() {})
		d.command(y, []uses.Use{uses.Send, uses.Change}[y.rng.IntN(2)], use)
		return
	}
	d.open(y)
	time.Sleep(d.habit.length / 4)
	use()
	time.Sleep(d.habit.length * 3 / 4)
	d.close(y)
}

// command opens the device for one command.
func (d *device) command(y *year, kind uses.Use, operation func()) {
	c, err := client.Open(d.cfg)
	y.must("open "+d.cfg.Label, err)
	d.watch(y, c, func() error { return nil })
	y.must("run a command on "+d.cfg.Label, kind.Run(y.t.Context(), c, func() error {
		operation()
		return nil
	}))
	d.online += max(commandTime-time.Since(d.opened), 0)
	d.close(y)
}

func (d *device) open(y *year) {
	if d.Client == nil {
		c, err := client.Open(d.cfg)
		y.must("open "+d.cfg.Label, err)
		d.run(y, c)
	}
}

// run runs a client until close.
func (d *device) run(y *year, c *client.Client) {
	ctx, cancel := context.WithCancel(y.t.Context())
	ended := make(chan error, 1)
	d.watch(y, c, func() error {
		cancel()
		return <-ended
	})
	go func() { ended <- c.Run(ctx) }()
}

// watch fails the test for each warning that a client shows until close, which calls end to stop it.
func (d *device) watch(y *year, c *client.Client, end func() error) {
	ctx, cancel := context.WithCancel(y.t.Context())
	events, watched := c.Events(), make(chan struct{})
	var notices []string
	go func() {
		defer close(watched)
		for e, err := events.Next(ctx); err == nil; e, err = events.Next(ctx) {
			if e.Kind == client.EventNotice && e.Message == nil { // not a line of a chat
				notices = append(notices, e.Text)
			}
		}
	}()
	d.Client, d.opened = c, time.Now()
	d.stop = func() {
		cancel()
		<-watched
		for _, text := range notices {
			awaited := slices.ContainsFunc(d.awaited, func(start string) bool { return strings.HasPrefix(text, start) })
			if !awaited && !d.isDueWarning(y, text) && !y.tellsOfAbandonment(text) {
				y.t.Errorf("day %d: %s shows a notice: %s", y.today(), d.cfg.Label, text)
			}
		}
		if err := end(); err != nil {
			y.t.Errorf("day %d: %s: %v", y.today(), d.cfg.Label, err)
		}
		if err := c.Close(); err != nil {
			y.t.Errorf("close %s: %v", d.cfg.Label, err)
		}
		d.Client, d.stop, d.awaited = nil, func() {}, nil
	}
	y.t.Cleanup(func() { d.stop() })
}

// isDueWarning reports whether a notice warns of another of the owner's devices that is in its last week of absence.
func (d *device) isDueWarning(y *year, notice string) bool {
	return slices.ContainsFunc(d.owner.devices, func(other *device) bool {
		return strings.HasPrefix(notice, fmt.Sprintf("your device %q has been offline", other.cfg.Label)) &&
			other.absence(y) >= directory.DefaultKeepDays-7
	})
}

// absence returns the days for which the device was last away, if it came back today, or has been away so far.
func (d *device) absence(y *year) int {
	if d.lastDay == y.today() {
		return d.lastDay - d.dayBefore
	}
	return y.today() - d.lastDay
}

// close checks what the device shows, and closes it without waiting for anything, as a phone does.
func (d *device) close(y *year) {
	d.online += time.Since(d.opened)
	if d.lastDay != y.today() {
		d.dayBefore = d.lastDay
	}
	d.lastDay, d.opened = y.today(), time.Now()
	y.observe(d)
	d.stop()
}

// onlineSoFar returns the device's time online, including the running visit.
func (d *device) onlineSoFar() time.Duration {
	if d.Client == nil {
		return d.online
	}
	return d.online + time.Since(d.opened)
}
