package webui

import (
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

// setPosting turns "Only admins can post" on or off.
func (k *call) setPosting() error {
	r := sessionapi.GroupPostingRequest{Group: k.args.Get("group"), Who: "all"}
	if k.args.Get("value") == "on" {
		r.Who = "admins"
	}
	_, err := k.svc.SetGroupPosting(k.ctx, r)
	return err
}

// isFolded reports whether the thread shows a line in the place of a message. The user's own have a remark instead.
func (p *page) isFolded(m *client.Message) bool {
	return m.Folded && !m.Mine && !slices.Contains(p.unfolded, m.Seq)
}

// maxFoldedLast bounds the folded messages that the list passes over to find a chat's last one.
const maxFoldedLast = 20

// lastUnfolded returns the message that the list shows of a conversation, or nil.
func (p *page) lastUnfolded(conversation string) *client.Message {
	for _, limit := range []int{1, maxFoldedLast} {
		all, _ := p.svc.Messages(p.ctx, client.Filter{Conversation: conversation, Newest: true, Limit: limit})
		for i := range slices.Backward(all) {
			if !all[i].Folded {
				return &all[i]
			}
		}
		if len(all) < limit {
			break
		}
	}
	return nil
}
