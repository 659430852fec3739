package groupchat

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/ident"
)

// withRecords calls f with a sibling's two records of a message that was queued before its group had a timer: one made
// before the sibling read the message back, and one after.
func withRecords(t *testing.T,
	f func(t *testing.T, d *device, tx *store.Tx, fx *core.Effects, before, after store.Message)) {
	for name, before := range map[string]store.Message{
		"queued":                    {State: store.StateQueued},
		"queued with a later timer": {State: store.StateQueued, ExpireAfter: 3600},
		"acknowledged":              {State: store.StateStored},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				all, id := band(t, m, 2)
				d := all[0]
				now := d.core.NowMS()
				before.ID, before.Conversation = ident.MessageID{7}, id.String()
				before.Sender, before.Mine, before.SentAt = d.id(), true, now
				after := before
				after.State, after.MailboxSeq = store.StateStored, 9
				after.StoredAt, after.ExpiresAt = now, now.Add(time.Minute)
				ok(t, "update", d.core.Update(func(tx *store.Tx, fx *core.Effects) error {
					f(t, d, tx, fx, before, after)
					return tx.Err()
				}))
			})
		})
	}
}

func TestRecordWithoutTheGroupTimerDoesNotRestoreAMessage(t *testing.T) {
	withRecords(t, func(t *testing.T, d *device, tx *store.Tx, fx *core.Effects, before, after store.Message) {
		if !d.member.Convs.Admit(tx, fx, &before) {
			t.Error("the record of an unknown message was rejected")
		}
		tx.NoteGone(&after)
		if d.member.Convs.Admit(tx, fx, &before) {
			t.Error("the record of an expired message was accepted")
		}
	})
}

func TestMergedRecordBringsTheGroupTimer(t *testing.T) {
	withRecords(t, func(t *testing.T, d *device, tx *store.Tx, fx *core.Effects, before, after store.Message) {
		tx.AddMessage(&before)
		d.member.Convs.Merge(tx, fx, before, &after)
		if got, _ := tx.MessageOf(d.id(), after.ID); got.ExpiresAt != after.ExpiresAt {
			t.Errorf("got expiry %d, want %d", got.ExpiresAt, after.ExpiresAt)
		}
	})
}
