package webui

import "github.com/starling-swarm/starling/client"

// quote is the message that a reply answers.
type quote struct {
	Author, Text string
	Seq          int64  // 0: the message is not on this device
	Group        string // of a private reply: the conversation of the message
}

// quoteOf returns the quote of a reply.
func (p *page) quoteOf(reply *client.Message) *quote {
	m, err := p.c.Quoted(p.ctx, *reply)
	if err != nil {
		return &quote{Text: p.T("Original message not found")}
	}
	q := &quote{Author: p.Name(m.From), Text: p.summary(&m), Seq: m.Seq}
	if m.Folded && !m.Mine {
		q.Author = narrator{p.call, m.Conversation}.name(m.From)
	}
	if m.Conversation != reply.Conversation {
		q.Group = m.Conversation
		p.tab.quoting.Store(reply.Conversation)
		if group, err := p.Chat(m.Conversation); err == nil {
			q.Author = p.T("{name} in {group}", "name", q.Author, "group", group.Title)
		}
	}
	return q
}
