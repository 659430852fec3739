package model

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

// This file holds the actions and the judgements about the history backup, the messages to a lost device, and the
// deletion of an account.

// A historyBackup is what a device showed when it completed a backup.
type historyBackup struct {
	at      time.Time
	shown   []*message
	deleted []*message // by that device, before
}

func backUpHistory(ctx context.Context, m *model, c *call) error {
	d, b := c.device, historyBackup{at: time.Now()}
	v := m.observe(d)
	for _, x := range m.messages {
		switch {
		case v.readable(x) && v.messages[x].state != client.StateQueued && x.timer.After == 0 && x.unseenTimer == 0:
			b.shown = append(b.shown, x)
		case !v.readable(x) && slices.ContainsFunc(x.deletions, func(w write) bool { return w.by == d }):
			b.deleted = append(b.deleted, x)
		}
	}
	if err := d.Backup().TurnOn(ctx); err != nil {
		return err
	}
	if err := d.Backup().Now(ctx); err != nil {
		return err
	}
	d.account.backups = append(d.account.backups, b)
	return nil
}

func eraseBackup(ctx context.Context, _ *model, c *call) error {
	c.device.account.backups = nil
	return c.device.Backup().TurnOff(ctx)
}

// judgeBackup requires that a device which has recovered its account shows the backups that were made before.
func (o *oracle) judgeBackup(a *account) {
	for _, d := range o.devicesOf(a) {
		for _, b := range a.backups {
			undone := slices.ContainsFunc(o.rollbacks, func(r rollback) bool { return r.lost.until.After(b.at) })
			if d.parent != nil || d.born.Before(b.at) || undone {
				continue
			}
			for _, x := range b.shown {
				if !o.views[d].readable(x) && !mayBeGone(x, a) && !a.blockedSince(x.from.account, x.queued) {
					o.fail("lost-from-backup", "%v was backed up and is not on %s", x, d)
				}
			}
			for _, x := range b.deleted {
				if o.views[d].readable(x) && x.to.group == nil && x.resent.IsZero() && !x.scheduled {
					o.fail("undeleted-by-backup", "%s shows %v, which was deleted before a backup", d, x)
				}
			}
		}
	}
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
	for _, g := range m.groups {
		s := g.member(a)
		s.certain.set(false)
		s.unknown, s.left = true, write{by: c.device, at: time.Now()}
		if m.groupOn(c.device, g).Role != client.RoleAdmin {
			continue
		}
		for _, other := range m.accounts { // one may become an admin; if the device knows none, it disbands the group
			g.member(other).promoted = time.Now()
			if !lists(m.groupOn(c.device, g), other) || !g.member(other).certain.isOpen() {
				g.member(other).certain.set(false)
				g.member(other).unknown = true
			}
		}
	}
	_, err := c.device.DeleteAccount(ctx, a.phrase)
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
	if !a.isDeleted || len(o.rollbacks) > 0 {
		return
	}
	for _, d := range a.devices {
		if d.Client != nil && !d.removedAt.Before(a.deletion.from) && !d.Account().Deleted {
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
