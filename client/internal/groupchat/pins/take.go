package pins

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

const (
	// maxParcels bounds the parcels that wait in a group whose admins this device does not know yet.
	maxParcels = 4
	// parcelLife is the maximum time for which a parcel is kept without the group's keys.
	parcelLife = 30 * member.Day
)

// Receive keeps the pinned messages in r until the group is read. They can arrive before the admission.
func (c *Courier) Receive(tx *store.Tx, g *member.Group, from ident.AccountID, r *bodyv1.GroupReturn) {
	fromAdmin := g.Opens() && member.IsAdmin(g.State, from)
	if !fromAdmin && (g.Opens() || len(taskTake.Accounts(tx, g.ID)) >= maxParcels) {
		return
	}
	pins, _ := proto.Marshal(&bodyv1.GroupReturn{Pins: r.GetPins()[:min(len(r.GetPins()), maxPins)]}) // it was decoded, so it encodes
	now := c.Core.NowMS()
	taskTake.For(from).SetNote(tx, g.ID, now, Parcel{From: from, At: now, Pins: pins})
}

// take runs taskTake.
func (c *Courier) take(ctx context.Context, e store.GroupTask) error {
	parcel, _ := taskTake.Codec.Decode(e.Note) // a malformed note names no admin
	opened := core.Load(c.Core, func(tx *store.Tx) bool {
		g, err := c.Get(tx, e.Group)
		return err == nil && g.Opens()
	})
	if opened {
		if err := c.catchUp(ctx, e.Group); err != nil {
			return err
		}
	}
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		if age := c.Core.NowMS().Sub(parcel.At); !opened && age < parcelLife {
			taskTake.For(parcel.From).SetNote(tx, g.ID, c.After(max(2*time.Second, age/2)), parcel)
			return tx.Err()
		}
		tx.DropGroupTasks(e.Group, e.Kind)
		r := new(bodyv1.GroupReturn)
		if !g.Opens() || !member.IsAdmin(g.State, parcel.From) || c.People.Blocked(tx, parcel.From) ||
			proto.Unmarshal(parcel.Pins, r) != nil {
			return tx.Err()
		}
		slices.SortFunc(r.GetPins(), func(a, b *bodyv1.PassedPin) int { return cmp.Compare(a.GetStoredAt(), b.GetStoredAt()) })
		for _, pin := range r.GetPins() {
			c.add(tx, fx, g, parcel, pin)
		}
		return tx.Err()
	})
}

// add adds and pins a message, unless this device has it. Its author's later edits and deletions apply as to any other.
func (c *Courier) add(tx *store.Tx, fx *core.Effects, g *member.Group, parcel Parcel, pin *bodyv1.PassedPin) {
	author, conversation := ident.AccountID(pin.GetMessage().GetAuthor()), c.ConversationOf(tx, g.ID).String()
	wasMember := g.State.Member(author) != nil || g.State.WasMember(author)
	if author == c.Core.Me || !wasMember || c.People.Blocked(tx, author) {
		return
	}
	text := standingAlone(pin.GetText())
	raw, _ := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Text{Text: text}}) // likewise
	storedAt := min(max(unixms.Time(pin.GetStoredAt()), 1), parcel.At)
	m := store.Message{ID: ident.MessageID(pin.GetMessage().GetMessageId()), Sender: author, Conversation: conversation,
		Text: text.GetText(), Body: raw, SentAt: min(max(unixms.Time(pin.GetSentAt()), 1), storedAt), StoredAt: storedAt,
		ReceivedAt: unixms.Of(fx.Now), MailboxSeq: conv.PassedPosition, HandedOut: true,
		Mentioned: content.Concerns(text, conversation, c.Core.Me)}
	c.Convs.AddPassedPin(tx, fx, &m, parcel.From)
}
