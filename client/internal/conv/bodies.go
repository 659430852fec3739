package conv

import (
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// ApplyBody passes a received body to apply, both decoded and raw, under core.Core.Contain. In place of a message
// that is malformed or makes apply panic, it passes content.Placeholder. For such a body that is no message, like a
// receipt, it passes nil.
func (c *Conversations) ApplyBody(owner ident.Peer, e envelope.Envelope, raw []byte,
	apply func(body *bodyv1.Body, raw []byte) error) error {
	var body *bodyv1.Body
	substitute := func() error {
		if body != nil && body.GetText() == nil {
			return apply(nil, nil)
		}
		placeholder, encoded := content.Placeholder(body)
		return apply(placeholder, encoded)
	}
	valid := false
	c.core.Failures.Try("decode a received message", func() { body, valid = content.DecodeBody(raw) })
	if !valid {
		c.core.Failures.Note("decode a received message", "its body is malformed")
		return c.core.Contain(owner, e, substitute)
	}
	return c.core.Contain(owner, e, func() error { return apply(body, raw) }, substitute)
}
