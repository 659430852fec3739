package admin

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
)

// noteNewcomers sets markerNames for the commit of a change that lets accounts in.
func noteNewcomers(tx *store.Tx, g *member.Group, ch groups.Change, commit []byte) {
	// The first guests have the admin's name from their invitations, so a new group need not wait for a list.
	firstGuests := ch.Kind == groups.KindInvite && len(ch.Invite.For) > 0 && len(g.State.Members()) == 1
	if ch.Kind == groups.KindAdd || ch.Kind == groups.KindInvite && !firstGuests {
		markerNames.SetNote(tx, g.ID, store.Held, envelope.CommitHash(commit))
	}
}

// HasAdmitted reports whether the commit that this device has just applied is its own addition or invitation.
func (c *Admin) HasAdmitted(tx *store.Tx, g *member.Group) bool {
	proposed, ok := markerNames.Note(tx, g.ID)
	if !ok {
		return false
	}
	markerNames.Drop(tx, g.ID)
	_, head := g.State.Head()
	return proposed == head && !g.State.Disbanded()
}

func kindOfAsk(body []byte) string {
	if groups.IsRequestName(body) {
		return member.AskName
	}
	return member.AskRequest
}

// requestNames holds the names that accompany requests to join, by the signing key of the request.
type requestNames map[[32]byte]requestName

type requestName struct {
	name string
	ask  store.GroupAsk
}

// openNames returns the names among the requests. It answers those that are invalid or superseded.
func (a *answers) openNames(tx *store.Tx, g *member.Group) requestNames {
	names := requestNames{}
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != member.AskName {
			continue
		}
		opened := a.w.opened.open(g.State, ask)
		if !opened.named {
			a.w.c.answered(tx, a.Effects, &ask)
			continue
		}
		if earlier, ok := names[opened.sign]; ok {
			a.w.c.answered(tx, a.Effects, &earlier.ask)
		}
		names[opened.sign] = requestName{opened.name, ask}
	}
	return names
}
