package webui

import (
	"html/template"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// listPage is how many more conversations the list shows when the user scrolls to its end.
const listPage = 40

// listRow is a conversation, or a message that a search has found.
type listRow struct {
	chat
	When             template.HTML
	Author, Text     string
	Found            []hit  // the text of a search result
	State            string // of the last message, if it is an own one
	Typing, Selected bool
	Fleeting         bool  // the last message disappears
	Seq              int64 // of the message that was found
	Unsupported      bool
}

// substitute implements replaceable.
func (r *listRow) substitute() any {
	s := &listRow{When: r.When, Unsupported: true, Selected: r.Selected, Seq: r.Seq}
	s.ID, s.Title, s.Avatar, s.Unread = r.ID, r.Title, r.Avatar, r.Unread
	return s
}

// snapshot implements comparableData.
func (r *listRow) snapshot() any { return *r }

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
	searching := strings.TrimSpace(p.Search) != ""
	all := p.conversations(searching)
	counts, unread, unreadArchived := map[string]int{}, 0, 0
	for i := range all {
		v := &all[i]
		counts[folderOf(v)]++
		if v.MutedUntil.After(p.Now) || v.Hidden {
			continue
		}
		unread += v.Unread
		if folderOf(v) == "archived" {
			unreadArchived += v.Unread
		}
	}
	p.tab.command("unread", unread)
	if inBrowser { // see web/app/last-list.js
		p.tab.command("listed", !searching && p.Folder == "" && !p.hasPassword())
	}
	if searching {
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
	archive := map[string]int{"Chats": counts["archived"], "Unread": unreadArchived}
	if p.Folder == "" && unreadArchived > 0 {
		add("folder-archived", archive)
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
				map[string]any{"Person": p.Person(r.Contact.ID), "Text": p.summary(&r.Last)}})
		}
	}
	if shown == 0 {
		add("list-empty", p.Folder)
	}
	if p.Folder == "" && counts["archived"] > 0 && unreadArchived == 0 {
		add("folder-archived", archive)
	}
	return out
}

func (p *page) listRow(v client.Conversation) *listRow {
	row, cached := p.tab.cache.rows[v.ID]
	if !cached {
		row = p.readRow(v)
		p.tab.cache.rows[v.ID] = row
	}
	row.Muted = v.MutedUntil.After(p.Now)
	row.Typing = p.isTyping(v.ID)
	row.Selected = p.Current != nil && v.ID == p.Conversation
	if row.Selected {
		row.Group = p.Current.Group // for its menu
	}
	return &row
}

// readRow returns the parts of a row that come from the store.
func (p *page) readRow(v client.Conversation) listRow {
	row := listRow{When: p.brief(v.LastAt)}
	p.describeChat(&row.chat, v)
	if last, _ := p.svc.Messages(p.ctx, client.Filter{Conversation: v.ID, Newest: true, Unfolded: true, Limit: 1}); len(last) > 0 {
		if !p.srv.failures.Try("preview message "+last[0].ID.Short(), func() { p.describeLast(&row, &last[0]) }) {
			row.Unsupported = true
		}
	}
	return row
}

func (p *page) describeLast(row *listRow, m *client.Message) {
	row.Text, row.Fleeting = p.summary(m), m.Disappears
	switch {
	case m.Notice != nil:
		row.Text = p.noticeText(m)
	case m.Mine && row.Type != "self":
		row.State = m.State.String()
	case row.Type == "group":
		row.Author = p.nameIn(p.ctx, m.Conversation, m.From)
	}
}

// matches reports whether name contains what the user typed, ignoring case and accents.
func matches(name, typed string) bool {
	return naming.Contains(name, typed)
}

