package client

import (
	"context"
	"unicode/utf8"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
)

// SetDraft stores the conversation's draft, or removes it if the text is empty, and shares it with the
// account's other devices. The newest draft wins, and sending a message removes it. Drafts are encrypted with
// a day key, so a recovery does not restore them.
func (h ConversationHandle) SetDraft(ctx context.Context, text string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	c, peer := h.c, h.peer
	if err := c.core.Keys.CheckActive("keep draft"); err != nil {
		return err
	}
	if err := c.checkPeer(peer); err != nil {
		return err
	}
	if len(text) > content.MaxText || !utf8.ValidString(text) {
		return fault.New(fault.Invalid, "keep draft", "want at most %d bytes of UTF-8", content.MaxText)
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		return c.convs.SetDraft(tx, fx, peer, text, c.core.NowMS())
	})
}
