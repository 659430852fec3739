package webui

import (
	"slices"

	"github.com/starling-swarm/starling/client"
)

// The number of rows of messages that are rendered: at the end of a conversation, and around a message.
const (
	endWindow    = 50
	middleWindow = 150
)

// maxRead bounds the messages of a window. A row can stand for the arrivals of a whole group.
const maxRead = 2400

// A stretch is consecutive messages of a conversation.
type stretch struct {
	messages     []client.Message
	at           int  // index of the anchor, or of the newest message; -1: there is none
	older, newer bool // more exist on that side
}

// loadWindow reads the messages around the view's anchor, and reports whether more exist on each side.
func (p *page) loadWindow() (all []client.Message, older, newer bool) {
	// If the anchor has disappeared, one of its neighbours keeps the place.
	at := max(0, slices.Index(p.window, p.anchor))
	for _, anchor := range append([]int64{p.anchor}, p.window[at:]...) {
		if anchor == 0 {
			break
		}
		read := func(limit int) stretch { return p.readAround(anchor, limit) }
		if s := fillRows(middleWindow, middleWindow/2, read, p.sameArrivals); s.at >= 0 {
			p.anchor = anchor
			return s.messages, s.older, s.newer
		}
	}
	p.anchor = 0
	s := fillRows(endWindow, endWindow, p.readEnd, p.sameArrivals)
	return s.messages, s.older, false
}

func (p *page) readAround(anchor int64, limit int) stretch {
	all, _ := p.svc.Messages(p.ctx, client.Filter{Conversation: p.Conversation, Around: anchor, Limit: limit})
	at := slices.IndexFunc(all, func(m client.Message) bool { return m.Seq == anchor })
	return stretch{messages: all, at: at, older: at >= limit/2, newer: len(all)-1-at >= limit/2}
}

func (p *page) readEnd(limit int) stretch {
	all, _ := p.svc.Messages(p.ctx, client.Filter{Conversation: p.Conversation, Newest: true, Limit: limit})
	return stretch{messages: all, at: len(all) - 1, older: len(all) == limit}
}

// fillRows reads limit messages, and more if so many share a row that scrolling could not get past them. It returns
// up to reach rows on each side of the anchor's.
func fillRows(limit, reach int, read func(limit int) stretch, sameRow func(a, b *client.Message) bool) stretch {
	for ; ; limit = min(4*limit, maxRead) {
		s := read(limit)
		if s.at < 0 {
			return s
		}
		var starts []int // of the rows
		before := 0      // rows before the anchor's
		for i := range s.messages {
			if i == 0 || !sameRow(&s.messages[i-1], &s.messages[i]) {
				starts = append(starts, i)
			}
			if i == s.at {
				before = len(starts) - 1
			}
		}
		after, enough := len(starts)-1-before, reach*2/3
		short := (s.older && before < enough) || (s.newer && after < enough)
		if short && limit < maxRead {
			continue
		}
		if after > reach {
			s.messages = s.messages[:starts[before+reach+1]]
			s.newer = true
		}
		if before > reach {
			first := starts[before-reach]
			s.messages = s.messages[first:]
			s.at -= first
			s.older = true
		}
		return s
	}
}
