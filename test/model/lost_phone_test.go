package model

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

// This file holds the actions and the judgements about the history backup, the messages to a lost device, and the
// deletion of an account.

// backupInterval is the time between the backups of an online device.
const backupInterval = 8 * time.Hour

// A historyBackup is what a device showed when it completed a backup.
type historyBackup struct {
	by      *device
	at      time.Time
	shown   []*message
	deleted []*message // in its account, before
}

// backupOf returns what a backup must hold that d has made at a time.
func (m *model) backupOf(d *device, at time.Time) historyBackup {
	b := historyBackup{by: d, at: at}
	v := m.observe(d)
	deleted := func(w write) bool { return w.by == d && !w.at.After(at) }
	for _, x := range m.messages {
		switch {
		case x.queued.After(at):
		case v.readable(x) && v.messages[x].state != client.StateQueued && x.timer.After == 0 && x.unseenTimer == 0:
			b.shown = append(b.shown, x)
		case !v.readable(x) && slices.ContainsFunc(x.deletions, deleted):
			b.deleted = append(b.deleted, x)
		}
	}
	return b
}

func turnBackupOn(ctx context.Context, _ *model, c *call) error {
	if err := c.device.Backup().TurnOn(ctx); err != nil {
		return err
	}
	c.device.account.backupOn = true
	return nil
}

func backUpHistory(ctx context.Context, m *model, c *call) error {
	d := c.device
	b := m.backupOf(d, time.Now())
	if err := turnBackupOn(ctx, m, c); err != nil {
		return err
	}
	if err := d.Backup().Now(ctx); err != nil {
		return err
	}
	d.account.backups = append(d.account.backups, b)
	return nil
}

// relyOnBackup records that the backup has been updated without a command, unless the device says that it waits for its
// user. The device must have had its messages for backupInterval, and then the opportunity.
func relyOnBackup(ctx context.Context, m *model, c *call) error {
	d := c.device
	state, err := d.Backup().Get(ctx)
	if err != nil || !d.account.backupOn || state.Paused || backupWriterLimit(d.account) != noLimit {
		return err
	}
	d.account.backups = append(d.account.backups, m.backupOf(d, time.Now().Add(-backupInterval)))
	return nil
}

func eraseBackup(ctx context.Context, _ *model, c *call) error {
	c.device.account.backups, c.device.account.backupOn = nil, false
	return c.device.Backup().TurnOff(ctx)
}

// judgeBackup requires that a device which has recovered its account shows the backups that were made before, and that
// neither it nor the devices that it links show what was deleted by then.
func (o *oracle) judgeBackup(a *account) {
	for _, d := range o.devicesOf(a) {
		for _, b := range a.backups {
			if d.root().born.Before(b.at) || o.undoneBackupLimit(b, d) != noLimit {
				continue
			}
			for _, x := range b.shown {
				if d.parent == nil && !o.views[d].readable(x) && !mayBeGone(x, a) && !a.blockedSince(x.from.account, x.queued) {
					o.fail("lost-from-backup", "%v was backed up and is not on %s", x, d)
				}
			}
			for _, x := range b.deleted {
				final := func(w write) bool { return w.by.account == a && !o.mayReturn(x, o.transferOf(x), w) }
				if o.views[d].readable(x) && slices.ContainsFunc(x.deletions, final) {
					o.fail("undeleted-by-backup", "%s shows %v, which was deleted before a backup", d, x)
				}
			}
		}
	}
}

// hasBackedUpFile reports whether d can get the file of x from its account's backup, into which its sender put it.
func (m *model) hasBackedUpFile(d *device, x *message) bool {
	return d.limitedBy == nil && slices.ContainsFunc(d.account.backups, func(b historyBackup) bool {
		return b.by == x.from && slices.Contains(b.shown, x) && m.undoneBackupLimit(b, d) == noLimit
	})
}

// replacedSince reports whether a recovery or a deletion may have ended the devices of a after t.
func (a *account) replacedSince(t time.Time) bool {
	return !a.deletion.from.IsZero() || slices.ContainsFunc(a.devices, func(d *device) bool {
		return d.excluded && !d.removedAt.Before(t)
	})
}

var strandedAccount = accountParam(func(m *model, c *call, a *account) bool {
	stranded, _ := c.device.Contact(a.id).Stranded(m.t.Context()) // an error leaves none to choose
	return len(stranded) > 0
})

