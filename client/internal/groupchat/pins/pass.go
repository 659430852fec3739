package pins

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// linkSize is that of an element of devicesync.GroupPinLinks: serial u64 | not after u64.
const linkSize = 16

// NoteLink records that a new link passes on the pinned messages. Links of earlier releases do not, because their makers chose
// only the days of history.
func NoteLink(e *member.Engine, tx *store.Tx, id ident.GroupID, link *groups.Invite) error {
	docs, subject := e.Core.Docs(tx), string(id[:])
	var err error
	for _, old := range docs.Elements(devicesync.GroupPinLinks, subject) {
		// A device that was away can still see an admission by a link that has ended.
		if len(old) != linkSize || e.Core.NowMS().Sub(unixms.Time(binary.BigEndian.Uint64(old[8:]))) > groups.LinkLife {
			err = errors.Join(err, docs.Discard(devicesync.GroupPinLinks, subject, old))
		}
	}
	element := binary.BigEndian.AppendUint64(devicesync.Uint(link.Serial), uint64(link.NotAfter))
	return errors.Join(err, docs.Add(devicesync.GroupPinLinks, subject, element), e.Core.SaveDocuments(tx))
}

// NoteAdmissions schedules the pinned messages for those whom the commit that g has just applied admits by such a link.
func (c *Courier) NoteAdmissions(tx *store.Tx, g *member.Group, commit []byte) {
	links := c.Core.Docs(tx).Elements(devicesync.GroupPinLinks, string(g.ID[:]))
	if len(links) == 0 || !g.Admin() {
		return
	}
	d, err := g.State.Describe(commit)
	if err != nil || d.Void || d.Change == nil || len(tx.Pinned(c.ConversationOf(tx, g.ID).String())) == 0 {
		return
	}
	for _, add := range d.Change.Adds {
		used := func(link []byte) bool { return len(link) == linkSize && binary.BigEndian.Uint64(link) == add.Serial }
		if who := add.Member.Account; slices.ContainsFunc(links, used) {
			taskPass.For(who).SetNote(tx, g.ID, c.Core.CopyDue(tx, c.Core.NowMS()), who)
		}
	}
}

// pass runs taskPass.
func (c *Courier) pass(ctx context.Context, e store.GroupTask) error {
	to, _ := taskPass.Codec.Decode(e.Note) // a malformed note names no member
	if err := c.catchUp(ctx, e.Group); err != nil {
		return err
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		tx.DropGroupTasks(e.Group, e.Kind)
		if !g.Opens() || !g.Admin() || g.State.Member(to) == nil || c.People.Blocked(tx, to) {
			return tx.Err()
		}
		parcel := &bodyv1.GroupReturn{GroupId: g.ID[:]}
		for _, m := range tx.Pinned(c.ConversationOf(tx, g.ID).String()) {
			pin := passedPin(&m)
			if pin != nil && len(parcel.Pins) < maxPins && proto.Size(parcel)+proto.Size(pin) < content.MaxEncodedText {
				parcel.Pins = append(parcel.Pins, pin)
			}
		}
		if len(parcel.Pins) == 0 {
			return tx.Err()
		}
		return c.SendGroupControl(tx, to, parcel)
	})
}

// catchUp applies the group's mailbox, which may hold a pinned message, or its deletion.
func (c *Courier) catchUp(ctx context.Context, id ident.GroupID) error {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	return member.OrNoGroup(c.CatchUp(ctx, id))
}

// passedPin returns a message as a newcomer gets it, or nil if it must not be passed on.
func passedPin(m *store.Message) *bodyv1.PassedPin {
	body, _ := content.DecodeBody(m.Body)
	text := content.TextOf(body)
	if text == nil || m.ExpiresAt != 0 || m.ExpireAfter != 0 || m.Folded || m.Unverified || m.MailboxSeq == 0 {
		return nil
	}
	return &bodyv1.PassedPin{Message: &bodyv1.MessageRef{MessageId: m.ID[:], Author: m.Sender[:]},
		SentAt: int64(m.SentAt), StoredAt: int64(m.StoredAt), Text: standingAlone(text)}
}

// standingAlone returns a text without the parts that depend on other messages: a newcomer lacks the quoted one, and a poll's votes.
func standingAlone(t *bodyv1.Text) *bodyv1.Text {
	return &bodyv1.Text{Text: t.GetText(), Attachments: t.GetAttachments(), LinkPreview: t.GetLinkPreview(), Mentions: t.GetMentions()}
}
