package messages

import (
	"slices"
	"strconv"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// AddNotices adds notices that describe a commit. g is the group after the commit.
func (c *Messages) AddNotices(tx *store.Tx, fx *core.Effects, g *member.Group, b member.Before, commit []byte,
	env envelope.Envelope) error {
	c.resetProfileSent(tx, g, b)
	d, err := g.State.Describe(commit)
	if err != nil {
		c.Core.Log.Debug("commit not described", "error", err)
		return tx.Err()
	}
	c.noteRevokedLink(tx, d, b)
	id := ident.MessageID(d.Hash[:16])
	for _, n := range noticesOf(d, &b, g.State.Members()) {
		c.AddNotice(tx, fx, g, id, n, content.Capped(d.At, env.StoredAt), env.Seq)
		id[15]++
	}
	return tx.Err()
}

// noteRevokedLink remembers that a commit has revoked a link that this account may have made.
func (c *Messages) noteRevokedLink(tx *store.Tx, d *groups.Described, b member.Before) {
	if d.Void || d.Kind != groups.KindRevokeInvite {
		return
	}
	for _, in := range b.Invites {
		if in.Serial == d.Change.Serial && len(in.For) == 0 && (in.Maker == c.Core.Me || in.Maker == ident.AccountID{}) {
			metaRevoked.For(strconv.FormatUint(in.Serial, 10)).Set(tx, 1)
		}
	}
}

// LinkWasRevoked reports whether this device has applied the revocation of an own link. The state does not say why one is gone.
func (c *Messages) LinkWasRevoked(tx *store.Tx, serial uint64) bool {
	return metaRevoked.For(strconv.FormatUint(serial, 10)).Get(tx) != 0
}

// noticesOf returns the notices for a commit, given the group before it and the members after it.
func noticesOf(d *groups.Described, b *member.Before, after []*groups.Member) (out []*bodyv1.Notice) {
	say := func(kind bodyv1.Notice_Kind, text string, members ...ident.AccountID) {
		n := &bodyv1.Notice{Kind: kind, Members: content.MentionBytes(members), Text: text}
		if !d.Void {
			n.By = d.Author[:]
		}
		out = append(out, n)
	}
	if d.Kind == groups.KindDisband {
		say(bodyv1.Notice_KIND_DISBANDED, "")
	}
	if d.Void {
		return out
	}
	switch ch := d.Change; d.Kind {
	case groups.KindAdd:
		added, joined := newcomers(d.Index, b.Invites, after)
		back := returned(ch)
		joined = slices.DeleteFunc(joined, func(id ident.AccountID) bool { return slices.Contains(back, id) })
		if len(added) > 0 {
			say(bodyv1.Notice_KIND_ADDED, "", added...)
		}
		if len(joined) > 0 {
			say(bodyv1.Notice_KIND_JOINED, "", joined...)
		}
		if len(back) > 0 {
			say(bodyv1.Notice_KIND_RETURNED, "", back...)
		}
	case groups.KindJoin:
		say(bodyv1.Notice_KIND_JOINED, "", d.Author)
		for _, in := range b.Invites {
			if slices.Contains(in.Accounts(), d.Author) {
				out[0].Kind, out[0].By = bodyv1.Notice_KIND_ADDED, in.By[:]
			}
		}
	case groups.KindRemove:
		if ch.Return {
			return out // the following addition reports the rejoin
		}
		kind := bodyv1.Notice_KIND_REMOVED
		switch {
		case ch.Ban:
			kind = bodyv1.Notice_KIND_BANNED
		case ch.Left:
			kind = bodyv1.Notice_KIND_LEFT
		}
		say(kind, "", member.Targets(ch)...)
	case groups.KindRole:
		say(bodyv1.Notice_KIND_ROLE, string(member.RoleOf(ch.Role)), member.Targets(ch)...)
	case groups.KindInfo:
		infoNotices(&b.Info, &ch.Info, func(kind bodyv1.Notice_Kind, text string) { say(kind, text) })
	case groups.KindInvite:
		if len(ch.Invite.For) > 0 {
			say(bodyv1.Notice_KIND_INVITED, "", ch.Invite.Accounts()...)
		}
	case groups.KindRevokeInvite:
		if ch.Ban && len(ch.Accounts) > 0 {
			say(bodyv1.Notice_KIND_BANNED, "", ch.Accounts...)
		}
	}
	return out
}

// newcomers splits a commit's new members into those invited by an admin and those who joined by link.
func newcomers(index uint64, invites []groups.Invite,
	after []*groups.Member) (added, joined []ident.AccountID) {
	for _, m := range after {
		invited := func(i groups.Invite) bool { return slices.Contains(i.Accounts(), m.Account) }
		switch {
		case m.Joined != index:
		case slices.ContainsFunc(invites, invited):
			added = append(added, m.Account)
		default:
			joined = append(joined, m.Account)
		}
	}
	return added, joined
}

// returned returns the accounts that an addition readmits with new keys.
func returned(ch *groups.Change) (out []ident.AccountID) {
	for _, a := range ch.Adds {
		if a.Serial == 0 && a.Replaces != 0 {
			out = append(out, a.Member.Account)
		}
	}
	return out
}

func infoNotices(old, now *groups.Info, say func(bodyv1.Notice_Kind, string)) {
	if now.Name != old.Name {
		say(bodyv1.Notice_KIND_RENAMED, now.Name)
	}
	if now.Description() != old.Description() {
		say(bodyv1.Notice_KIND_DESCRIBED, now.Description())
	}
	if string(now.Picture) != string(old.Picture) {
		say(bodyv1.Notice_KIND_PICTURE, "")
	}
	if now.Timer != old.Timer {
		text := "" // off
		if now.Timer > 0 {
			text = conv.TimerOfSeconds(now.Timer).After.String()
		}
		say(bodyv1.Notice_KIND_TIMER, text)
	}
	// This one is last, so that the others have the IDs under which they may be stored already.
	switch {
	case now.AdminsOnly() && !old.AdminsOnly():
		say(bodyv1.Notice_KIND_POSTING, conv.PostingAdmins)
	case !now.AdminsOnly() && old.AdminsOnly():
		say(bodyv1.Notice_KIND_POSTING, conv.PostingAll)
	}
}
