package client

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
)

// A ContactChange is a change of a person's name, or of the timer of a direct conversation. Each device records
// the changes that it applies itself.
type ContactChange struct {
	By    ident.AccountID
	At    time.Time // when this device learned of it
	After int64     // Seq of the newest message, in any conversation, at that time

	OldName, NewName string
	Timer            *Timer // the new timer; nil for a rename
}

// ContactChanges returns what has changed since the conversation was last cleared, oldest first. For a group it
// returns the renames of those of the given members who may post, because a name could carry a message.
func (h ConversationHandle) ContactChanges(ctx context.Context, members ...ident.AccountID) (out []ContactChange,
	err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	peer, direct := h.peer.(ident.AccountID)
	if direct {
		members = []ident.AccountID{peer}
	}
	err = h.c.core.View(func(tx *store.Tx) error {
		since := h.c.convs.ClearedWhen(tx, h.peer.String())
		if id, ok := h.peer.(ident.GroupID); ok {
			g, _ := tx.Group(id)
			since = max(since, g.Since)
			members = slices.DeleteFunc(tx.WithContactChanges(members), func(m ident.AccountID) bool {
				return !h.c.groups.MayPost(tx, id, m)
			})
		}
		for _, id := range members {
			for _, r := range tx.ContactChanges(id) {
				if r.At > since && (direct || r.Timer == 0) {
					out = append(out, h.c.contactChange(id, r))
				}
			}
		}
		return tx.Err()
	})
	slices.SortStableFunc(out, func(a, b ContactChange) int { return a.At.Compare(b.At) })
	return out, err
}

func (c *Client) contactChange(id ident.AccountID, r store.ContactChange) ContactChange {
	change := ContactChange{By: id, At: r.At.Time(), After: r.After, OldName: r.OldName, NewName: r.NewName}
	if r.Mine {
		change.By = c.core.Me
	}
	if r.Timer != 0 {
		t := devicesync.UnpackTimer(r.Timer)
		change.Timer = &Timer{After: time.Duration(t.Seconds) * time.Second, AfterRead: t.Mode == devicesync.TimerAfterRead}
	}
	return change
}