func (p *page) searchResults(all []client.Conversation) (out []fragment) {
	heading := func(text string) { out = append(out, fragment{text, "list-heading", text}) }
	byID := map[string]client.Conversation{}
	var found, requests []fragment
	listed := map[string]bool{}
	for _, v := range append(all, p.joinedGroups()...) {
		if _, seen := byID[v.ID]; seen {
			continue
		}
		var c chat
		byID[v.ID] = v
		c.Title = v.Name
		if v.Type == "self" || v.Name == "" {
			p.describeChat(&c, v)
		}
		if len(listed) == p.Rows+listPage || !matches(c.Title, p.Search) {
			continue
		}
		listed[v.ID] = true
		if folderOf(&v) == "requests" { // a stranger has chosen the name
			requests = append(requests, fragment{v.ID, "list-row", p.listRow(v)})
		} else {
			found = append(found, fragment{v.ID, "list-row", p.listRow(v)})
		}
	}
	if len(found) > 0 {
		heading(p.T("Conversations"))
		out = append(out, found...)
	}
	people, morePeople := p.foundPeople(listed, p.Rows+listPage)
	out = append(out, people...)
	if len(requests) > 0 {
		heading(p.T("Message requests"))
		out = append(out, requests...)
	}
	r := sessionapi.SearchRequest{Words: []string{p.Search}, Number: p.Rows + listPage}
	hits, _ := p.svc.Search(p.ctx, r) // what cannot be searched for has no hits
	if len(hits) > 0 {
		heading(p.T("Messages"))
	}
	for _, m := range slices.Backward(hits) {
		v := byID[m.Conversation]
		if m.Folded && !m.Mine { // it would pass for an announcement
			m.Text = p.T("Folded, because only admins can post")
		}
		row := &listRow{When: p.brief(m.SentAt), Seq: m.Seq, Found: []hit{{Text: p.T(unsupported)}}}
		p.srv.failures.Try("show found message "+m.ID.Short(), func() {
			row.Found = highlight(excerpt(p.summaryOf(&m), withoutMarkup(m.Text), p.Search), p.Search)
		})
		p.describeChat(&row.chat, client.Conversation{ID: m.Conversation, Type: v.Type, Name: v.Name})
		if m.Mine || v.Type == "group" {
			row.Author = p.nameIn(p.ctx, m.Conversation, m.From)
		}
		out = append(out, fragment{strconv.FormatInt(m.Seq, 10), "list-row", row})
	}
	if len(hits) == r.Number || len(listed) == r.Number || morePeople {
		out = append(out, fragment{"more" + strconv.Itoa(p.Rows), "list-more", nil})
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

// A hit is a piece of a search result.
type hit struct {
	Text   string
	Marked bool
}

// highlight splits text at the words that the user searched for.
func highlight(text, typed string) (out []hit) {
	letters := []rune(text)
	var folded strings.Builder
	var letterAt []int // for each byte of folded
	for i, r := range letters {
		n, _ := folded.WriteString(naming.Fold(string(r)))
		letterAt = append(letterAt, slices.Repeat([]int{i}, n)...)
	}
	marked := make([]bool, len(letters))
	for word := range strings.FieldsSeq(naming.Fold(typed)) {
		for at := range letterAt {
			if strings.HasPrefix(folded.String()[at:], word) {
				for i := letterAt[at]; i <= letterAt[at+len(word)-1]; i++ {
					marked[i] = true
				}
			}
		}
	}
	for i, r := range letters {
		if i == 0 || marked[i] != out[len(out)-1].Marked && !unicode.IsMark(r) {
			out = append(out, hit{Marked: marked[i]})
		}
		out[len(out)-1].Text += string(r)
	}
	return out
}

// Targets returns the conversations that a message can be forwarded to, the recent ones first.
func (p *page) Targets() (out []person, err error) {
	all, err := p.svc.ListConversations(p.ctx, sessionapi.ConvListRequest{})
	contacts, _ := p.Contacts(false, nil)
	all = append(append(all, p.joinedGroups()...), client.Conversation{ID: p.me.String(), Type: "self"})
	seen := map[string]bool{}
	for _, v := range all {
		if _, err := ident.ParseGroupID(v.ID); !seen[v.ID] && !v.Request && !v.ReadOnly &&
			(err != nil || v.Status == client.GroupJoined) {
			var c chat
			p.describeChat(&c, v)
			seen[v.ID], out = true, append(out, person{ID: v.ID, Name: c.Title, Avatar: c.Avatar})
		}
	}
	return append(out, slices.DeleteFunc(contacts, func(c person) bool { return seen[c.ID] })...), err
}
