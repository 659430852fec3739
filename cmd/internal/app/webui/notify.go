package webui

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client"
	calls "github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// A notification is shown by a tab that has the permission, because a click then raises that tab, and otherwise by
// the desktop.
type notification struct {
	Tag, Conversation string
	Title, Body       string // without a title, it only removes the one with the same tag
	Urgent            bool
	Chat              string // for a page: the tag of Conversation
}

// callTag is the tag of the call that rings. That of a message is its conversation.
const callTag = "call"

// forPage returns n with tags that name no conversation, because the browser gets them.
func (a *account) forPage(n notification) notification {
	if n.Tag != callTag {
		n.Tag = a.tagOf(n.Tag)
	}
	n.Chat = a.tagOf(n.Conversation)
	return n
}

// notify shows n, unless the user is looking at a window. A ringing call shows anyway.
func (a *account) notify(n notification) {
	s := a.srv
	s.mu.Lock()
	watched := s.bestTab(func(p presence) bool { return p.attended }) != nil
	able := s.bestTab(func(p presence) bool { return p.canNotify })
	s.mu.Unlock()
	switch {
	case watched && !n.Urgent:
	case able != nil:
		able.tell("notify", a.forPage(n))
	case s.cfg.Desktop != nil:
		s.cfg.Desktop.Notify(n.Tag, n.Title, n.Body, n.Urgent, func() {
			if err := s.Show(n.Conversation, ""); err != nil {
				s.cfg.Session.Report.Warn("open the window: %v", err)
			}
		})
	}
}

// withdraw removes a notification, wherever it is shown.
func (a *account) withdraw(tag string) {
	n := a.forPage(notification{Tag: tag})
	a.srv.each(func(t *tab) { t.tell("notify", n) })
	if d := a.srv.cfg.Desktop; d != nil {
		d.Notify(tag, "", "", false, nil)
	}
}

// notifyDetail returns off, none, name, text or preview. The last is text that also shows while the web app is closed. Unless the
// user has made a choice, the web app stores neither names nor keys outside the protection of a password.
func (a *account) notifyDetail() string {
	switch chosen := a.preference(prefNotify); {
	case chosen != "" && chosen != "auto":
		return chosen
	case !inBrowser || a.hasPassword():
		return "none"
	case chosen == "auto":
		return "preview"
	}
	return "name"
}

func (a *account) namesInNotifications() bool {
	detail := a.notifyDetail()
	return detail != "none" && detail != "off"
}

// titleOf returns the name of a conversation for a notification.
func (k *call) titleOf(conversation string) string {
	switch peer, _ := ident.ParsePeer(conversation); peer := peer.(type) {
	case ident.AccountID:
		return k.nameIn(k.ctx, "", peer)
	case ident.GroupID:
		if g, _ := k.c.Group(peer).Get(k.ctx); g.Name != "" {
			return plain.Line(g.Name)
		}
	}
	return "Starling"
}

// bodies holds the body of a notification for each level of detail.
type bodies struct{ nameless, named, text string }

// worded returns a notification with as much detail as the user allows. ok is false if they allow none.
func (a *account) worded(conversation string, w bodies, stranger bool) (n notification, ok bool) {
	n = notification{Tag: conversation, Conversation: conversation, Title: "Starling", Body: w.nameless}
	detail := a.notifyDetail()
	if detail == "none" || detail == "off" || stranger {
		return n, detail != "off"
	}
	n.Title, n.Body = a.background().titleOf(conversation), w.text
	if detail == "name" {
		n.Body = w.named
	}
	return n, true
}

// recentCall is the age up to which a group call is worth joining.
const recentCall = 5 * time.Minute

// notifies reports whether a notification could be shown now. It saves the lookups for each message of a backlog.
func (s *Server) notifies() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bestTab(func(p presence) bool { return p.attended }) != nil {
		return false
	}
	return s.cfg.Desktop != nil || s.bestTab(func(p presence) bool { return p.canNotify }) != nil
}

// reader returns the tab whose screen reader should announce a message, or nil. A backlog of other conversations
// would drown everything else.
func (s *Server) reader(conversation string, inBurst bool) *tab {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.lastUsed; t != nil && (t.showing() == conversation || t.presence.focused && !inBurst) {
		return t
	}
	return nil
}

// An announcement describes a message: without its content, with its author, with its content, and with both.
type announcement struct{ kind, authored, text, attributed string }

// announcementOf returns false for a message that is not announced.
func (k *call) announcementOf(m *client.Message) (announcement, bool) {
	from := k.nameIn(k.ctx, m.Conversation, m.From)
	attributed := func(text string) string { return k.language().Isolate(from) + ": " + k.language().Isolate(text) }
	if m.Notice == nil {
		text := k.summary(m)
		return announcement{k.T("New message"), attributed(k.T("New message")), text, attributed(text)}, true
	}
	switch c := m.Notice.Call; {
	case c != nil && c.Missed():
		missed := k.T("Missed call")
		return announcement{missed, attributed(missed), missed, attributed(missed)}, true
	case c != nil && c.Group && k.c.Now().Sub(m.SentAt) < recentCall:
		started := k.T("{name} started a call", "name", from)
		return announcement{k.T("A group call has started"), started, started, started}, true
	}
	return announcement{}, false
}

