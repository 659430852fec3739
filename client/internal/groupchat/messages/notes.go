package messages

import (
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/pushwire"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// markForPush says in put whether and how the delivery that it stores should notify the other members.
func (c *Messages) markForPush(tx *store.Tx, put *envelope.Store, g *member.Group, delivery store.Delivery) {
	if !c.Core.Pushes() {
		return
	}
	id := g.ID
	switch notifies, call := content.Notifies(delivery.Body); {
	case !notifies, !g.CanPost() && !isTakeOver(delivery.Body):
		put.Silent = true
		return
	case call:
		put.Wake = c.Core.NewTag(id.Key(), new(pushwire.GroupCallKey(id)))
	default:
		put.Wake = c.Core.NewTag(id.Key(), nil)
	}
	if me := g.State.Member(c.Core.Me); me != nil && c.Core.CarriesNotes() {
		note := c.noteOf(tx, g, delivery)
		note.Writer = pushwire.WriterKey(id, me.Sign)
		put.Note = note.Seal(core.NoteRandomness(), *put.Wake, g.State.SignNote)
	}
}

func (c *Messages) noteOf(tx *store.Tx, g *member.Group, delivery store.Delivery) (note pushwire.GroupNote) {
	body, _ := content.DecodeBody(delivery.Body)
	for _, id := range content.Addressees(body.GetText()) {
		if m := g.State.Member(id); m != nil {
			note.Mentioned = append(note.Mentioned, pushwire.MentionKey(g.ID, m.Sign))
		}
	}
	// A repetition is not for newer members. A queued message takes the group's timer when it is sealed.
	key, ok := g.State.NoteKey(c.Core.NowMS().Day())
	if ok && !c.isRepetition(tx, delivery) && c.TimerOf(tx, g) == 0 {
		note.Day, note.Preview = key, content.PreviewOf(body)
	}
	return note
}

// signerOf returns the key that stores put, and whether that is the moderator key. Nodes know no roles, so only that key
// makes a mention of everybody pass the members' mutes.
func signerOf(g *member.Group, put envelope.Store, raw []byte) (key account.Signer, toAll bool) {
	if seed, ok := g.State.ModerateKey(); ok && len(put.Note) > 0 {
		if body, _ := content.DecodeBody(raw); body.GetText().GetMentionsAll() {
			return member.SeedKey{Seed: seed}, true
		}
	}
	return member.SeedKey{Seed: g.State.WriteKey()}, false
}

// withoutMentionOfAll clears that mention in body, and returns its encoding. raw is the encoding before.
func withoutMentionOfAll(body *bodyv1.Body, raw []byte) []byte {
	text := content.TextOf(body)
	if !text.GetMentionsAll() {
		return raw
	}
	text.MentionsAll = false
	cleared, _ := proto.Marshal(body) // it was decoded, so it encodes
	return cleared
}
