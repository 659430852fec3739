package webui

import (
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
	"github.com/starling-swarm/starling/internal/plain"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// listPage is how many more conversations the list shows when the user scrolls to its end.
const listPage = 40

// listRow is a conversation, or a message that a search has found.
type listRow struct {
	chat
	When, Author, Text string
	State              string // of the last message, if it is an own one
	Typing, Selected   bool
	Seq                int64 // of the message that was found
}

func folderOf(v *client.Conversation) string {
	switch {
	case v.Request || v.Status == client.GroupInvited:
		return "requests"
	case v.Archived:
		return "archived"
	}
	return ""
}

// list returns the rows of the sidebar.
func (p *page) list() (out []fragment) {
	all, _ := p.svc.ListConversations(p.ctx, sessionapi.ConvListRequest{}) // a failed store ends the process
	counts, unread := map[string]int{}, 0
	for i := range all {
		v := &all[i]
		if counts[folderOf(v)]++; !v.MutedUntil.After(p.Now) && !v.Archived {
			unread += v.Unread
		}
	}
	p.tab.command("unread", unread)
	if strings.TrimSpace(p.Search) != "" {
		return p.searchResults(all)
	}
	add := func(template string, data any) { out = append(out, fragment{template, template, data}) }
	var claims []client.Request
	if requests, _ := p.svc.ListRequests(p.ctx, sessionapi.NoParams{}); len(requests) > 0 {
		claims = slices.DeleteFunc(requests, func(r client.Request) bool { return !r.Claimed })
		counts["requests"] += len(claims)
	}
	if p.Folder != "" {
		add("folder-head", p.Folder)
	} else if counts["requests"] > 0 {
		add("folder-requests", counts["requests"])
	}
	shown := 0
	for i := range all {
		if folderOf(&all[i]) != p.Folder {
			continue
		}
		if shown++; shown > p.Rows+listPage {
			out = append(out, fragment{"more" + strconv.Itoa(p.Rows), "list-more", nil})
			break
		}
		out = append(out, fragment{all[i].ID, "list-row", p.listRow(all[i])})
	}
	if p.Folder == "requests" {
		for _, r := range claims {
			shown++
			out = append(out, fragment{"claim" + r.Contact.ID.String(), "list-claim",
				map[string]any{"Person": p.Person(r.Contact.ID), "Text": summary(&r.Last)}})
		}
	}
	if shown == 0 {
		add("list-empty", p.Folder)
	}
	if p.Folder == "" && counts["archived"] > 0 {
		add("folder-archived", counts["archived"])
	}
	return out
}

func (p *page) listRow(v client.Conversation) *listRow {
	row := &listRow{When: brief(v.LastAt, p.Now), Typing: p.isTyping(v.ID),
		Selected: p.Current != nil && v.ID == p.Conversation}
	p.describeChat(&row.chat, v)
	if last, _ := p.svc.Messages(p.ctx, client.Filter{Conversation: v.ID, Newest: true,
		Limit: 1}); len(last) > 0 {
		p.describeLast(row, &last[0])
	}
	return row
}

func (p *page) describeLast(row *listRow, m *client.Message) {
	row.Text = summary(m)
	switch {
	case m.Notice != nil:
	case m.Mine && row.Type != "self":
		row.State = m.State.String()
	case row.Type == "group":
		row.Author = p.Name(m.From)
	}
}

// matches reports whether name contains what the user typed, ignoring case and accents.
func matches(name, typed string) bool {
	return naming.Contains(name, typed)
}

func (p *page) searchResults(all []client.Conversation) (out []fragment) {
	heading := func(text string) { out = append(out, fragment{text, "list-heading", text}) }
	byID := map[string]client.Conversation{}
	var found []fragment
	for _, v := range all {
		var c chat
		byID[v.ID] = v
		if c.Title = v.Name; v.Type == "self" || v.Name == "" {
			p.describeChat(&c, v)
		}
		if !p.SearchHere && len(found) < listPage && matches(c.Title, p.Search) {
			found = append(found, fragment{v.ID, "list-row", p.listRow(v)})
		}
	}
	if len(found) > 0 {
		heading("Conversations")
		out = append(out, found...)
	}
	r := sessionapi.SearchRequest{Words: []string{p.Search}, Number: 100}
	if p.SearchHere {
		r.In = p.Conversation
	}
	hits, _ := p.svc.Search(p.ctx, r) // what cannot be searched for has no hits
	if len(hits) > 0 {
		heading("Messages")
	}
	for _, m := range slices.Backward(hits) {
		v := byID[m.Conversation]
		row := &listRow{When: brief(m.SentAt, p.Now), Seq: m.Seq,
			Text: excerpt(summary(&m), m.Text, p.Search)}
		p.describeChat(&row.chat, client.Conversation{ID: m.Conversation, Type: v.Type, Name: v.Name})
		if m.Mine || v.Type == "group" {
			row.Author = p.Name(m.From)
		}
		out = append(out, fragment{strconv.FormatInt(m.Seq, 10), "list-row", row})
	}
	if len(out) == 0 {
		out = append(out, fragment{"none", "list-empty", "search"})
	}
	return out
}

// excerpt returns text from shortly before the first search word, or else its summary.
func excerpt(summary, text, typed string) string {
	words := strings.Fields(text)
	first, _, _ := strings.Cut(strings.TrimSpace(typed), " ")
	if at := slices.IndexFunc(words, func(w string) bool { return matches(w, first) }); at > 3 {
		return "…" + shorten(plain.Line(strings.Join(words[at-2:], " ")))
	}
	return summary
}

// Targets returns the conversations that a message can be forwarded to, the recent ones first.
func (p *page) Targets() (out []person, err error) {
	all, err := p.svc.ListConversations(p.ctx, sessionapi.ConvListRequest{})
	contacts, _ := p.Contacts(false, nil)
	all = append(all, client.Conversation{ID: p.me.String(), Type: "self"})
	seen := map[string]bool{}
	for _, v := range all {
		if _, err := ident.ParseGroupID(v.ID); !seen[v.ID] && !v.Request &&
			(err != nil || v.Status == client.GroupJoined) {
			var c chat
			p.describeChat(&c, v)
			seen[v.ID], out = true, append(out, person{ID: v.ID, Name: c.Title, Avatar: c.Avatar})
		}
	}
	return append(out, slices.DeleteFunc(contacts, func(c person) bool { return seen[c.ID] })...), err
}
