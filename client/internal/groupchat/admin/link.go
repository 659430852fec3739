package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/pins"
	"github.com/starling-swarm/starling/client/internal/groupchat/view"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// linkClearTimeout bounds the wait of RevokeLink for the link's mailbox to be emptied. After that, the group's
// worker continues in the background.
const linkClearTimeout = 5 * time.Second

// MakeLink opens an invitation for uses accounts that expires within 30 days. It returns the link once the
// invitation is committed and published. Anyone with a link to a public group joins without an admin. history
// is as for Add, and also passes on older pinned messages. An interrupted call may leave an open invitation without a link; RevokeLink closes it. It
// needs Run. Errors: Denied (not an admin), Limited (too many open invitations, or links of a public group),
// Invalid, Unavailable.
func (c *Admin) MakeLink(ctx context.Context, id ident.GroupID, expires time.Time, uses int,
	history int) (out view.Link, err error) {
	now := c.Core.Net.Now()
	if uses < 1 || uses > groups.MaxMembers || history < 0 || history > member.MaxHistory {
		return out, fault.New(fault.Invalid, "make group link",
			"%d uses and %d days of history, want 1 to %d and 0 to %d", uses, history,
			groups.MaxMembers, member.MaxHistory)
	}
	// Allow a minute of clock skew.
	if !expires.After(now) || expires.After(now.Add(groups.LinkLife+time.Minute)) {
		return out, fault.New(fault.Invalid, "make group link",
			"expiry %s, want a time within the next 30 days", expires.UTC().Format(time.DateTime))
	}
	if err := c.Core.CheckNotOffline(); err != nil { // a queued invitation would have no link
		return out, err
	}
	id = c.Resolve(id)
	var ch groups.Change
	var seed private.Key
	err = c.changeGroup(ctx, id, byAdmin, func(tx *store.Tx, g *member.Group) (_ []member.PendingChange, err error) {
		if err := roomForLink(g, now); err != nil {
			return nil, err
		}
		if ch, seed, err = groups.NewInvite(rand.Reader, g.State.Form(), expires, uint32(uses),
			uint16(history)); err != nil {
			return nil, err
		}
		if history > 0 {
			if err := pins.NoteLink(c.Engine, tx, g.ID, &ch.Invite); err != nil {
				return nil, err
			}
		}
		w := member.WantChange(ch)
		plain := seed.Reveal()
		w.Seed = plain[:]
		return []member.PendingChange{w}, nil
	})
	if err != nil {
		return out, err
	}
	if err := c.publishLink(ctx, id, ch.Invite.Serial, seed); err != nil {
		return out, err
	}
	g, err := c.viewer.View(ctx, id)
	if err != nil {
		return out, err
	}
	for _, l := range g.Links {
		if l.Serial == ch.Invite.Serial {
			return l, nil
		}
	}
	return out, errLinkClosed
}

var errLinkClosed = fault.New(fault.NotFound, "make group link", "another admin closed the link immediately")

// publishLink stores the invitation in the link's mailbox and saves the link's pin.
func (c *Admin) publishLink(ctx context.Context, id ident.GroupID, serial uint64, seed private.Key) error {
	var in *groups.Invitation
	err := c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, id)
		if err != nil || g.State == nil {
			return err
		}
		in, err = g.State.Invitation(serial, seed)
		return err
	})
	if errors.Is(err, fault.NotFound) || err == nil && in == nil {
		return errLinkClosed
	}
	if err != nil {
		return err
	}
	link := in.Link()
	if err := c.storeLink(ctx, link, in); err != nil {
		return fault.New(fault.Unavailable, "make group link",
			"invitation %d is open, but its link could not be stored; close it and create another: %v",
			serial, err)
	}
	kept := false
	err = c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		kept = tx.PinGroupLink(id, serial, link.Pin())
		c.Changed(tx, fx, id)
		return tx.Err()
	})
	if err != nil {
		return err
	}
	if !kept {
		return errLinkClosed
	}
	return nil
}

// storeLink creates a link's mailbox and stores the invitation there until it expires.
func (c *Admin) storeLink(ctx context.Context, link *groups.Link, in *groups.Invitation) error {
	blob, err := link.Seal(rand.Reader, in)
	if err != nil {
		return err
	}
	box := boxOf(link)
	left := min(in.NotAfter.Time().Sub(c.Core.Net.Now()), groups.LinkLife)
	box.TTL = max(uint32(math.Ceil(left.Seconds())), 10)
	if err := box.Open(ctx, c.Core); err != nil {
		return err
	}
	return box.Put(ctx, c.Core, onetime.Key{}, blob)
}

// ErrLinkEnded is the NotFound error for a link that admits nobody any more.
var ErrLinkEnded = fault.New(fault.NotFound, "join group",
	"the link was closed, is used up, has expired, or belongs to another cluster: ask for a new one").Because(reason.GroupLinkClosed)

// FetchLink reads the invitation that a link leads to.
func (c *Admin) FetchLink(ctx context.Context,
	link *groups.Link) (in *groups.Invitation, raw []byte, err error) {
	blob, err := boxOf(link).Get(ctx, c.Core, onetime.Key{})
	if errors.Is(err, fault.NotFound) {
		return nil, nil, ErrLinkEnded
	}
	if err != nil {
		return nil, nil, err
	}
	return link.Open(blob)
}

