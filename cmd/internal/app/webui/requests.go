package webui

import (
	"net/url"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// maxClaimed is the maximum number of unverified messages in a dialog.
const maxClaimed = 100

// checkRequest starts the lookup of the sender of a request that the user has opened.
func (k *call) checkRequest() {
	args := url.Values{"peer": {k.args.Get("peer")}}
	k.tab.command("run", map[string]any{"action": "request.check", "args": args})
}

// Claimed returns the newest unverified messages in an account's name.
func (p *page) Claimed(peer string) ([]client.Message, error) {
	id, err := ident.ParseAccountID(peer)
	if err != nil {
		return nil, err
	}
	all, err := p.c.Contact(id).Claimed(p.ctx)
	return all[max(0, len(all)-maxClaimed):], err
}
