package model

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
)

// A device is a profile and its process. While it is off, its Client is open but does not run, so that users
// can still act on it, as they do without a connection.
type device struct {
	*client.Client // nil once relink has given the profile to another device

	name    string
	account *account
	model   *model
	config  client.Config

	habit string
	visit *visit // the last one since it was turned on, unless it keeps running

	stop  func()         // ends Run; nil while the device is off
	thief *hostile.Thief // has its keys from before its removal, or is nil
	heal  func()         // reconnects it; nil unless it is cut off

	born        time.Time
	parent      *device // the device that linked it, or nil
	formerly    *device // the removed device whose profile it has, or nil
	noHistory   bool
	limitedBy   *device           // the device without history whose limit it has: itself, an ancestor, or nil
	tooOld      map[*message]bool // the history that it was linked without
	excluded    bool              // a recovery removed it
	removedAt   time.Time         // never while it belongs to the account
	mayBeGone   bool              // an attempt to remove it failed, possibly after taking effect
	connected   spans             // it ran and was not cut off
	abandonedAt time.Time         // never while its user may open it again
	online      spans             // it was connected, and the cluster had no fault

	unanswered    spans         // it ran while it was cut off, or the cluster had a fault
	skew          atomic.Int64  // a time.Duration: the error of its clock
	clockAhead    spans         // that error was positive
	furthestAhead time.Duration // its maximum
}

func (d *device) String() string { return d.name }

func (d *device) removed() bool { return !d.removedAt.Equal(never) }

func (d *device) abandoned() bool { return !d.abandonedAt.Equal(never) }

// gone reports whether d will send and fetch nothing more.
func (d *device) gone() bool { return d.removed() || d.abandoned() }

func (d *device) markRemoved() { d.removedAt = earlier(d.removedAt, time.Now()) }

// floor returns the time from which d is to have all messages of its account.
func (d *device) floor() time.Time {
	if d.limitedBy == nil {
		return time.Time{}
	}
	return d.limitedBy.born.Add(linkMargin)
}

// wrote records that d set a fact of its account.
func (d *device) wrote(key, value string) {
	d.account.writes = append(d.account.writes, write{d, time.Now(), key, value})
}

// newDevice returns a device without a profile.
func (m *model) newDevice(a *account, name string) *device {
	d := &device{name: name, account: a, habit: habitRuns, removedAt: never, abandonedAt: never, config: client.Config{
		Dir: m.t.TempDir(), Cluster: m.world.ClusterFile(), Label: name, Logger: m.transcript.logger(name),
		Dial: m.world.Dialer(name), DialUDP: m.world.UDPDialer(name),
	}}
	d.config.Clock = d.now
	if strings.HasSuffix(name, "2") { // the others depend on the nodes' copies of files
		d.config.DownloadSize = client.DefaultDownloadSize
	}
	return d
}

// adopt adds a device that has got its profile to the model, and starts it.
func (m *model) adopt(d *device) {
	d.born = time.Now()
	if earlier := d.account.devices; len(earlier) > 0 {
		d.habit = cmp.Or(d.parent, earlier[len(earlier)-1]).habit
	}
	d.account.devices = append(d.account.devices, d)
	m.manage(d)
}

// manage starts a device, and closes it at the end of the test.
func (m *model) manage(d *device) {
	d.model = m
	m.t.Cleanup(func() {
		if err := d.shutDown(); err != nil {
			m.t.Errorf("close %s: %v", d, err)
		}
	})
	m.start(d)
}

func (m *model) start(d *device) {
	if d.stop != nil || d.Client == nil || d.abandoned() {
		return
	}
	if d.habit != habitRuns {
		m.startVisits(d)
		return
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	events := d.Events()
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := d.Run(ctx); err != nil {
			m.report("run-ended", "%s: %v", d, err)
		}
	})
	wg.Go(func() { m.watch(ctx, d, events) })
	file := m.world.ClusterFile()
	wg.Go(func() { d.acceptLink(ctx, file) })
	d.stop = func() {
		cancel()
		wg.Wait()
		events.Close()
	}
}

