package client

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Timer makes messages disappear. The zero Timer is off.
type Timer struct {
	After     time.Duration // whole seconds
	AfterRead bool          // count from when a message is read instead of sent
}

// SetTimer sets the timer for new messages in the conversation, for all its participants. In a group this
// needs an admin, and the time counts from sending. Errors: Invalid (limits), Denied (not an admin).
func (h ConversationHandle) SetTimer(ctx context.Context, timer Timer) error {
	c, to := h.c, h.peer
	t := conv.Timer(timer)
	if err := c.checkWrite("set timer", to); err != nil {
		return err
	}
	if err := t.Check(); err != nil {
		return err
	}
	if id, ok := to.(ident.GroupID); ok {
		return c.groups.SetInfo(ctx, id, groupchat.Info{Timer: &t})
	}
	peer := ident.AccountID(to.Key())
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		body := &bodyv1.Body{Kind: &bodyv1.Body_Timer{Timer: t.Body()}}
		s := conv.Origin{By: c.core.Me, Conversation: peer.String(), Stamp: store.Stamp{At: c.core.NowMS()}}
		if last := devicesync.UnpackTimer(c.core.Docs(tx).Number(devicesync.ContactTimer,
			string(peer[:]))); unixms.Time(last.SetAt)*1000 >= s.Stamp.At-999 {
			s.Stamp.At = (unixms.Time(last.SetAt) + 1) * 1000 // later than the current timer
		}
		rand.Read(s.Stamp.Change[:])
		fx.Kick(peer, c.core.Me)
		if _, err := c.queueChange(tx, "set timer", peer, s.Stamp, body); err != nil {
			return err
		}
		// Devices that have none of the conversation's messages list it too, so that they show its timer.
		if subject := conv.SubjectOfPeer(peer); !c.core.Docs(tx).Has(devicesync.Conversations, subject) {
			now := c.core.NowMS()
			if err := c.core.Docs(tx).Set(now, devicesync.ConvStartedAt, subject, devicesync.Uint(uint64(now))); err != nil {
				return err
			}
		}
		c.convs.Timer(tx, fx, s, body.GetTimer())
		return c.core.SaveDocuments(tx)
	})
}
