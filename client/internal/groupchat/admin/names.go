package admin

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
)

// noteNewcomers sets markerNames for the commit of a change, if newcomers begin to read there.
func (c *Admin) noteNewcomers(tx *store.Tx, g *member.Group, ch groups.Change, commit []byte) {
	public := g.State.Form() == groups.FormPublic
	needed := false
	switch ch.Kind {
	case groups.KindAdd:
		needed = true
	case groups.KindInvite: // a guest has the admin's own name from the invitation
		guests := len(ch.Invite.For) > 0
		needed = guests && len(g.State.Members()) > 1 || !guests && public
	default: // whoever joins a public group later has only the newest generation
		decoded, err := envelope.DecodeCommit(commit)
		isOpenLink := func(i groups.Invite) bool { return len(i.For) == 0 && i.NotAfter > c.Core.NowMS() }
		needed = public && err == nil && decoded.Generation != g.State.Generation() &&
			slices.ContainsFunc(g.State.Invites(), isOpenLink)
	}
	if needed {
		markerNames.SetNote(tx, g.ID, store.Held, envelope.CommitHash(commit))
	}
}

// OwesNames reports whether this device must introduce the members after the commit that it has just applied.
func (c *Admin) OwesNames(tx *store.Tx, g *member.Group) bool {
	proposed, ok := markerNames.Note(tx, g.ID)
	if !ok {
		return false
	}
	markerNames.Drop(tx, g.ID)
	_, head := g.State.Head()
	return proposed == head && !g.State.Disbanded()
}
