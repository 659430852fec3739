package messages

import (
	"crypto/rand"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// An introduction is a body with nothing but a profile. A newcomer sends one, and so does the admin's device that lets
// newcomers in. The admin's also lists the names of the other members, who therefore need not be online.

const (
	// introduced is the largest group in which a new member announces its name on joining. In larger groups the
	// name is sent with the first message.
	introduced = 100
	// maxPassedNames keeps a list of the longest names within one envelope.
	maxPassedNames = 200
)

// IsIntroduction reports whether an encoded body holds only names and a picture, which later members receive anyway.
func IsIntroduction(raw []byte) bool {
	body, ok := content.DecodeBody(raw)
	return ok && body.GetKind() == nil && len(body.ProtoReflect().GetUnknown()) == 0
}

// Introduce sends this account's profile to the other members.
func (c *Messages) Introduce(tx *store.Tx, g *member.Group) error {
	body := new(bodyv1.Body)
	if len(g.State.Members()) <= introduced {
		c.attachProfile(tx, g.ID, body)
	}
	return c.queueIntroduction(tx, g, body)
}

// IntroduceAll sends this account's profile and the names that the members gave themselves, never their nicknames.
func (c *Messages) IntroduceAll(tx *store.Tx, fx *core.Effects, g *member.Group) error {
	var names []*bodyv1.MemberName
	for _, m := range g.State.Members() {
		if len(names) == maxPassedNames {
			break
		}
		if name := tx.Peer(m.Account).Name; name != "" && m.Account != c.Core.Me {
			names = append(names, &bodyv1.MemberName{Account: m.Account[:], Name: name})
		}
	}
	body := &bodyv1.Body{Profile: new(bodyv1.Profile)}
	if !c.People.AddProfile(tx, body, 0) && len(names) == 0 {
		return tx.Err()
	}
	body.Profile.Members = names
	fx.Kick(g.ID)
	return c.queueIntroduction(tx, g, body)
}

func (c *Messages) queueIntroduction(tx *store.Tx, g *member.Group, body *bodyv1.Body) error {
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

// applyPassedNames applies an admin's list of names to the members who have none.
func (c *Messages) applyPassedNames(tx *store.Tx, fx *core.Effects, g *member.Group, from ident.AccountID,
	names []*bodyv1.MemberName) {
	if sender := g.State.Member(from); sender == nil || sender.Role != groups.Admin {
		return
	}
	changed := false
	for _, n := range names[:min(len(names), maxPassedNames)] {
		if len(n.GetAccount()) != len(from) || len(n.GetName()) > content.MaxName {
			continue
		}
		id := ident.AccountID(n.GetAccount())
		if g.State.Member(id) != nil && c.People.SetPassedName(tx, id, n.GetName()) {
			changed = true
		}
	}
	if changed {
		c.Changed(tx, fx, g.ID)
	}
}
