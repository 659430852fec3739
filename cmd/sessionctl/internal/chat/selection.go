package chat

import (
	"slices"
	"strings"

	tea "charm.land/bubbletea/v2"
	"github.com/forPelevin/gomoji"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// quickEmoji are the reactions on the keys 1 to 6.
var quickEmoji = []string{"👍", "❤️", "😂", "😮", "😢", "🎉"}

// onMessage handles a key for the selected message.
func (m *Model) onMessage(msg tea.KeyPressMsg) tea.Cmd {
	page := max(m.threadHeight()/3, 1)
	switch m.keys.in(inLists, msg) {
	case actUp:
		return m.enterMessages(1)
	case actDown:
		if i := m.thread.index(m.thread.chosen); i == len(m.thread.messages)-1 && !m.thread.newer {
			return m.back()
		}
		return m.enterMessages(-1)
	case actPageUp:
		return m.enterMessages(page)
	case actPageDown:
		return m.enterMessages(-page)
	case actTop:
		return m.enterMessages(window)
	case actBottom:
		m.thread.chosen, m.thread.bottom, m.thread.under = 0, 0, 0
		m.toComposer()
		return m.thread.load(m, 0)
	}
	chosen, ok := m.thread.message()
	if !ok || chosen.Notice != nil {
		return nil
	}
	if i := slices.Index([]string{"1", "2", "3", "4", "5", "6"}, msg.String()); i >= 0 {
		return m.react(chosen, quickEmoji[i])
	}
	does := m.keys.in(onMessage, msg)
	if m.keys.in(inLists, msg) == actOpen {
		if chosen.Poll != nil {
			return m.show(m.pollMenu(chosen))
		}
		does = actReply
	}
	switch does {
	case actReply:
		m.write.drop()
		m.write.replyTo = &chosen
		m.thread.chosen = 0
		m.toComposer()
	case actEdit:
		if !chosen.Mine || chosen.Deleted {
			m.warn("you can edit only your own messages")
			return nil
		}
		if chosen.Poll != nil {
			m.warn("a poll cannot be edited")
			return nil
		}
		m.write.edit(chosen)
		m.thread.chosen = 0
		m.toComposer()
	case actReact:
		return m.show(m.emojiMenu(chosen))
	case actDelete:
		return m.show(m.deleteMenu(chosen))
	case actResend:
		return m.do("resend", call(m.svc.Resend, sessionapi.MessageRequest{Message: chosen.Ref().String()}))
	case actCopy:
		return tea.SetClipboard(chosen.Text)
	}
	return nil
}

// react toggles a reaction, and returns to the composer so that the next letters are text.
func (m *Model) react(on client.Message, emoji string) tea.Cmd {
	m.thread.chosen = 0
	m.toComposer()
	me := m.account().ID
	there := slices.ContainsFunc(on.Reactions, func(r client.Reaction) bool {
		return r.From == me && r.Emoji == emoji
	})
	toggle := m.svc.React
	if there {
		toggle = m.svc.Unreact
	}
	return m.do("react", call(toggle, sessionapi.ReactRequest{Message: on.Ref().String(), Emoji: emoji}))
}

func (m *Model) emojiMenu(on client.Message) *menu {
	return &menu{title: "React to the message", ask: asking("name: "),
		hint: "enter adds or removes your reaction",
		fill: func(typed string) (out []row, _ error) {
			for _, e := range emojiNamed(typed, 100) {
				_, name, _ := strings.Cut(e.UnicodeName, " ") // after the version, as in "E0.6 crying face"
				out = append(out, row{left: e.Character + "  " + name, choose: func() tea.Cmd {
					m.menu = nil
					return m.react(on, e.Character)
				}})
			}
			return out, nil
		}}
}

// emojiNamed returns the emoji whose names contain all typed words. Quick reactions and prefix matches come
// first.
func emojiNamed(typed string, most int) (out []gomoji.Emoji) {
	words := strings.Fields(naming.Fold(strings.ReplaceAll(typed, "_", " ")))
	var rest []gomoji.Emoji
	for _, e := range allEmoji() {
		name := strings.ReplaceAll(e.Slug, "-", " ")
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(name, w) }) {
			if slices.Contains(quickEmoji, e.Character) || len(words) > 0 && strings.HasPrefix(name, words[0]) {
				out = append(out, e)
			} else {
				rest = append(rest, e)
			}
		}
	}
	out = append(out, rest...)
	return out[:min(len(out), most)]
}

func (m *Model) deleteMenu(chosen client.Message) *menu {
	way := func(text, about string, everyone bool) row {
		return row{left: text, right: about, choose: func() tea.Cmd {
			m.menu = nil
			return m.do("delete", call(m.svc.Delete,
				sessionapi.DeleteRequest{Message: chosen.Ref().String(), ForEveryone: everyone}))
		}}
	}
	_, err := ident.ParseGroupID(chosen.Conversation)
	return &menu{title: "Delete the message?", hint: "esc cancels",
		fill: func(string) (out []row, _ error) {
			if chosen.Mine || err == nil { // moderators can delete the messages of others
				out = append(out, way("for everyone", "a placeholder remains", true))
			}
			return append(out, way("for me", "on all my devices", false)), nil
		}}
}