// announce tells the user of another's message, of a missed call, or of a group call.
func (k *call) announce(m *client.Message, inBurst bool) {
	peer, err := ident.ParsePeer(m.Conversation)
	reader, notifies := k.srv.reader(m.Conversation, inBurst), k.srv.notifies()
	if m.Mine || m.From == k.me || err != nil || reader == nil && !notifies {
		return
	}
	v, _ := k.c.Conversation(peer).Get(k.ctx)
	muted := v.Silences(m, k.c.Now())
	if reader != nil && (!muted || reader.showing() == m.Conversation) {
		(&call{account: k.account, tab: reader, ctx: k.ctx}).readAloud(m, v.Type == "group")
	}
	if muted || !notifies {
		return
	}
	a, ok := k.announcementOf(m)
	if !ok {
		return
	}
	if inBrowser && m.Notice == nil && v.Unread > 1 {
		a.kind = k.T("{count} new messages", "count", v.Unread)
		a.authored += "\n" + a.kind
	}
	w := bodies{a.kind, a.kind, a.text}
	if v.Type == "group" {
		w.named, w.text = a.authored, a.attributed
	}
	if m.Disappears || v.Timer.After != 0 { // the system would keep it longer than the conversation does
		w.text = w.named
	}
	if n, ok := k.worded(m.Conversation, w, m.Request); ok {
		k.notify(n)
	}
}

// readAloud gives a message to the screen reader of the call's tab.
func (k *call) readAloud(m *client.Message, inGroup bool) {
	a, ok := k.announcementOf(m)
	switch {
	case !ok:
	case k.tab.showing() == m.Conversation:
		k.tab.tell("read-aloud", a.attributed)
	case m.Request:
		k.tab.tell("read-aloud", k.T("New message request"))
	case inGroup:
		k.tab.tell("read-aloud", k.T("In {group}: {text}", "group", k.titleOf(m.Conversation), "text", a.attributed))
	default:
		k.tab.tell("read-aloud", k.T("In another chat: {text}", "text", a.attributed))
	}
}

// announceRequests tells an admin of the requests to join or to rejoin that have begun to wait for approval.
func (a *account) announceRequests(id ident.GroupID) {
	if !a.srv.notifies() {
		return
	}
	g, _ := a.c.Group(id).Get(a.ctx) // one that is gone has no requests
	fresh := false
	for _, p := range g.Pending {
		if p.Held && (p.Kind == "request" || p.Kind == "return") && p.Since.After(a.announced[id]) {
			a.announced[id], fresh = p.Since, true
		}
	}
	if !fresh {
		return
	}
	text := a.background().T("Somebody has asked to join")
	if n, ok := a.worded(id.String(), bodies{text, text, text}, false); ok {
		a.notify(n)
	}
}

// withdrawIfRead removes a conversation's notification once it was read, on any device.
func (a *account) withdrawIfRead(conversation string) {
	if peer, err := ident.ParsePeer(conversation); err == nil {
		if v, _ := a.c.Conversation(peer).Get(a.ctx); v.Unread == 0 {
			a.withdraw(conversation)
		}
	}
}

// A bell announces the call that rings. It belongs to the goroutine of watchCalls.
type bell struct {
	id      ident.MessageID // of the call that was announced
	silence func()          // nil unless the desktop rings
}

// ringer returns the tab that plays the ringtone: one that the browser lets play, or else nil if the desktop can.
// The caller holds s.mu.
func (s *Server) ringer() *tab {
	if t := s.bestTab(func(p presence) bool { return p.canPlay }); t != nil || s.cfg.Desktop != nil {
		return t
	}
	return s.lastUsed
}

// update starts or ends the announcement. ringing is nil unless a call rings.
func (b *bell) update(a *account, ringing *calls.Info) {
	a.srv.mu.Lock()
	onDesktop := ringing != nil && a.srv.cfg.Desktop != nil && a.srv.ringer() == nil
	a.srv.mu.Unlock()
	if onDesktop && b.silence == nil {
		ctx, cancel := context.WithCancel(a.ctx)
		b.silence = cancel
		a.users.Go(func() { a.srv.cfg.Desktop.Ring(ctx) })
	} else if !onDesktop && b.silence != nil {
		b.silence()
		b.silence = nil
	}
	switch {
	case ringing == nil && b.id != ident.MessageID{}:
		b.id = ident.MessageID{}
		a.withdraw(callTag)
	case ringing != nil && ringing.ID != b.id:
		b.id = ringing.ID
		// With notifications off it names nobody, but it is the only way to a closed window.
		text := a.background().T("Incoming call")
		n, _ := a.worded(ringing.Peer.String(), bodies{text, text, text}, false)
		n.Tag, n.Urgent = callTag, true
		a.notify(n)
	}
}
