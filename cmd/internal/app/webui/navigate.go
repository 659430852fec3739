package webui

import (
	"net/url"
	"strconv"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

// viewActions change only what a tab shows. They run in its goroutine, and read nothing but local state.
var viewActions = map[string]func(*call, *view){
	"open":   (*call).open,
	"scroll": func(k *call, v *view) { v.anchor = k.number("at") },
	"dialog": func(k *call, v *view) {
		if name := k.args.Get("name"); !privateDialogs[name] {
			v.openDialog(name, k.args)
		}
	},
	"claim": func(k *call, v *view) {
		v.openDialog("claim", k.args)
		k.checkRequest()
	},
	"page": func(k *call, v *view) {
		v.openDialog("", nil)
		name := k.args.Get("name")
		if name == "server" || name != "" && v.Page == "" {
			k.steward.wake(name == "server")
		}
		if name != v.Page {
			v.UserSearch, v.UserPages = "", 0
		}
		v.Page = name
	},
	"users.search": func(k *call, v *view) { v.UserSearch, v.UserPages = k.args.Get("value"), 0 },
	"panel": func(k *call, v *view) {
		v.openDialog("", nil)
		v.Panel, v.PanelPages, v.MemberSearch = k.args.Get("name"), 0, ""
	},
	"unfold":         func(k *call, v *view) { v.unfolded = append(v.unfolded, k.number("at")) },
	"members":        (*call).listMembers,
	"members.search": func(k *call, v *view) { v.MemberSearch, v.PanelPages = k.args.Get("value"), 0 },
	"find":           (*call).startFinding,
	"find.step":      (*call).findNext,
	"find.end":       func(_ *call, v *view) { v.find = finding{} },
	"folder":         func(k *call, v *view) { v.Folder, v.Rows = k.args.Get("name"), 0 },
	"more": func(k *call, v *view) {
		switch k.args.Get("of") {
		case "panel":
			v.PanelPages++
		case "users":
			v.UserPages++
		default:
			v.Rows += listPage
		}
	},
	"return":       (*call).returnTo,
	"presence":     (*call).notePresence,
	"call.sending": (*call).setSending,
	"select":       (*call).toggleSelected,
	"emoji":        (*call).completeEmoji,
	"playing":      func(k *call, v *view) { v.Playing = k.args.Get("message") },
	"search":       func(k *call, v *view) { v.Search, v.Rows = k.args.Get("text"), 0 },
	"reply": func(k *call, v *view) {
		v.openDialog("", nil)
		v.Reply, v.Edit = k.args.Get("message"), ""
		k.tab.command("focus", nil)
	},
	"edit":       (*call).startEdit,
	"start.step": func(k *call, _ *view) { k.tab.srv.goToStep(k.args.Get("name")) },
	"zone":       func(k *call, _ *view) { k.tab.setZone(k.args.Get("name")) },
	"used": func(k *call, _ *view) {
		k.markUsed()
		k.srv.mu.Lock()
		defer k.srv.mu.Unlock()
		k.srv.lastUsed = k.tab
	},
}

// privateDialogs show what only an action can give them.
var privateDialogs = map[string]bool{"phrase": true, "safety": true}

func (v *view) openDialog(name string, args url.Values) {
	if name != v.Dialog || name != "emoji" && name != "viewer" { // these two page in place
		v.generation++
	}
	v.Dialog, v.DialogArgs = name, args
}

func (k *call) number(name string) int64 {
	n, _ := strconv.ParseInt(k.args.Get(name), 10, 64)
	return n
}

// open shows a conversation, or none: at a message, at its first unread one, or at its end.
func (k *call) open(v *view) {
	peer, err := ident.ParsePeer(k.args.Get("peer"))
	id := ""
	if err == nil {
		id = peer.String()
	}
	v.openDialog("", nil)
	v.Page = ""
	if k.args.Has("alone") { // on a phone the panel would cover the message
		v.Panel = ""
	}
	if id != v.Conversation {
		v.switchTo(id)
	}
	v.anchor, v.firstNew, v.newCount = k.number("at"), 0, 0
	if id == "" {
		return
	}
	about, _ := k.svc.ShowConversation(k.ctx, sessionapi.PeerRequest{Peer: id}) // it may have no message yet
	if about.Request && about.Type == "direct" {
		k.checkRequest()
	}
	if v.anchor != 0 {
		k.tab.command("reveal", map[string]any{"seq": v.anchor, "flash": true})
		return
	}
	if about.Unread > 0 && !k.args.Has("end") {
		v.firstNew, _ = k.c.Conversation(peer).FirstUnread(k.ctx) // a failed store ends the process
		v.newCount = about.Unread
		if v.newCount > endWindow/2 {
			v.anchor = v.firstNew
		}
	}
	k.tab.command("reveal", map[string]any{"seq": v.firstNew})
}

// switchTo changes the conversation. Each keeps its reply or edit.
func (v *view) switchTo(conversation string) {
	if v.parked == nil {
		v.parked = map[string]composing{}
	}
	v.parked[v.Conversation] = composing{v.Reply, v.Edit}
	next := v.parked[conversation]
	v.Conversation, v.Reply, v.Edit = conversation, next.reply, next.edit
	v.window, v.Selected, v.unfolded = nil, nil, nil
	v.PanelPages, v.MemberSearch = 0, ""
	v.find = finding{}
}

// startEdit puts an own message into the composer: the given one, or else the newest.
func (k *call) startEdit(v *view) {
	v.openDialog("", nil)
	m, err := k.message(k.args.Get("message"))
	if !k.args.Has("message") {
		own, _ := k.svc.Messages(k.ctx, client.Filter{Conversation: v.Conversation, From: &k.me, Newest: true,
			Limit: 1})
		if len(own) > 0 && v.Conversation != "" {
			m, err = own[0], nil
		}
	}
	if err == nil && m.Mine && !m.Deleted && m.Notice == nil && m.Poll == nil && m.Text != "" {
		v.Reply, v.Edit = "", m.Ref().String()
		k.tab.command("compose", m.Text)
	}
}
