package webui

import (
	"net/url"
	"strconv"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sessionapi"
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
	"page": func(k *call, v *view) {
		v.openDialog("", nil)
		v.Page = k.args.Get("name")
	},
	"panel": func(k *call, v *view) {
		v.openDialog("", nil)
		v.Panel = k.args.Get("name")
	},
	"folder": func(k *call, v *view) { v.Folder, v.Rows = k.args.Get("name"), 0 },
	"more":   func(_ *call, v *view) { v.Rows += listPage },
	"search": func(k *call, v *view) {
		if v.Search = k.args.Get("text"); k.args.Has("here") {
			v.SearchHere = k.args.Get("here") != ""
		}
	},
	"reply": func(k *call, v *view) {
		v.openDialog("", nil)
		if v.Edit != "" {
			k.tab.command("compose", "")
		}
		v.Reply, v.Edit = k.args.Get("message"), ""
		k.tab.command("focus", nil)
	},
	"edit":       (*call).startEdit,
	"start.step": func(k *call, _ *view) { k.tab.srv.goToStep(k.args.Get("name")) },
	"used": func(k *call, _ *view) {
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
	if v.Page = ""; id != v.Conversation {
		v.Conversation, v.Reply, v.Edit, v.window, v.SearchHere = id, "", "", nil, false
	}
	if v.anchor, v.firstNew, v.newCount = k.number("at"), 0, 0; id == "" {
		return
	}
	if v.anchor != 0 {
		k.tab.command("reveal", map[string]any{"seq": v.anchor, "flash": true})
		return
	}
	about, _ := k.svc.ShowConversation(k.ctx, sessionapi.PeerRequest{Peer: id}) // it may have no message yet
	if about.Unread > 0 && !k.args.Has("end") {
		all, _ := k.svc.Messages(k.ctx, client.Filter{Conversation: id, Newest: true,
			Limit: min(2*about.Unread+10, maxUnreadSearch)})
		for i := len(all) - 1; i >= 0 && v.newCount < about.Unread; i-- {
			if !all[i].Mine && all[i].Notice == nil {
				v.firstNew, v.newCount = all[i].Seq, v.newCount+1
			}
		}
		if v.newCount > endWindow/2 {
			v.anchor = v.firstNew
		}
	}
	k.tab.command("reveal", map[string]any{"seq": v.firstNew})
}

const maxUnreadSearch = 1000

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
	if err == nil && m.Mine && !m.Deleted && m.Notice == nil && m.Text != "" {
		v.Reply, v.Edit = "", m.Ref().String()
		k.tab.command("compose", m.Text)
	}
}
