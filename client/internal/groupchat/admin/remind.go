package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// An account without keys can ask only the admins that it knew when it last had them, who may all be gone. An admin's
// device therefore watches the accounts that may not know it: standing guests, and the members that have not been heard
// from since it became an admin. Each gets a reminder when it is recovered, and a guest also before its mail expires.
// Such a member stays on the list for a while after its removal, of which only an answer to its request can tell it.
//
// It also watches the other guests until they answer. A recovery loses their invitation, and only contacts are told of one.

const (
	// watchAtOnce is the number of accounts whose certificates one run reads.
	watchAtOnce = 16
	// watchPause is the time between two runs while accounts are due.
	watchPause = time.Minute
	// watchAgain is the least time between two checks of an account, unless it was invited recently. Runs are then a day apart.
	watchAgain = member.Day / 2
)

// watched is the note of markerWatched.
type watched struct {
	Joined   uint64 // of a member
	Leaf     uint32 // its leaf key then; the next one shows that it has read the log
	Checked  unixms.Time
	Reminded unixms.Time
}

// WatchMembers begins to watch the members of a group, after a commit has made this account an admin.
func (c *Admin) WatchMembers(tx *store.Tx, g *member.Group) {
	for _, m := range g.State.Members() {
		if g.Admin() && m.Account != c.Core.Me {
			markerWatched.For(m.Account).SetNote(tx, g.ID, store.Held, watched{Joined: m.Joined, Leaf: m.LeafNumber})
		}
	}
}

// WatchChanges keeps watching the members that a commit has removed, and begins to watch those that it has invited.
func (c *Admin) WatchChanges(tx *store.Tx, g *member.Group, b member.Before) {
	if !g.Admin() {
		return
	}
	for _, m := range b.Members {
		if g.State.Member(m.Account) != nil {
			continue
		}
		marker := markerWatched.For(m.Account)
		if note, ok := marker.Note(tx, g.ID); ok && note.Joined == m.Joined && note.Leaf == m.LeafNumber {
			marker.SetNote(tx, g.ID, c.After(c.Core.LongKeep()), watched{Joined: m.Joined, Leaf: m.LeafNumber})
			c.remindBy(tx, g.ID, c.Core.NowMS())
		}
	}
	index, _ := g.State.Head()
	isNew := func(in groups.Invite) bool { return in.Commit == index && len(in.For) > 0 && !c.Standing(in.NotAfter) }
	if slices.ContainsFunc(g.State.Invites(), isNew) {
		c.remindBy(tx, g.ID, c.After(watchPause))
	}
}

// remindBy makes member.TaskRemind due by a time at the latest.
func (c *Admin) remindBy(tx *store.Tx, id ident.GroupID, by unixms.Time) {
	if due, ok := member.TaskRemind.Due(tx, id); !ok || by < due {
		member.TaskRemind.Set(tx, id, by)
	}
}

// pauseAfter returns the time between the last check of a watched account and the next. For an ordinary guest, it doubles from its
// invitation on.
func (c *Admin) pauseAfter(g *member.Group, id ident.AccountID, note watched) time.Duration {
	if in := g.OpenInvite(id); in != nil && !c.Standing(in.NotAfter) {
		return min(max(note.Checked.Sub(c.SentFrom(in)), watchPause), watchAgain)
	}
	return watchAgain
}

// watchList returns the accounts that this device watches, those first that it has not checked for longest.
func (c *Admin) watchList(tx *store.Tx, g *member.Group) (all []ident.AccountID, notes map[ident.AccountID]watched) {
	notes = map[ident.AccountID]watched{}
	if !g.Admin() || !c.Shown(tx, g.ID) {
		return nil, notes
	}
	for _, in := range g.State.Invites() {
		for _, id := range in.Accounts() {
			note, _ := markerWatched.For(id).Note(tx, g.ID)
			switch {
			case !c.Standing(in.NotAfter):
				if reach := c.KnownReach(tx, g, id); reach != member.ReachSent && reach != member.ReachQueued {
					continue
				}
				note = watched{Checked: max(note.Checked, min(c.SentFrom(&in), c.Core.NowMS()))}
			case in.By == c.Core.Me: // the invitation has the effect of a reminder
				invited := unixms.Of(member.InvitedAt(&in))
				note.Checked, note.Reminded = max(note.Checked, invited), max(note.Reminded, invited)
			}
			all, notes[id] = append(all, id), note
		}
	}
	for _, m := range g.State.Members() {
		switch note, ok := markerWatched.For(m.Account).Note(tx, g.ID); {
		case !ok:
		case note.Joined != m.Joined || note.Leaf != m.LeafNumber:
			markerWatched.For(m.Account).Drop(tx, g.ID)
		default:
			all, notes[m.Account] = append(all, m.Account), note
		}
	}
	for _, id := range g.State.Former() {
		note, ok := markerWatched.For(id).Note(tx, g.ID)
		if _, listed := notes[id]; ok && !listed && !g.Includes(id) && note.Joined == g.State.LastMembership(id) {
			all, notes[id] = append(all, id), note
		}
	}
	slices.SortStableFunc(all, func(a, b ident.AccountID) int { return cmp.Compare(notes[a].Checked, notes[b].Checked) })
	return all, notes
}

