package chat

import (
	"fmt"
	"slices"
	"strings"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

// action is the name of something that a key can do.
type action string

const (
	actBack     action = "back"
	actQuit     action = "quit"
	actSuspend  action = "suspend"
	actHelp     action = "help"
	actJump     action = "jump"
	actSearch   action = "search"
	actAbout    action = "about"
	actAccount  action = "account"
	actFile     action = "file"
	actNext     action = "next"
	actPrevious action = "previous"
	actPane     action = "pane"

	actUp       action = "up"
	actDown     action = "down"
	actPageUp   action = "page-up"
	actPageDown action = "page-down"
	actTop      action = "top"
	actBottom   action = "bottom"
	actOpen     action = "open"
	actCommand  action = "command"

	actSend    action = "send"
	actNewline action = "newline"
	actSelect  action = "select"
	actLast    action = "edit-last"

	actReply  action = "reply"
	actReact  action = "react"
	actEdit   action = "edit"
	actDelete action = "delete"
	actResend action = "resend"
	actCopy   action = "copy"
)

// binding maps keys to an action.
type binding struct {
	does action
	keys []string
	help string
}

// place is a context with its own bindings, whose keys must be distinct.
type place struct {
	name     string
	bindings []binding
}

// Keys holds all key bindings. Those of the first place apply everywhere.
type Keys []place

// The places of Keys.
const (
	everywhere = iota
	inLists
	inComposer
	onMessage
)

// yieldingKeys are default bindings that a user's file may give to another action, because earlier releases
// left these keys free.
var yieldingKeys = map[action][]string{actFile: {"ctrl+s", "f4"}, actCommand: {"/"}}

// DefaultKeys returns the default bindings.
func DefaultKeys() Keys {
	return Keys{
		{"Everywhere", []binding{
			{actBack, []string{"esc"}, "back: to the composer, to the list"},
			{actJump, []string{"ctrl+k"}, "jump to a conversation, or write to someone new"},
			{actSearch, []string{"ctrl+f"}, "search this conversation; press again to search all"},
			{actAbout, []string{"ctrl+o", "f2"}, "actions and members of this conversation"},
			{actAccount, []string{"ctrl+t", "f3"}, "requests, contacts, devices, settings, groups, network"},
			{actFile, yieldingKeys[actFile], "send a file"},
			{actNext, []string{"ctrl+n", "alt+down"}, "next conversation"},
			{actPrevious, []string{"ctrl+p", "alt+up"}, "previous conversation"},
			{actPane, []string{"tab"}, "move between the list, the composer and the messages"},
			{actHelp, []string{"f1", "ctrl+_", "ctrl+/"}, "all keys"},
			{actSuspend, []string{"ctrl+z"}, "suspend; fg resumes"},
			{actQuit, []string{"ctrl+q", "ctrl+c"}, "quit; drafts are kept"},
		}},
		{"In lists and messages", []binding{
			{actUp, []string{"up", "k"}, "up"},
			{actDown, []string{"down", "j"}, "down"},
			{actPageUp, []string{"pgup"}, "page up; also while you write"},
			{actPageDown, []string{"pgdown"}, "page down; also while you write"},
			{actTop, []string{"home", "g"}, "first item"},
			{actBottom, []string{"end", "G"}, "last item"},
			{actOpen, []string{"enter"}, "open; on a message: reply"},
			{actCommand, yieldingKeys[actCommand], "in the list of conversations: run a command"},
		}},
		{"While you write", []binding{
			{actSend, []string{"enter"}, "send"},
			{actNewline, []string{"alt+enter", "shift+enter", "ctrl+j"}, "new line"},
			{actLast, []string{"up"}, "in an empty composer: edit your last message"},
			{actSelect, []string{"shift+up", "ctrl+up"}, "select a message"},
		}},
		{"On a selected message", []binding{
			{actReply, []string{"r"}, "answer it"},
			{actReact, []string{"+"}, "add or remove a reaction; 1 to 6 are shortcuts"},
			{actEdit, []string{"e"}, "edit it, if it is yours"},
			{actDelete, []string{"d", "delete"}, "delete it"},
			{actResend, []string{"s"}, "send it again, if it failed"},
			{actCopy, []string{"y"}, "copy its text"},
		}},
	}
}

// in returns the action of a key in a place, or "".
func (k Keys) in(where int, msg tea.KeyPressMsg) action {
	name := msg.String()
	for _, b := range k[where].bindings {
		if slices.Contains(b.keys, name) {
			return b.does
		}
	}
	return ""
}

// first returns the key that hints show for an action.
func (k Keys) first(where int, does action) string {
	for _, b := range k[where].bindings {
		if b.does == does && len(b.keys) > 0 {
			return b.keys[0]
		}
	}
	return ""
}

// rows returns the help page for a width. A narrow page shows only the first key of each action.
func (k Keys) rows(width int) (out []row) {
	names := func(b binding) string {
		if width < twoPanes && len(b.keys) > 0 {
			return b.keys[0]
		}
		return strings.Join(b.keys, ", ")
	}
	longest := 0
	for _, p := range k {
		for _, b := range p.bindings {
			longest = max(longest, len(names(b)))
		}
	}
	for i, p := range k {
		if i > 0 {
			out = append(out, row{})
		}
		out = append(out, row{left: p.name, head: true})
		for _, b := range p.bindings {
			keys := names(b)
			for _, line := range render.Wrap(b.help, max(width-longest-5, 10)) {
				out = append(out, row{left: fmt.Sprintf(" %-*s  %s", longest, keys, line)})
				keys = ""
			}
		}
	}
	return out
}
