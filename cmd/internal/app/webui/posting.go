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