// remind runs member.TaskRemind.
func (c *Admin) remind(ctx context.Context, e store.GroupTask) error {
	var due []ident.AccountID
	watches := false
	err := c.Core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		g, err := c.Get(tx, e.Group)
		if err == nil {
			all, notes := c.watchList(tx, g)
			watches = len(all) > 0
			due = slices.DeleteFunc(all, func(id ident.AccountID) bool {
				return c.Core.NowMS().Sub(notes[id].Checked) < c.pauseAfter(g, id, notes[id])
			})
		}
		if !watches {
			member.TaskRemind.Drop(tx, e.Group)
		}
		return member.OrNoGroup(err)
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if !watches {
		return nil
	}
	due = due[:min(len(due), watchAtOnce)]
	if err := c.checkWatched(ctx, e.Group, due); err != nil {
		return err
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		member.TaskRemind.Drop(tx, g.ID)
		all, notes := c.watchList(tx, g)
		for _, id := range all {
			note := notes[id]
			if slices.Contains(due, id) {
				note.Checked = c.Core.NowMS()
			}
			if pause := c.pauseAfter(g, id, note); note.Checked == 0 || pause < watchAgain {
				c.remindBy(tx, g.ID, max(note.Checked.Add(pause), c.After(watchPause)))
			}
			if err := c.remindAccount(tx, g, id, note); err != nil {
				return err
			}
		}
		return tx.Err()
	})
}

// checkWatched applies the group's log, and reads the certificates of accounts.
func (c *Admin) checkWatched(ctx context.Context, group ident.GroupID, accounts []ident.AccountID) error {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := c.CatchUp(ctx, group); err != nil {
		return err
	}
	var reads errgroup.Group
	reads.SetLimit(learnAtOnce)
	for _, id := range accounts {
		reads.Go(func() error {
			err := c.People.Check(ctx, id)
			if core.StoreFailure(err) != nil {
				return err
			}
			if !people.Answered(err) { // it is read again in its next turn
				c.Core.Log.Debug("member's certificates not read", "error", err)
			}
			return nil
		})
	}
	return reads.Wait()
}

// remindAccount acts on what is known of a watched account, and stores its note.
func (c *Admin) remindAccount(tx *store.Tx, g *member.Group, id ident.AccountID, note watched) error {
	now, in := c.Core.NowMS(), c.StandingInvite(g, id)
	chain, _, _ := c.Chain(tx, id) // without a chain nothing is known
	if in != nil && (chain.Deleted() || member.NotedReach(tx, g.ID, in.Serial, id) == member.ReachDeclined) {
		return c.withdrawGuest(tx, g, id)
	}
	recovered := c.knownRecovery(tx, id)
	needed := recovered.After(note.Reminded.Time()) && recovered.Before(now.Time())
	until := store.Held
	switch m := g.State.Member(id); {
	case in != nil:
		needed = needed || now.Sub(note.Reminded) >= c.Core.Keep()/2
	case m != nil:
		needed = needed && !chain.Deleted() && c.predatesRecovery(tx, g, m)
	case g.OpenInvite(id) != nil: // the new device may be a thief's, so only a user invites it again
		needed = false
	default: // it was removed
		needed = needed && !chain.Deleted()
		until, _ = markerWatched.For(id).Due(tx, g.ID)
	}
	if needed {
		note.Reminded = now
		if err := c.sendReminder(tx, g, id); err != nil {
			return err
		}
	}
	markerWatched.For(id).SetNote(tx, g.ID, until, note)
	return c.shutOutGuest(tx, g, id, recovered)
}

// sendReminder queues a reminder, unless the last one still waits for the account to publish a day key.
func (c *Admin) sendReminder(tx *store.Tx, g *member.Group, to ident.AccountID) error {
	reminder := &bodyv1.GroupReturn{GroupId: g.ID[:], Reminder: true}
	if c.StandingInvite(g, to) != nil {
		reminder.Succession = c.pointerTo(tx, g.ID)
	}
	for _, delivery := range tx.DeliveriesTo(to.Key(), store.DeliveryReceipt) {
		if body, ok := content.DecodeBody(delivery.Body); ok && proto.Equal(body.GetGroupReturn(), reminder) {
			return tx.Err()
		}
	}
	return c.SendGroupControl(tx, to, reminder)
}