// watch copies the events of d to the journal until ctx ends.
func (m *model) watch(ctx context.Context, d *device, events *client.Subscription) {
	for {
		e, err := events.Next(ctx)
		switch {
		case errors.Is(err, client.ErrLimited): // the next observation makes up for dropped events
		case err != nil:
			return
		case e.Kind == client.EventMessage && e.Message != nil:
			m.journal.noteMessage(d, e.Message)
		case e.Kind == client.EventState && e.Receipt != nil:
			m.journal.noteState(d, e.Receipt.ID, e.Receipt.State)
		case e.Kind == client.EventNotice:
			m.trace("    notice on %s: %s", d, e.Text)
			m.journal.noteNotice(d, e.Text)
		}
	}
}

// shutDown ends Run and closes the profile.
func (d *device) shutDown() error {
	if d.stop != nil {
		d.stop()
		d.stop = nil
	}
	if d.Client == nil {
		return nil
	}
	err := d.Close()
	d.Client = nil
	return err
}

// halt ends the device's process. The profile is opened anew, so that nothing survives in memory.
func (m *model) halt(d *device) {
	if d.stop != nil {
		m.reopen(d)
	}
}

func (m *model) reopen(d *device) {
	m.must("close "+d.name, d.shutDown())
	var err error
	d.Client, err = client.Open(d.config)
	m.must("open "+d.name, err)
}

func (m *model) reconnect(d *device) {
	if d.heal != nil {
		d.heal()
		d.heal = nil
	}
	m.start(d)
}

// noteConnections brings the devices' spans up to date.
func (m *model) noteConnections() {
	for _, d := range m.devices() {
		if d.Client != nil && !d.removed() && d.CheckActive() != nil && standingLimit(d) != noLimit {
			d.markRemoved() // for its absence; from now on it has no opportunity to send
		}
		d.connected.set(d.stop != nil && d.heal == nil && !d.clockIsRejected())
		d.unanswered.set(d.stop != nil && (d.heal != nil || !m.faults.none()))
		d.online.set(d.connected.isOpen() && m.faults.none() && !d.removed())
	}
}

func newAccountNamed(name string) *account {
	return &account{name: name, blocks: map[*account]*spans{}, trusts: map[*account]bool{}, timers: map[*account]time.Duration{}}
}

func createAccount(ctx context.Context, m *model, c *call) (err error) {
	a := newAccountNamed(c.name)
	d := m.newDevice(a, a.name+"1")
	d.Client, a.phrase, err = client.Create(ctx, d.config, a.name)
	if err != nil {
		return err
	}
	a.id = d.Account().ID
	m.accounts = append(m.accounts, a)
	m.adopt(d)
	d.wrote(factName, a.name)
	return nil
}

func synchronize(ctx context.Context, _ *model, c *call) error { return c.device.SyncToHeads(ctx) }

// errWarned is the result of a change that its user did not confirm.
var errWarned = fmt.Errorf("other devices have not been online since the restore: %w", client.ErrDenied)

func linkDevice(ctx context.Context, m *model, c *call) error {
	if m.warned(ctx, c.device) {
		return errWarned
	}
	d := m.newDevice(c.device.account, c.name)
	d.noHistory = c.choice == "no-history"
	return m.link(ctx, c.device, d)
}

// relinkDevice links the profile of a removed device again. The nodes see a new device, and so does the model.
func relinkDevice(ctx context.Context, m *model, c *call) error {
	c.other.markRemoved()
	m.observe(c.other) // the journal has yet to note what it got as history
	if err := c.other.shutDown(); err != nil {
		return err
	}
	d := m.newDevice(c.device.account, c.name)
	d.config.Dir = c.other.config.Dir
	d.formerly = c.other
	return m.link(ctx, c.device, d)
}

// mayRepeat reports whether the sender of x has yet to learn that it was stored.
func (m *model) mayRepeat(x *message) bool {
	if x.from.Client == nil {
		return false
	}
	own := m.messagesOn(x.from, client.Filter{ID: &x.id})
	return len(own) > 0 && own[0].State == client.StateQueued
}

