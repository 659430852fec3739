package messages

import (
	"context"
	"crypto/rand"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// An introduction is a body with nothing but a profile. A member sends one when it joins or takes another name. Those who
// come later get the name from a list: see name_lists.go.

// Tasks returns the tasks that this package runs.
func (c *Messages) Tasks() member.Tasks {
	return member.Tasks{member.TaskNames: c.syncNames, member.TaskIntroduce: c.reintroduce}
}

// IsIntroduction reports whether an encoded body holds only names and a picture, which later members receive anyway.
func IsIntroduction(raw []byte) bool {
	body, ok := content.DecodeBody(raw)
	return ok && body.GetKind() == nil && len(body.ProtoReflect().GetUnknown()) == 0
}

// Introduce sends this account's profile to the other members, unless they have it.
func (c *Messages) Introduce(tx *store.Tx, g *member.Group) error {
	body := new(bodyv1.Body)
	c.attachProfile(tx, g.ID, body)
	if body.Profile == nil {
		return tx.Err()
	}
	raw, err := proto.Marshal(body)
	if err != nil {
		return fault.Wrap(fault.Internal, "encode profile", err)
	}
	delivery := store.Delivery{Kind: store.DeliveryGroup, Peer: g.ID.Key(), SentAt: c.Core.NowMS(), Body: raw}
	rand.Read(delivery.Message[:])
	return c.queueGroupDelivery(tx, g, delivery)
}

// reintroduce runs member.TaskIntroduce.
func (c *Messages) reintroduce(_ context.Context, e store.GroupTask) error {
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		member.TaskIntroduce.Drop(tx, g.ID)
		if !g.Opens() || c.Replaced(tx, g.ID) {
			return tx.Err()
		}
		fx.Kick(g.ID)
		c.NamesInTurn(tx, g)
		return c.Introduce(tx, g)
	})
}

// isSilent reports whether a body needs no check of its sender's key: it is an introduction that changes no known name.
func (c *Messages) isSilent(tx *store.Tx, conversation ident.GroupID, from ident.AccountID, body *bodyv1.Body) bool {
	if body.GetKind() != nil || content.IsPlaceholder(body) {
		return false
	}
	known, _ := c.People.ChosenName(tx, conversation, from)
	return known == "" || known == naming.Clean(body.GetProfile().GetName())
}