// RevokeLink closes an invitation. The device that created the link deletes the published invitation as soon
// as it can. A public group also starts a new generation, because the link gave access to the current keys.
// It needs Run. Errors: Denied (not an admin), NotFound (no such invitation).
func (c *Admin) RevokeLink(ctx context.Context, id ident.GroupID, serial uint64) error {
	id = c.Resolve(id)
	err := c.changeGroup(ctx, id, byAdmin, func(_ *store.Tx, g *member.Group) ([]member.PendingChange, error) {
		out := revocations(g, []uint64{serial})
		if len(out) == 0 {
			return nil, fault.New(fault.NotFound, "close group link", "there is no link %d", serial)
		}
		return out, nil
	})
	if err != nil {
		return err
	}
	if c.Core.CheckNotOffline() == nil {
		c.waitCleared(ctx, id, serial)
	}
	return nil
}

// revocations returns the changes that close those of the links that are open.
func revocations(g *member.Group, serials []uint64) (out []member.PendingChange) {
	for _, in := range g.State.Invites() {
		if slices.Contains(serials, in.Serial) {
			out = append(out, member.WantChange(groups.Change{Kind: groups.KindRevokeInvite, Serial: in.Serial}))
		}
	}
	if len(out) > 0 && g.State.Form() == groups.FormPublic {
		out = append(out, member.WantChange(groups.Change{Kind: groups.KindRekey}))
	}
	return out
}

// linkOfLeaver returns the change that revokes an open link of a member who leaves, or nil. A leaver who is no admin any more
// has left it open, and could neither see nor revoke it.
func linkOfLeaver(g *member.Group, leavers []groups.Target, now unixms.Time) *groups.Change {
	for _, in := range g.State.Invites() {
		if in.NotAfter >= now && slices.ContainsFunc(leavers, func(t groups.Target) bool { return t.Account == in.Maker }) {
			return &groups.Change{Kind: groups.KindRevokeInvite, Serial: in.Serial}
		}
	}
	return nil
}

// waitCleared waits until a link's mailbox has been emptied, for at most linkClearTimeout.
func (c *Admin) waitCleared(ctx context.Context, id ident.GroupID, serial uint64) {
	ctx, stop := context.WithTimeout(ctx, linkClearTimeout)
	defer stop()
	for {
		moved, there := c.Moved.Watch(), false
		err := c.Core.View(func(tx *store.Tx) error {
			there = slices.ContainsFunc(tx.GroupLinks(id),
				func(l store.GroupLink) bool { return l.Serial == serial })
			return nil
		})
		if err != nil || !there {
			return
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return
		}
	}
}

// RevokeUsedUp queues the revocation on the nodes of the links that an admission has used up. Those who still wait with
// one learn of its end only from that.
func (c *Admin) RevokeUsedUp(tx *store.Tx, g *member.Group, b member.Before) error {
	if g.State.Form() == groups.FormPublic {
		return nil
	}
	open := g.State.Invites()
	for _, in := range b.Invites {
		remains := slices.ContainsFunc(open, func(i groups.Invite) bool { return i.Serial == in.Serial })
		if remains || len(in.For) > 0 || in.NotAfter < c.Core.NowMS() {
			continue
		}
		if _, err := c.QueuePending(tx, g.ID, member.PendingChange{Revoke: envelope.Serial(in.Commit, 0)}); err != nil {
			return err
		}
	}
	return nil
}

// endedLink returns a link created by this device whose invitation is no longer open.
func endedLink(tx *store.Tx, g *member.Group) (store.GroupLink, bool) {
	links := tx.GroupLinks(g.ID)
	if len(links) == 0 {
		return store.GroupLink{}, false
	}
	open := map[uint64]bool{}
	for _, i := range g.State.Invites() {
		open[i.Serial] = true
	}
	i := slices.IndexFunc(links, func(l store.GroupLink) bool { return !open[l.Serial] })
	if i < 0 {
		return store.GroupLink{}, false
	}
	return links[i], true
}

// clearLink empties a link's mailbox, which may have expired or never existed, and then deletes its seed.
func (w *Worker) clearLink(ctx context.Context, l store.GroupLink) error {
	if err := boxOf(groups.NewLink(l.Seed, [16]byte{})).Empty(ctx, w.c.Core); err != nil {
		return err
	}
	return w.c.Core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		tx.DropGroupLink(w.Group, l.Serial)
		return tx.Err()
	})
}

// roomForLink returns an error if the group cannot have another link.
func roomForLink(g *member.Group, now time.Time) error {
	if g.State.Form() != groups.FormPublic {
		return nil
	}
	doors := 0
	for _, i := range g.State.Invites() {
		if len(i.For) == 0 && i.NotAfter >= unixms.Of(now) { // expired links do not count
			doors++
		}
	}
	if doors >= groups.MaxDoors {
		return fault.New(fault.Limited, "make group link",
			"a public group can have at most %d open links: close one first", groups.MaxDoors).
			Because(reason.TooManyGroupLinks)
	}
	return nil
}

// boxOf returns a link's mailbox. It is accessed over different circuits than the group's mailbox.
func boxOf(link *groups.Link) onetime.Box {
	return onetime.Box{Mailbox: link.Mailbox(), Key: member.SeedKey{Seed: link.MailboxKey()},
		Authority: member.SeedKey{Seed: link.Authority()}, Purpose: core.PurposeFetch}
}