// noteResending records that the messages which a contact's lost device did not get are about to be sent again.
func (m *model) noteResending(ctx context.Context, c *call) error {
	stranded, err := c.contact().Stranded(ctx)
	for _, msg := range stranded {
		if x := m.messageWithID(msg.ID); x != nil {
			x.unseenTimer = c.device.account.timers[c.account]
			x.resent, x.resentBy = time.Now(), c.device
		}
	}
	return err
}

func resendStranded(ctx context.Context, m *model, c *call) error {
	if err := m.noteResending(ctx, c); err != nil {
		return err
	}
	_, err := c.contact().ResendStranded(ctx)
	return err
}

func verifyContact(ctx context.Context, m *model, c *call) error {
	if _, err := c.contact().Safety(ctx); err != nil { // which may reveal a recovery
		return err
	}
	if err := m.noteResending(ctx, c); err != nil {
		return err
	}
	c.forgetNick()
	_, err := c.contact().Verify(ctx, "")
	return err
}

// departingDevice lets a random history delete one account, once that has had time to do something.
var departingDevice = param{"DEVICE", onlineDevice.parse, func(m *model, c *call) []string {
	tried := func(a *account) bool { return !a.deletion.from.IsZero() }
	if len(m.played.lines) < defaultSteps*2/3 || slices.ContainsFunc(m.accounts, tried) {
		return nil
	}
	return onlineDevice.candidates(m, c)
}}

func deleteAccount(ctx context.Context, m *model, c *call) error {
	a := c.device.account
	a.deletion, a.backups = span{time.Now(), never}, nil
	if m.isAdmin(a) {
		m.faults.backedUp = time.Time{} // no device is left that can repeat the group's changes
	}
	var led []*group
	for _, g := range m.groups {
		s := g.member(a)
		s.certain.set(false)
		s.unknown, s.left = true, write{by: c.device, at: time.Now()}
		if m.groupOn(c.device, g).Role != client.RoleAdmin {
			continue
		}
		led = append(led, g)
		for _, other := range m.accounts { // if the device knows no heir, it disbands the group
			if !lists(m.groupOn(c.device, g), other) || !g.member(other).certain.isOpen() {
				g.member(other).certain.set(false)
				g.member(other).unknown = true
			}
		}
	}
	_, err := c.device.DeleteAccount(ctx, a.phrase)
	for _, g := range led {
		if v := m.groupOn(c.device, g); err == nil && v.Stranded != nil && v.Role == client.RoleAdmin {
			continue // it has no heir, because nobody had come
		}
		for _, other := range m.accounts { // one may have become an admin
			g.member(other).promoted = a.deletion.from
			g.member(other).succeeds = true
		}
	}
	for _, d := range a.current() {
		d.mayBeGone = true
		if err == nil || c.device.Account().Deleted {
			d.markRemoved()
		}
	}
	a.deletion.until, a.isDeleted = time.Now(), err == nil
	return err
}

// judgeDeletion requires that the devices and the contacts of a deleted account know of it, and that no group with an
// admin keeps it.
func (o *oracle) judgeDeletion(a *account) {
	if !a.isDeleted || o.undoneDeletionLimit(a) != noLimit {
		return
	}
	for _, d := range a.devices {
		if d.Client != nil && !d.abandoned() && !d.removedAt.Before(a.deletion.from) && !d.Account().Deleted {
			o.fail("deletion-unknown", "%s does not know that its account was deleted", d)
		}
	}
	for _, d := range o.members {
		told := couldFetch(d, transfer{a.devices[0], peer{account: d.account}, a.deletion}, a.deletion.from.Add(o.keep))
		if !told || d.born.After(a.deletion.from) || !a.trusts[d.account] || !d.account.trusts[a] {
			continue
		}
		if contact, err := d.Contact(a.id).Get(o.t.Context()); err != nil || !contact.Deleted {
			o.fail("deletion-unknown", "%s does not show its contact %s as deleted (%v)", d, a.name, err)
		}
		for _, g := range o.groups {
			v := o.views[d].groups[g]
			isMember := func(m client.GroupMember) bool { return m.Account == a.id && m.Status != "invited" }
			if v.Role == client.RoleAdmin && slices.ContainsFunc(v.Members, isMember) {
				o.fail("deleted-member", "%s, an admin of %s, still lists %s", d, g.name, a.name)
			}
		}
	}
}
