package webui

import (
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// isArrival reports whether a message is the notice that other people were invited or have joined.
func (p *page) isArrival(m *client.Message) bool {
	n := m.Notice
	if n == nil || slices.Contains(n.Members, p.me) {
		return false
	}
	return n.Kind == client.NoticeJoined || n.Kind == client.NoticeAdded || n.Kind == client.NoticeInvited
}

// sameArrivals reports whether two consecutive messages share one row.
func (p *page) sameArrivals(a, b *client.Message) bool {
	return p.isArrival(a) && p.isArrival(b) && b.Seq != p.firstNew && sameDay(a.SentAt, b.SentAt.In(p.tab.zone.Load()))
}

// arrivals is the row of consecutive notices about newcomers.
type arrivals struct {
	Seq       int64 // of the first
	Sentences []string
	Names     []string // all that are known, if the sentences leave some out
}

func (p *page) arrivals(notices []client.Message) arrivals {
	var came, invited []ident.AccountID
	for _, m := range notices {
		list := &came
		if m.Notice.Kind == client.NoticeInvited {
			list = &invited
		}
		for _, id := range m.Notice.Members {
			if !slices.Contains(*list, id) {
				*list = append(*list, id)
			}
		}
	}
	invited = slices.DeleteFunc(invited, func(id ident.AccountID) bool { return slices.Contains(came, id) })
	row, tell := arrivals{Seq: notices[0].Seq}, narrator{p.call, p.Conversation}
	if len(came) > 0 {
		row.Sentences = append(row.Sentences, tell.about(joined, came))
	}
	if len(invited) > 0 {
		row.Sentences = append(row.Sentences, tell.about(memberChanges[string(client.NoticeInvited)].passive, invited))
	}
	if len(notices) == 1 { // it can name the admin
		row.Sentences = []string{p.noticeText(&notices[0])}
	}
	if max(len(came), len(invited)) > maxNamed {
		row.Names = p.Roll(slices.DeleteFunc(append(came, invited...), func(id ident.AccountID) bool { return !p.hasName(id) }))
	}
	return row
}
