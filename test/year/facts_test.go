package year

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// allowance is how long a device may be online before it shows something that the nodes have.
const allowance = time.Minute

// fact is something that the devices of some people must show.
type fact struct {
	what   string
	people []*person
	about  *message // or nil
	// holds returns why a device does not show it.
	holds func(d *device) error
	// stored reports whether a device whose visit ends has made the nodes store it.
	stored func(d *device) bool

	due  map[*device]time.Duration // the time online by which each must show it; nil until it is stored
	seen map[*device]bool
}

func (y *year) expect(f fact) *fact {
	f.people = withPhones(f.people)
	f.what, f.seen = fmt.Sprintf("%s (day %d)", f.what, y.today()), make(map[*device]bool)
	y.facts = append(y.facts, &f)
	return &f
}

// after returns a fact.stored for what d has just done. It has the allowance to tell the nodes.
func after(d *device) func(*device) bool {
	by := d.onlineSoFar() + allowance/2
	return func(closing *device) bool { return closing == d && d.online >= by }
}

// observe checks a device at the end of a visit.
func (y *year) observe(d *device) {
	if err := d.CheckActive(); err != nil {
		y.t.Fatalf("day %d: %s is out of its account: %v", y.today(), d.cfg.Label, err)
	}
	backup, err := d.Backup().Get(y.t.Context())
	y.must("read the state of the backup", err)
	d.owner.backupBytes = backup.Bytes
	if backup.Stale {
		y.t.Errorf("day %d: %s has not updated the backup of %v: %s", y.today(), d.cfg.Label, backup.At, backup.Cause)
	}
	for name, g := range y.groups {
		got, err := d.Group(g.id).Get(y.t.Context())
		if err == nil && got.Status == client.GroupJoined && !slices.Contains(g.members, d.owner) {
			g.members = append(g.members, d.owner)
		}
		if got.Warning != "" {
			y.t.Errorf("day %d: %s warns of %s: %s", y.today(), d.cfg.Label, name, got.Warning)
		}
	}
	for _, f := range y.facts {
		if f.due == nil && f.stored(d) {
			f.due = make(map[*device]time.Duration)
			for _, other := range y.devices() {
				f.due[other] = other.onlineSoFar() + allowance
			}
		}
		if f.due == nil || f.seen[d] || !slices.Contains(f.people, d.owner) {
			continue
		}
		due, known := f.due[d]
		if !known { // it was linked later
			due = allowance
		}
		if d.online >= due {
			f.seen[d] = true
			y.check(d, f)
		}
	}
}

func (y *year) check(d *device, f *fact) {
	if err := f.holds(d); err != nil {
		y.t.Errorf("day %d: %s: %s: %v", y.today(), d.cfg.Label, f.what, err)
	}
}

// checkEverything checks all facts on a device that has no connection, and returns how many files it has opened, and
// its state.
func (d *device) checkEverything(y *year) (files int, state client.SharedState) {
	d.open(y)
	defer d.stop()
	for _, f := range y.facts {
		if slices.Contains(f.people, d.owner) {
			y.check(d, f)
		}
	}
	for _, m := range y.messages {
		if m.photo != nil && !m.deleted && !m.mayHaveExpired() && slices.Contains(m.readers, d.owner) {
			files++
			if err := m.opensOn(y, d); err != nil {
				y.t.Errorf("%s: the file of %s: %v", d.cfg.Label, m.text, err)
			}
		}
	}
	list, err := d.Devices(y.t.Context())
	list.Devices = slices.DeleteFunc(list.Devices, func(x client.Device) bool { return x.Status != "active" })
	if err != nil || len(list.Devices) != len(d.owner.devices) {
		y.t.Errorf("%s lists %d devices (%v), want %d", d.cfg.Label, len(list.Devices), err, len(d.owner.devices))
	}
	state, err = d.SharedState(y.t.Context())
	y.must("read the shared state", err)
	return files, state
}

// message is a message that someone wrote.
type message struct {
	id      ident.MessageID
	author  *person
	group   *group    // nil: a direct message
	readers []*person // including the author
	text    string
	photo   []byte // nil: none
	changed bool   // someone has edited it or reacted to it; each happens once
	deleted bool
	expires time.Time // zero: it has no timer
	arrival *fact
}

// timerSlack covers the time between writing a message and storing it, from which its timer runs.
const timerSlack = 10 * time.Minute

func (m *message) mayHaveExpired() bool { return !m.expires.IsZero() && !time.Now().Before(m.expires) }

// on returns the message as a device shows it.
func (m *message) on(y *year, d *device) (client.Message, error) {
	found, err := d.Messages(y.t.Context(), client.Filter{ID: &m.id})
	if err != nil || len(found) != 1 {
		return client.Message{}, fmt.Errorf("it shows the message %d times (%v)", len(found), err)
	}
	return found[0], nil
}

func (m *message) opensOn(y *year, d *device) error {
	shown, err := m.on(y, d)
	if err != nil || len(shown.Attachments) != 1 {
		return fmt.Errorf("got %d files (%v)", len(shown.Attachments), err)
	}
	r, err := d.OpenAttachment(y.patient(), shown.Attachments[0])
	if err != nil {
		return err
	}
	defer r.Close()
	got, err := io.ReadAll(r)
	if err != nil || !bytes.Equal(got, m.photo) {
		return fmt.Errorf("got %d bytes (%v), want the %d that were sent", len(got), err, len(m.photo))
	}
	return nil
}

// expectOn records that the readers of a message must show it as want describes, unless it is deleted, and must not show
// it after its timer.
func (y *year) expectOn(m *message, what string, stored func(*device) bool, want func(client.Message) bool) *fact {
	holds := func(d *device) error {
		if m.deleted {
			return nil
		}
		shown, err := m.on(y, d)
		switch {
		case m.mayHaveExpired() && err == nil && time.Since(m.expires) > timerSlack:
			return errors.New("it shows the message after its timer")
		case m.mayHaveExpired():
			return nil
		case err == nil && !want(shown):
			return fmt.Errorf("it shows %q in state %s (%v), with reactions %v, files %+v and a timer until %v", shown.Text,
				shown.State, shown.Cause, shown.Reactions, shown.Attachments, shown.ExpiresAt)
		}
		return err
	}
	return y.expect(fact{what: what + " " + m.text, people: m.readers, about: m, stored: stored, holds: holds})
}
