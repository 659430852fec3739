package client

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// SendBody sends a body as it is.
func (c *Client) SendBody(to ident.AccountID, body *bodyv1.Body) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		fx.Kick(to)
		return c.queueQuiet(tx, to, body, fx.Now)
	})
}

// PanicAtMallory makes the client panic with the content of each direct message that has a profile with that name, after it has
// stored the profile. Call it before Run.
func (c *Client) PanicAtMallory() {
	c.in.Hooks.Profile = func(_ *store.Tx, _ *core.Effects, m *inbox.Mail) error {
		if m.Body.GetProfile().GetName() == "Mallory" {
			panic(m.Body.String())
		}
		return nil
	}
}

// SendGroupBody sends a body to a group as it is.
func (c *Client) SendGroupBody(to ident.GroupID, body *bodyv1.Body) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		fx.Kick(to)
		_, err := c.groups.QueueChange(tx, to, store.Stamp{At: c.core.NowMS(), Change: ident.MessageID{1}}, body)
		return err
	})
}
