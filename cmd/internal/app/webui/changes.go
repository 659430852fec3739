package webui

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// maxRenamers bounds the members whose renames a thread shows although they have no message in it.
const maxRenamers = 300

// changeLines returns the lines for renames and timers, by the number of messages of the window that precede them.
func (p *page) changeLines(window []client.Message, older, newer bool) map[int][]fragment {
	peer, _ := ident.ParsePeer(p.Conversation) // it is open, so it is valid
	var members []ident.AccountID
	if g := p.Current.Group; g != nil {
		for _, m := range g.Members[:min(len(g.Members), maxRenamers)] {
			members = append(members, m.Account)
		}
		for _, m := range window {
			if !slices.Contains(members, m.From) {
				members = append(members, m.From)
			}
		}
	}
	changes, _ := p.c.Conversation(peer).ContactChanges(p.ctx, members...) // a failed store ends the process
	lines := map[int][]fragment{}
	for i, change := range changes {
		at := len(window)
		for at > 0 && window[at-1].Seq > change.After {
			at--
		}
		if at == 0 && older || at == len(window) && newer {
			continue
		}
		lines[at] = append(lines[at], fragment{fmt.Sprint("change", i), "change", p.changeText(change)})
	}
	return lines
}

func (p *page) changeText(change client.ContactChange) string {
	if change.Timer != nil {
		return narrator{p.call, p.Conversation}.timer(change.By, *change.Timer)
	}
	if change.NewName == "" {
		return p.T("“{name}” removed their name", "name", plain.Line(change.OldName))
	}
	return p.T("“{name}” changed their name to “{text}”", "name", plain.Line(change.OldName),
		"text", plain.Line(change.NewName))
}
