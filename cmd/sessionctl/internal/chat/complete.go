package chat

import (
	"strings"
	"unicode/utf8"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
)

// offered is how many completions are shown.
const offered = 6

// completion is a candidate for the word at the cursor.
type completion struct{ shown, text string }

// membersMsg lists the names that can be mentioned in a group.
type membersMsg struct {
	id    string
	names []string
}

// loadMembers loads the names that can be mentioned in the open conversation.
func (m *Model) loadMembers() tea.Cmd {
	id := m.thread.id
	if _, err := ident.ParseGroupID(id); err != nil {
		return nil
	}
	return func() tea.Msg {
		out := membersMsg{id: id}
		g, _ := m.svc.ShowGroup(m.ctx, sessionapi.GroupRequest{Group: id})
		for _, p := range g.Members {
			if p.Name != "" && p.Account != m.account().ID {
				out.names = append(out.names, p.Name)
			}
		}
		return out
	}
}

// word returns the word before the cursor.
func (c *composer) word() string {
	lines := strings.Split(c.Value(), "\n")
	if c.Line() >= len(lines) {
		return ""
	}
	line := []rune(lines[c.Line()])
	before := string(line[:min(c.Column(), len(line))])
	return before[strings.LastIndexByte(before, ' ')+1:]
}

// completions returns the candidates for the word before the cursor: members after @, emoji after a colon.
func (m *Model) completions() (out []completion) {
	word := m.write.word()
	if name, ok := strings.CutPrefix(word, "@"); ok {
		for _, n := range m.members {
			if strings.HasPrefix(naming.Fold(n), naming.Fold(name)) && len(out) < offered {
				out = append(out, completion{"@" + n, "@" + n + " "})
			}
		}
	}
	if name, ok := strings.CutPrefix(word, ":"); ok && utf8.RuneCountInString(name) > 1 {
		for _, e := range emojiNamed(strings.Trim(name, ":"), offered) {
			out = append(out, completion{e.Character + " " + e.Slug, e.Character})
		}
	}
	return out
}

// complete puts the first completion in the place of the word, and reports whether there was one.
func (m *Model) complete() bool {
	all := m.completions()
	if len(all) == 0 {
		return false
	}
	for range utf8.RuneCountInString(m.write.word()) {
		m.write.Model, _ = m.write.Update(tea.KeyPressMsg(tea.Key{Code: tea.KeyBackspace}))
	}
	m.write.InsertString(all[0].text)
	return true
}
