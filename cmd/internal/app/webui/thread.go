package webui

import (
	"html/template"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// sameBurst is the longest pause between messages that share one heading.
const sameBurst = 5 * time.Minute

// bubble is a message in the thread.
type bubble struct {
	*client.Message
	page                 *page
	Ref, Author, Problem string
	Time                 template.HTML
	Event                string // the sentence of a notice
	PassedOn             string // the name of Message.PassedOnBy
	Selecting, Selected  bool
	IsFound              bool // the search of the chat is at this message
	Color                int
	Avatar               *avatar // set in groups
	First, Last          bool    // of a burst of one author
	Large                bool    // only a few emoji
	CanAct, CanPost      bool
	Pinned               bool
	Spans                []span
	Quote                *quote
	Files                []file
	LinkPicture          string
	Reactions            []reaction
	Stuck                bool // it has been queued on another device for some time
	Sending              int  // percent of an upload; -1: none
}

// stuckAfter is far longer than a device that runs takes to send a text.
const stuckAfter = time.Minute

// file is an attachment.
type file struct {
	client.Attachment
	ID, Kind        string
	Base            string // of its URLs
	Local, Withheld bool
	BoxW, BoxH      int           // pixels reserved for a picture
	Percent         int           // of a download; -1: none
	Expiry          template.HTML // empty if it is on this device
	Rest            int           // pictures and videos of its album that follow it and are not shown
}

// isVisual reports whether the viewer shows the file.
func (f file) isVisual() bool { return !f.Withheld && (f.Kind == "picture" || f.Kind == "video") }

// maxInline is the size of the largest picture or video that a conversation shows instead of its preview.
const maxInline = 10 << 20

// URL returns the address of the file's preview, its content, or its download.
func (f file) URL(kind string) string { return f.Base + kind + "/" + f.ID }

// IsExpired reports whether the file is neither on this device nor on the nodes.
func (f file) IsExpired() bool { return !f.Downloaded && !f.InBackup && !f.ExpiresAt.After(time.Now()) }

// maxDrawn is the number of pixels above which a conversation draws a smaller copy of a picture.
const maxDrawn = 1_000_000

// NeedsThumbnail reports whether the page should draw a smaller copy. Other formats can be animated.
func (f file) NeedsThumbnail() bool {
	return f.Local && (f.Type == "image/jpeg" || f.Type == "image/png") && int64(f.Width)*int64(f.Height) > maxDrawn
}

// rows returns the children of the thread.
func (p *page) rows() (out []fragment) {
	if p.Current == nil {
		return nil
	}
	add := func(key, template string, data any) { out = append(out, fragment{key, template, data}) }
	all, older, newer := p.loadWindow()
	if older {
		add("older", "more-older", nil)
	} else {
		add("intro"+p.Conversation, "intro", p.Current)
	}
	transfers := p.c.FileTransfers()
	var pinned []*bubble
	if p.Current.CanPin() { // only such menus show it
		pinned = p.Pinned()
	}
	p.window = p.window[:0]
	changes := p.changeLines(all, older, newer)
	joins := func(i int) bool { // with the message before it
		if i == 0 || i == len(all) || len(changes[i]) > 0 {
			return false
		}
		a, b := &all[i-1], &all[i]
		return a.From == b.From && a.Notice == nil && b.Notice == nil && !a.Folded && !b.Folded && b.Seq != p.firstNew &&
			b.SentAt.Sub(a.SentAt).Abs() < sameBurst && sameDay(a.SentAt, b.SentAt.In(p.tab.zone.Load()))
	}
	for i := 0; i < len(all); i++ {
		m, seq := &all[i], strconv.FormatInt(all[i].Seq, 10)
		if i == 0 && !older || i > 0 && !sameDay(m.SentAt, all[i-1].SentAt.In(p.tab.zone.Load())) {
			add("day"+seq, "day", p.Day(m.SentAt))
		}
		out = append(out, changes[i]...)
		if m.Seq == p.firstNew {
			add("new", "unread-line", p.newCount)
		}
		p.window = append(p.window, m.Seq)
		if p.isArrival(m) {
			first := i
			for i+1 < len(all) && len(changes[i+1]) == 0 && p.sameArrivals(&all[i], &all[i+1]) {
				i++
			}
			add(seq, "arrivals", p.arrivals(all[first:i+1]))
			continue
		}
		if p.isFolded(m) {
			add(seq, "folded", map[string]any{"Seq": m.Seq, "Author": narrator{p.call, p.Conversation}.name(m.From)})
			continue
		}
		b := p.bubble(m, transfers)
		p.markFound(b)
		b.First, b.Last, b.CanAct = !joins(i), !joins(i+1), p.Current.Obstacle() == "" && !m.Deleted
		b.CanPost = b.CanAct && p.Current.CanPost()
		b.Selecting, b.Selected = len(p.Selected) > 0, slices.Contains(p.Selected, b.Ref)
		b.Pinned = slices.ContainsFunc(pinned, func(o *bubble) bool { return o.Seq == m.Seq })
		add(seq, "bubble", b)
	}
	out = append(out, changes[len(all)]...)
	if newer {
		add("newer", "more-newer", nil)
		return out
	}
	scheduled, _ := p.svc.ListScheduled(p.ctx, sessionapi.NoParams{})
	for _, s := range scheduled {
		if s.Peer.String() == p.Conversation {
			add(s.ID.String(), "scheduled", map[string]any{"Scheduled": s, "When": p.Moment(s.At)})
		}
	}
	if p.isTyping(p.Conversation) {
		add("typing", "typing", p.Current)
	}
	return out
}

// bubble returns the bubble of a message, or its placeholder if that fails.
func (p *page) bubble(m *client.Message, transfers []client.FileTransfer) (b *bubble) {
	if p.srv.failures.Try("render message "+m.ID.Short(), func() { b = p.fullBubble(m, transfers) }) {
		return b
	}
	return p.placeholder(m)
}

// placeholder returns a bubble without any of the message's content, which can be selected and deleted.
func (p *page) placeholder(m *client.Message) *bubble {
	bare := m.Placeholder()
	b := &bubble{Message: &bare, page: p, Ref: m.Ref().String(), Time: p.Clock(m.SentAt),
		Author: refs.ShortAccount(m.From), Color: colorOf(m.From.String()), Sending: -1}
	p.srv.failures.Try("name the author of message "+m.ID.Short(), func() { b.Author = p.Name(m.From) })
	if p.Current != nil && p.Current.Group != nil && !m.Mine {
		b.Avatar = &avatar{Icon: "person", Color: b.Color}
	}
	return b
}

// substitute implements replaceable.
func (b *bubble) substitute() any {
	s := b.page.placeholder(b.Message)
	s.First, s.Last, s.Selecting, s.Selected = b.First, b.Last, b.Selecting, b.Selected
	return s
}

// snapshot implements comparableData. Of the page, the template uses only names and the group.
func (b *bubble) snapshot() any {
	s := *b
	s.page = nil
	return s
}

func (p *page) fullBubble(m *client.Message, transfers []client.FileTransfer) *bubble {
	b := &bubble{Message: m, page: p, Ref: m.Ref().String(), Time: p.Clock(m.SentAt),
		Author: p.Name(m.From), Color: colorOf(m.From.String()), Sending: -1}
	if m.Conversation[:2] != m.From.String()[:2] && !m.Mine { // a group's ID has another prefix
		a := p.Avatar(m.From.String(), b.Author)
		b.Avatar = &a
	}
	if m.Notice != nil {
		b.Event = p.noticeText(m)
	}
	var mentioned []refs.Named
	for _, id := range m.Mentions {
		who := refs.Named{ID: id}
		contact := p.personIn(p.ctx, m.Conversation, id)
		who.Nick, who.Name = contact.Nick, contact.Name
		if id == p.me {
			who.Name = p.Me.Name
		}
		who.Known = who.Name
		mentioned = append(mentioned, who)
	}
	if m.PassedOnBy != nil {
		b.PassedOn = p.Name(*m.PassedOnBy)
	}
	if m.MentionsAll {
		mentioned = append(mentioned, refs.Everybody)
	}
	text := m.Text
	if m.Poll != nil {
		text = m.Poll.Question
	}
	b.Spans = spans(text, mentioned, !m.Request)
	p.addCards(b.Spans)
	b.Large = len(m.Attachments) == 0 && m.ReplyTo == nil && isFewEmoji(m.Text)
	if m.Mine && (m.State == client.StateFailed || awaitsRecipient(m.Cause)) {
		b.Problem = p.tab.describe(m.Cause)
	}
	b.Stuck = m.QueuedElsewhere && p.Now.Sub(m.SentAt) >= stuckAfter
	if m.ReplyTo != nil {
		b.Quote = p.quoteOf(m)
	}
	if m.Link != nil && len(m.Link.Picture) > 0 {
		b.LinkPicture = p.base() + "link/" + b.Ref
	}
	downloading := -1
	for _, t := range transfers {
		if percent := int(100 * t.Done / max(t.Total, 1)); t.Message == m.ID && t.Outgoing {
			b.Sending = percent
		} else if t.Message == m.ID {
			downloading = percent
		}
	}
	for i := range m.Attachments {
		f := p.file(m, i)
		if !f.Downloaded {
			f.Percent = downloading
		}
		b.Files = append(b.Files, f)
	}
	b.Reactions = p.reactions(m)
	return b
}

// Files returns the prefix of this tab's file URLs.
func (p *page) Files() string { return p.base() }

func (p *page) base() string { return "/f/" + p.tab.key + "/" }

func (p *page) file(m *client.Message, i int) file {
	a := m.Attachments[i]
	f := file{Attachment: a, ID: fileID(m, i), Kind: kindOf(a), Base: p.base(), Withheld: m.Request,
		Percent: -1, Expiry: p.expiry(a)}
	// Drawing a conversation must download nothing, so that nodes do not learn when the user reads. Making sure of
	// that can mean reading the file.
	inline := f.Kind == "picture" || f.Kind == "video" && len(a.Preview) == 0
	f.Local = !m.Request && a.Downloaded && inline && a.Size <= maxInline && p.c.HasAttachment(p.ctx, a)
	if f.Kind == "picture" {
		const side, least = 320.0, 96
		scale := min(1, side/float64(a.Width), side/float64(a.Height))
		f.BoxW, f.BoxH = max(least, int(float64(a.Width)*scale)), max(least, int(float64(a.Height)*scale))
	}
	return f
}

// Message returns a message by its reference.
func (p *page) Message(ref string) (*bubble, error) {
	m, err := p.message(ref)
	if err != nil {
		return nil, err
	}
	return p.bubble(&m, nil), nil
}

// Summary returns the message in one line.
func (b *bubble) Summary() string { return b.page.summary(b.Message) }

// Receipt returns the delivery state of an own message.
func (p *page) Receipt(id ident.MessageID) (client.Receipt, error) { return p.c.Receipt(p.ctx, id) }

// Pinned returns the pinned messages of the open conversation.
func (p *page) Pinned() (out []*bubble) {
	if peer, err := ident.ParsePeer(p.Conversation); err == nil {
		all, _ := p.c.Conversation(peer).Pinned(p.ctx)
		for i := range all {
			out = append(out, p.bubble(&all[i], nil))
		}
	}
	return out
}

// awaitsRecipient reports whether a message stays queued for a cause that only its recipient can end.
func awaitsRecipient(cause error) bool {
	r := fault.ReasonOf(cause)
	return r != nil && r.ID == reason.RecipientAway
}
