package chat

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	tea "charm.land/bubbletea/v2"
	"github.com/forPelevin/gomoji"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/username"
)

// found is how many messages a search shows.
const found = 200

// allEmoji returns the emoji for reactions: the quick ones, then faces, and then the others by name.
var allEmoji = sync.OnceValue(func() []gomoji.Emoji {
	// The list also has parts of emoji, and sequences that terminals do not draw.
	all := slices.DeleteFunc(gomoji.AllEmojis(), func(e gomoji.Emoji) bool {
		return e.Group == "Component" || plain.Line(e.Character) != e.Character
	})
	rank := func(e gomoji.Emoji) int {
		if i := slices.Index(quickEmoji, e.Character); i >= 0 {
			return i - len(quickEmoji)
		}
		if strings.HasPrefix(e.SubGroup, "face-") {
			return 0
		}
		return 1
	}
	// Of an emoji's forms the longest is kept, which terminals draw in colour.
	slices.SortFunc(all, func(a, b gomoji.Emoji) int {
		return cmp.Or(strings.Compare(a.Slug, b.Slug), len(b.Character)-len(a.Character))
	})
	all = slices.CompactFunc(all, func(a, b gomoji.Emoji) bool { return a.Slug == b.Slug })
	slices.SortStableFunc(all, func(a, b gomoji.Emoji) int { return cmp.Compare(rank(a), rank(b)) })
	return all
})

func (m *Model) helpMenu() *menu {
	rows := m.keys.rows(min(m.width, readable))
	return &menu{title: "Keys", wide: true, hint: "esc closes",
		fill: func(string) ([]row, error) { return rows, nil }}
}

// jumpMenu finds a conversation or a contact, or starts a conversation by ID or link.
func (m *Model) jumpMenu() *menu {
	now := m.now()
	return &menu{title: "Jump to", ask: asking("name, @username, ID or link: "), hint: "enter opens",
		fill: func(typed string) (out []row, err error) {
			open := func(id string) func() tea.Cmd { return func() tea.Cmd { return m.open(id, 0) } }
			if username.HasMark(typed) {
				return []row{m.usernameRow(typed)}, nil
			}
			all, err := m.svc.ListConversations(m.ctx, sessionapi.ConvListRequest{})
			if err != nil {
				return nil, err
			}
			listed := map[string]bool{}
			for _, v := range all {
				listed[v.ID] = true
				if naming.Contains(titleOf(&v), typed) {
					right := when(v.LastAt, now)
					if v.Unread > 0 {
						right = fmt.Sprintf("%d new  %s", v.Unread, right)
					}
					out = append(out, row{left: titleOf(&v), right: right, choose: open(v.ID)})
				}
			}
			people, err := m.svc.Peers(m.ctx)
			for _, p := range people {
				if id := p.ID.String(); !listed[id] && naming.Contains(p.Label(), typed) {
					begin := func() tea.Cmd {
						cmd := m.open(id, 0)
						m.about.Name = p.Label()
						return cmd
					}
					out = append(out, row{left: p.Label(), right: "no messages yet", choose: begin})
				}
			}
			if len(out) > 0 || typed == "" {
				return out, err
			}
			id, err := m.svc.FindPeer(m.ctx, typed)
			if err != nil {
				return []row{{left: "no match for " + refs.Say(typed),
					right: "type an @username, an ID or a link for someone new"}}, nil
			}
			return []row{{left: "write to " + id.String(), choose: open(id.String())}}, nil
		}}
}

// usernameRow looks a username up only when it is chosen, and not at every keystroke.
func (m *Model) usernameRow(typed string) row {
	name, err := username.Parse(typed)
	if err != nil {
		return row{left: "a username has 3 to 32 of a-z, 0-9, _ and -"}
	}
	return m.closes("write to @"+string(name), "", func(ctx context.Context) (outcome, error) {
		peer, err := m.svc.FindPeer(ctx, typed)
		if err != nil {
			return outcome{}, err
		}
		return outcome{open: peer.String()}, nil
	})
}

const searchAll = "Search everywhere"

// search opens the search in the conversation that has the focus. Repeating it searches all conversations.
func (m *Model) search() tea.Cmd {
	if m.focus == inList || m.thread.id == "" || m.menu != nil && m.menu.title == searchAll {
		return m.show(m.searchMenu(""))
	}
	here := m.searchMenu(m.thread.id)
	if m.menu == nil || m.menu.title != here.title {
		return m.show(here)
	}
	all := m.searchMenu("")
	all.ask, m.menu = m.menu.ask, m.menu.under
	return m.show(all)
}

// searchMenu searches one conversation, or all for "".
func (m *Model) searchMenu(here string) *menu {
	title, hint, now := searchAll, "enter opens it", m.now()
	if here != "" {
		title = "Search in " + titleOf(&m.about)
		hint += " · " + m.keys.first(everywhere, actSearch) + " searches all conversations"
	}
	names := map[string]string{}
	for i := range m.list.rows {
		names[m.list.rows[i].ID] = titleOf(&m.list.rows[i])
	}
	return &menu{title: title, ask: asking("words: "), hint: hint,
		fill: func(typed string) (out []row, err error) {
			if typed == "" {
				return []row{{left: "type words to search for"}}, nil
			}
			all, err := m.svc.Search(m.ctx, sessionapi.SearchRequest{Words: []string{typed}, In: here, Number: found})
			for _, hit := range slices.Backward(all) {
				who := refs.Author(&hit)
				if here == "" && names[hit.Conversation] != hit.FromName {
					who = names[hit.Conversation] + " · " + who
				}
				text := hit.Text
				for _, f := range hit.Attachments {
					text += " " + f.Name
				}
				shown := "a message that cannot be shown"
				m.failures.Try("show found message "+hit.ID.Short(), func() { shown = m.screen.line(excerpt(text, typed)) })
				out = append(out, row{left: who + ": " + shown,
					right:  when(hit.SentAt, now),
					choose: func() tea.Cmd { return m.open(hit.Conversation, hit.Seq) }})
			}
			return out, err
		}}
}

// excerpt returns text in one line, starting shortly before the first search word.
func excerpt(text, typed string) string {
	text = strings.Join(strings.Fields(text), " ")
	word, _, _ := strings.Cut(typed, " ")
	at := strings.Index(strings.ToLower(text), strings.ToLower(word))
	if at < 20 || at > len(text) {
		return text
	}
	if space := strings.LastIndexByte(text[:at-10], ' '); space > 0 {
		return "…" + text[space+1:]
	}
	return text
}
