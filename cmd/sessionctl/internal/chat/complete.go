package chat

import (
	"strings"
	"unicode/utf8"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
)

// offered is how many completions are shown.
const offered = 6

// completion is a candidate for the word at the cursor.
type completion struct {
	shown, text string
	member      *refs.Named // nil: an emoji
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
	if others := m.mentions.otherNamesakes(m.write.Value()); len(others) > 0 {
		return others
	}
	if name, ok := strings.CutPrefix(word, "@"); ok {
		return m.mentions.matching(name)
	}
	if name, ok := strings.CutPrefix(word, ":"); ok && utf8.RuneCountInString(name) > 1 {
		for _, e := range emojiNamed(strings.Trim(name, ":"), offered) {
			out = append(out, completion{shown: e.Character + " " + e.Slug, text: e.Character})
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
	if m.mentions.nextNamesake(m.write.Value()) {
		return true
	}
	for range utf8.RuneCountInString(m.write.word()) {
		m.write.Model, _ = m.write.Update(tea.KeyPressMsg(tea.Key{Code: tea.KeyBackspace}))
	}
	m.write.InsertString(all[0].text)
	if all[0].member != nil {
		m.mentions.choose(*all[0].member, m.write.Value())
	}
	return true
}
