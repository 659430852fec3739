package webui

import (
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// reaction is an emoji below a message.
type reaction struct {
	Emoji string
	From  []ident.AccountID
	Who   string // the first of their names
	Mine  bool
}

func (p *page) reactions(m *client.Message) (out []reaction) {
	for _, r := range m.Reactions {
		i := slices.IndexFunc(out, func(o reaction) bool { return o.Emoji == r.Emoji })
		if i < 0 {
			i = len(out)
			out = append(out, reaction{Emoji: r.Emoji})
		}
		out[i].From = append(out[i].From, r.From)
		out[i].Mine = out[i].Mine || r.From == p.me
	}
	for i := range out {
		out[i].Who = p.someNames(out[i].From)
	}
	return out
}
