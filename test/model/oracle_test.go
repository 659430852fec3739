package model

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

// settling holds the pauses before each attempt of a check. They add up to the ten minutes in which devices
// must agree, and a margin for connecting.
var settling = []time.Duration{
	20 * time.Second, 20 * time.Second, 50 * time.Second, 150 * time.Second, 3 * time.Minute, 5 * time.Minute,
}

// check ends all faults, waits until the oracle is content or time is up, and reports what remains.
func check(m *model, _ *call) {
	m.mend()
	for _, d := range m.devices() {
		setClock(m, &call{device: d})
		m.reconnect(d) // removed ones too: they must find out, and do no harm
	}
	m.noteConnections()

	began := time.Now()
	var o *oracle
	var findings []finding
	for _, pause := range settling {
		m.pass(pause)
		o = m.newOracle()
		findings = o.judge()
		if len(unknown(findings)) == 0 {
			break
		}
		o.approveUndone()
		o.answerClaims()
		o.answerOffers()
		o.openRequests()
	}
	for _, f := range findings {
		m.record(f)
	}
	if w := m.transcript.output(false); w != nil && len(findings) > 0 {
		for _, d := range o.members {
			o.views[d].print(w, d)
		}
	}

	// These use the network, and come last so that they cannot prompt a device to catch up.
	m.probeFiles(o, began.Add(opportunity))
	m.probeUsernames(o)
	if len(unknown(findings)) == 0 {
		m.probeIdleness(o)
	}
}

// An oracle compares the views of all devices at one instant with each other and with the ledger.
type oracle struct {
	*model
	views   map[*device]*view
	members []*device // the devices that are in their accounts
	verdict []finding
}

func (m *model) newOracle() *oracle {
	o := &oracle{model: m, views: map[*device]*view{}}
	for _, d := range m.devices() {
		if d.Client == nil || d.abandoned() {
			continue
		}
		out := d.CheckActive()
		if out != nil && (d.mayBeGone || standingLimit(d) != noLimit) {
			d.markRemoved()
			for _, g := range m.groups {
				if len(d.account.current()) == 0 {
					g.member(d.account).certain.set(false)
				}
			}
		}
		o.views[d] = m.observe(d)
		if out == nil && !d.removed() {
			o.members = append(o.members, d)
		}
	}
	m.noteConnections()
	return o
}

func (o *oracle) fail(kind, format string, args ...any) {
	o.verdict = append(o.verdict, o.newFinding(kind, format, args...))
}

// devicesOf returns the devices of a whose views count.
func (o *oracle) devicesOf(a *account) []*device {
	return filter(o.members, func(d *device) bool { return d.account == a })
}

func (o *oracle) judge() []finding {
	o.verdict = nil
	for _, d := range o.devices() {
		v := o.views[d]
		if v == nil {
			continue
		}
		if d.removed() != (v.out != nil) && o.undoneStandingLimit(d) == noLimit {
			o.fail("standing", "%s: removed is %v, but it reports %v", d, d.removed(), v.out)
		}
		if d.removed() {
			o.judgeRemovedDevice(d)
		}
	}
	for _, d := range o.members {
		o.judgeKeys(d)
		o.judgeWarnings(d)
	}
	for _, a := range o.accounts {
		o.judgeAccount(a)
		o.judgeBackup(a)
		o.judgeDeletion(a)
	}
	for _, x := range o.messages {
		o.judgeMessage(x)
	}
	for _, g := range o.groups {
		o.judgeGroup(g)
	}
	return o.verdict
}

// probeFiles reads every file that a device offers. Senders have until reuploaded to replace what the cluster has lost.
func (m *model) probeFiles(o *oracle, reuploaded time.Time) {
	for _, d := range o.members {
		for _, x := range m.messages {
			s := o.views[d].messages[x]
			if s == nil || len(s.files) == 0 || m.journal.storedBy(x).Equal(never) || x.timer.After > 0 {
				continue
			}
			got, err := m.open(d, x, s.files[0])
			mayBeAbsent := fileLimit(x) != noLimit && !m.hasBackedUpFile(d, x)
			if errors.Is(err, client.ErrNotFound) && (mayBeAbsent || x.deletedForEveryone()) {
				continue
			}
			if errors.Is(err, client.ErrNotFound) && len(m.rollbacks) > 0 {
				m.pass(time.Until(reuploaded))
				got, err = m.open(d, x, s.files[0])
			}
			if err != nil || got != x.file {
				m.report("file", "%v on %s: got %q, %v, want %q", x, d, got, err, x.file)
			}
		}
	}
}

// open returns the contents of a file of x.
func (m *model) open(d *device, x *message, file client.Attachment) (string, error) {
	var got []byte
	err := m.operate(d.name+" opens "+x.label, d, func(ctx context.Context) error {
		r, err := d.OpenAttachment(ctx, file)
		if err != nil {
			return err
		}
		got, err = io.ReadAll(r)
		return errors.Join(err, r.Close())
	})
	return string(got), err
}

// probeUsernames compares the holders of usernames with the records on the nodes.
func (m *model) probeUsernames(o *oracle) {
	if len(o.members) == 0 {
		return
	}
	asker := o.members[0]
	for _, name := range m.claimed {
		states := map[*device]client.UsernameState{} // first, because a holder's check can renew the record
		for _, d := range o.members {
			states[d] = m.usernameState(d, o.views[d], name)
		}
		var record client.UsernameRecord
		err := m.operate(asker.name+" looks up "+name, asker, func(ctx context.Context) (err error) {
			record, err = asker.Username(name).Lookup(ctx)
			return err
		})
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			m.report("username", "look up %s: %v", name, err)
			continue
		}
		for _, d := range o.members {
			state := states[d]
			claims := state == client.UsernameHeld || state == client.UsernameTransferring
			if holder := err == nil && record.Account == d.account.id; claims != holder {
				m.report("username", "%s on %s is %q, but holding its record is %v", name, d, state, holder)
			}
		}
	}
}

// usernameState returns the relation of d to a username. The former holder of a name learns that its offer was
// accepted from a lookup that runs only a few times a day, so that lookup is made now.
func (m *model) usernameState(d *device, v *view, name string) client.UsernameState {
	if v.facts[factUsername+name] == string(client.UsernameTransferring) {
		check := func(ctx context.Context) error { return d.CheckUsernames(ctx) } // a visit replaces d.Client
		if err := m.operate(d.name+" checks its usernames", d, check); err != nil {
			m.report("username", "check the usernames of %s: %v", d, err)
		}
		v = m.observe(d)
	}
	return client.UsernameState(v.facts[factUsername+name])
}

// probeIdleness requires that no device has work left that never ends.
func (m *model) probeIdleness(o *oracle) {
	for _, d := range o.members {
		if slices.ContainsFunc(m.found(), func(f finding) bool { return f.kind == "stuck" && f.device == d }) {
			continue // Idle waits for the message that is already reported
		}
		err := m.operate(d.name+" synchronizes", d, func(ctx context.Context) error {
			if err := d.SyncToHeads(ctx); err != nil {
				return err
			}
			return d.Idle(ctx)
		})
		if err != nil {
			m.report("not-idle", "%s: %v", d, err)
		}
	}
}
