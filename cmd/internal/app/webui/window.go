package webui

import (
	"slices"

	"github.com/starling-swarm/starling/client"
)

// The number of messages that are rendered: at the end of a conversation, and around a message.
const (
	endWindow    = 50
	middleWindow = 150
)

// loadWindow reads the messages around the view's anchor, and reports whether more exist on each side.
func (p *page) loadWindow() (all []client.Message, older, newer bool) {
	// If the anchor has disappeared, one of its neighbours keeps the place.
	at := max(0, slices.Index(p.window, p.anchor))
	for _, anchor := range append([]int64{p.anchor}, p.window[at:]...) {
		if anchor == 0 {
			break
		}
		all, _ = p.svc.Messages(p.ctx, client.Filter{Conversation: p.Conversation, Around: anchor,
			Limit: middleWindow})
		if i := slices.IndexFunc(all, func(m client.Message) bool { return m.Seq == anchor }); i >= 0 {
			p.anchor = anchor
			return all, i >= middleWindow/2, len(all)-1-i >= middleWindow/2
		}
	}
	p.anchor = 0
	all, _ = p.svc.Messages(p.ctx, client.Filter{Conversation: p.Conversation, Newest: true,
		Limit: endWindow})
	return all, len(all) == endWindow, false
}
