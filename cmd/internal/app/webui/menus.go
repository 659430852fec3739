package webui

import (
	"encoding/base64"
	"strings"

	"github.com/starling-swarm/starling/client"
)

// The page opens the menus of chats and messages by itself, so that they do not wait for a busy client. Each owner
// lists the words that select its entries; see templates/menus.html.

// menus returns the templates of those menus.
func (p *page) menus() []fragment {
	reactions := p.QuickReactions()
	// The page cannot change the content of a template, so the key changes with it.
	tag := p.language().Tag
	return []fragment{{tag, "menu-chat", nil}, {tag + "insert", "menu-insert", nil},
		{tag + strings.Join(reactions, ""), "menu-message", reactions}}
}

// words collects the words whose conditions hold.
type words []string

func (w *words) add(word string, holds bool) {
	if holds {
		*w = append(*w, word)
	}
}

// Can returns the words for the menu of a chat, which may be the open one.
func (c *chat) Can(open bool) string {
	var w words
	w.add("pinned", c.Pinned)
	w.add("muted", c.Muted)
	w.add("archived", c.Archived)
	w.add("open", open)
	w.add("invite", open && c.Status == client.GroupJoined)
	w.add("timer", open && (c.Type != "group" || c.IsAdmin()))
	return strings.Join(w, " ")
}

// Can returns the words for the menu of a message.
func (b *bubble) Can() string {
	only := b.OnlyFile()
	var w words
	w.add("act", b.CanAct)
	w.add("post", b.CanPost)
	w.add("mine", b.Mine)
	w.add("text", b.Text != "" && !b.Deleted)
	w.add("poll", b.Poll != nil)
	w.add("forward", !b.Deleted && !b.Request)
	w.add("file", only != nil)
	w.add("files", b.AlbumURL() != "")
	w.add("picture", only != nil && only.Kind == "picture")
	w.add("queued", b.State.String() == "queued")
	w.add("elsewhere", b.QueuedElsewhere)
	w.add("pin", b.page.Current != nil && b.page.Current.CanPin())
	w.add("private", b.page.Current != nil && b.page.Current.Type == "group" && !b.Mine && !b.Deleted)
	w.add("pinned", b.Pinned)
	return strings.Join(w, " ")
}

// Encoded returns the text for the clipboard in base64, so that the page has no control characters.
func (b *bubble) Encoded() string { return base64.StdEncoding.EncodeToString([]byte(b.Text)) }

// OnlyFile returns the file of a message that has exactly one, if the user may open it.
func (b *bubble) OnlyFile() *file {
	if len(b.Files) != 1 || b.Deleted || b.Request {
		return nil
	}
	return &b.Files[0]
}
