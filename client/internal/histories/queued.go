package histories

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The other devices show an own message as queued until they learn that it is stored. Only the device that has it in
// its outbox can send it.

// QueuedRecords returns the body of an account.CopyQueued for a message, or nil if it is no longer queued.
func (c *Histories) QueuedRecords(id ident.MessageID) (records []byte, err error) {
	err = c.core.View(func(tx *store.Tx) error {
		if m, ok := tx.MessageOf(c.core.Me, id); ok && m.State == store.StateQueued && !m.Deleted {
			p := history.NewPacker(history.MaxRecords)
			c.packMessage(tx, p, &m)
			records = p.Bytes()
		}
		return tx.Err()
	})
	return records, err
}

// ApplyQueued shows a message that another device is sending.
func (c *Histories) ApplyQueued(tx *store.Tx, fx *core.Effects, records []byte, storedAt unixms.Time) error {
	im := importer{c: c, tx: tx, fx: fx, storedAt: max(storedAt, 1)}
	return im.run(records)
}

// orphans returns the messages that were queued on a device that has left the account.
func (c *Histories) orphans(tx *store.Tx) (orphans []store.Message) {
	siblings := c.siblings()
	for _, q := range tx.AllQueuedElsewhere() {
		active := slices.ContainsFunc(siblings, func(d account.Device) bool {
			return d.ID == q.Device || q.Device == ident.DeviceID{}
		})
		if active {
			continue
		}
		if m, ok := tx.MessageOf(c.core.Me, q.Message); ok && m.State == store.StateQueued && !tx.Sending(&m) {
			orphans = append(orphans, m)
		}
	}
	return orphans
}

// failOrphans marks the orphans as failed, so that the user can resend them. It starts their timers, because they may
// have arrived, and no acknowledgement will follow.
func (c *Histories) failOrphans(tx *store.Tx, fx *core.Effects) {
	orphans := c.orphans(tx)
	for _, m := range orphans {
		m.State = store.StateFailed
		m.Cause = conv.EncodeCause(fault.New(fault.Denied, "send message "+m.ID.Short(),
			reason.TextQueuedOnRemoved+" from the account, and may not have been sent: resend it"))
		c.convs.RestartTimer(fx, &m, unixms.Of(fx.Now))
		c.convs.SaveState(tx, fx, &m)
	}
	if len(orphans) > 0 {
		fx.Emit(core.Event{Kind: core.EventNotice, Text: "messages that were queued on a removed device " +
			"may not have been sent: they are marked as failed, and you can resend them",
			Reason: reason.Of(reason.QueuedElsewhere)})
	}
	tx.PruneQueuedElsewhere()
}

// adoptOrphan undoes failOrphans for m if other is the same attempt in the outbox of a device of the account, and reports whether
// it has. Several devices can queue a scheduled message, and this one may have known only of the removed one.
func (c *Histories) adoptOrphan(tx *store.Tx, fx *core.Effects, m, other *store.Message, sender ident.DeviceID) bool {
	orphan := m.State == store.StateFailed && strings.Contains(m.Cause, reason.TextQueuedOnRemoved)
	active := slices.ContainsFunc(c.siblings(), func(d account.Device) bool { return d.ID == sender })
	if !orphan || !active || other.State != store.StateQueued || other.SentAt != m.SentAt {
		return false
	}
	m.State, m.Cause, m.ExpiresAt = other.State, other.Cause, other.ExpiresAt
	c.convs.SaveState(tx, fx, m)
	return true
}