func (m *model) link(ctx context.Context, parent, d *device) error {
	d.parent, d.limitedBy = parent, parent.limitedBy
	if d.noHistory {
		d.limitedBy = d
		d.tooOld = map[*message]bool{}
		for _, x := range m.messages {
			stored := m.journal.storedBy(x).Before(time.Now())
			d.tooOld[x] = stored && m.journal.everShown(x, []*device{parent}) && !m.mayRepeat(x)
		}
	}
	parent.KeepHistory(d.noHistory)

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	var linkErr, joinErr error
	answer := func(invite string, _ client.DeviceID) {
		wg.Go(func() {
			_, linkErr = parent.LinkDevice(ctx, invite)
			if linkErr != nil {
				cancel() // Join would wait for the answer for ever
			}
		})
	}
	d.Client, joinErr = client.Join(ctx, d.config, client.JoinOptions{OnInvite: answer})
	wg.Wait()
	if joinErr == nil {
		m.adopt(d)
	}
	return errors.Join(linkErr, joinErr)
}

// sendHistory gives the other device of a call the longer of the two histories.
func sendHistory(ctx context.Context, _ *model, c *call) error {
	from, to := c.device, c.other
	if err := from.Device(to.Account().Device).SendHistory(ctx); err != nil {
		return err
	}
	if from.floor().Before(to.floor()) {
		to.noHistory, to.limitedBy = false, from.limitedBy
	}
	return nil
}

func revokeDevice(ctx context.Context, m *model, c *call) error {
	if m.warned(ctx, c.device) {
		return errWarned
	}
	m.steal(c.other)
	return noteRemoval(c, c.device.Device(c.other.Account().Device).Revoke(ctx))
}

func revokeLostDevice(ctx context.Context, m *model, c *call) error {
	if m.warned(ctx, c.device) {
		return errWarned
	}
	m.steal(c.other)
	err := c.device.Device(c.other.Account().Device).Expel(ctx, c.device.account.phrase)
	c.device.account.recoveredAt = time.Now()
	return noteRemoval(c, err)
}

// noteRemoval records the outcome of an attempt to remove the other device of a call, and returns err.
func noteRemoval(c *call, err error) error {
	if err == nil {
		c.other.markRemoved()
	} else if !rejected(err) {
		c.other.mayBeGone = true
	}
	return err
}

func recoverAccount(ctx context.Context, m *model, c *call) error {
	return m.recover(ctx, c, m.newDevice(c.account, c.name))
}

// restoreOnFormerDevice recovers the account in the profile of a device that knows of its removal.
func restoreOnFormerDevice(ctx context.Context, m *model, c *call) error {
	former := c.device
	if !former.Account().Revoked {
		return fmt.Errorf("%s is not out of its account: %w", former, client.ErrDenied)
	}
	m.observe(former)
	if err := former.shutDown(); err != nil {
		return err
	}
	c.account = former.account
	d := m.newDevice(c.account, c.name)
	d.config.Dir, d.formerly = former.config.Dir, former
	return m.recover(ctx, c, d)
}

func answerReview(ctx context.Context, _ *model, c *call) error {
	return c.device.AnswerLeftovers(ctx, c.choice == "intruder")
}

func (m *model) recover(ctx context.Context, c *call, d *device) (err error) {
	for _, g := range m.groups {
		g.member(c.account).certain.set(false) // the new device has to rejoin
	}
	if m.isAdmin(c.account) && !m.faults.stated {
		m.faults.backedUp = time.Time{} // no device may be left that can repeat the group's changes
	}
	for _, old := range c.account.current() {
		m.steal(old)
	}
	d.Client, _, err = client.Restore(ctx, d.config, c.account.phrase, client.RestoreOptions{NoWait: true})
	c.account.recoveredAt = time.Now()
	for _, old := range c.account.devices {
		old.excluded = old.excluded || !old.removed()
		if err == nil {
			old.markRemoved()
		} else {
			old.mayBeGone = true
		}
	}
	if err == nil {
		m.adopt(d)
	}
	return err
}
