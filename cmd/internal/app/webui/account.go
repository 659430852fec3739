package webui

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// Preferences of this device.
const (
	prefSetup    = "ui-setup" // the remaining step after creating the account: phrase or confirm
	prefUnsaved  = service.PhraseUnconfirmed
	prefSeen     = "ui-seen"     // Unix milliseconds of the newest dismissed device event
	prefTheme    = "ui-theme"    // light or dark; "": the system's
	prefNotify   = "ui-notify"   // see notifyDetail
	prefOffered  = "ui-offered"  // the user has answered the offer of push notifications
	prefEvict    = "ui-evict"    // the user has dismissed the warning that the browser may erase its storage
	prefBackup   = "ui-backup"   // the user has answered the second offer of the history backup
	prefSecret   = "ui-secret"   // see derive
	prefLanguage = "ui-language" // of the browser that was used last, for notifications
	prefSpelling = "ui-spelling"
	prefHelpKey  = "ui-help-key" // off: the key ? does not open the list of shortcuts
	prefTone     = "ui-tone"     // one of skinTones; "": none
	prefLock     = "ui-lock"     // minutes without use until the profile is locked; "": never
	prefKeyring  = "ui-keyring"  // see keyringNew
	prefSteward  = "ui-steward"  // the account is a steward
	prefProblems = "ui-problems" // the problems of the server that the user has seen
)

// account is an open profile, with the state that only its events carry.
type account struct {
	keyring  keyringState
	srv      *Server
	c        *client.Client
	me       ident.AccountID
	ctx      context.Context // ends when the profile is closed
	cancel   context.CancelFunc
	users    sync.WaitGroup
	stopHost func()
	events   <-chan client.Event

	phone       phone
	burst       burst
	history     historyDrawing
	gauge       gauge
	steward     stewardship
	progressDue atomic.Bool                 // a redraw for transfers is scheduled
	announced   map[ident.GroupID]time.Time // the newest request to join; only the goroutine of events uses it
	secretOnce  sync.Once
	secret      string

	mu        sync.Mutex
	offline   error // why; nil while connected or connecting
	online    bool
	diskFull  bool
	notices   []notice                         // until they are dismissed
	typing    map[string]time.Time             // by conversation: until when
	pictures  map[string][]byte                // cache of avatars
	places    map[place]string                 // their tokens
	renames   map[ident.Peer]int               // see noteRenames
	mailboxes map[string]client.WebPushMailbox // of the last legend, by scope in base64
	export    *pendingExport
	pushFault string    // why the browser has no working subscription
	usedAt    time.Time // when the user last did something in a tab
}

// A notice is a message of the client for a banner.
type notice struct {
	text string         // in English; it identifies the notice
	why  *reason.Reason // can be nil
}

func (n notice) is(id reason.ID) bool { return n.why != nil && n.why.ID == id }

func newAccount(s *Server, c *client.Client) *account {
	a := &account{srv: s, c: c, me: c.Account().ID,
		typing:   map[string]time.Time{},
		pictures: map[string][]byte{}, places: map[place]string{}, usedAt: time.Now()}
	a.announced = map[ident.GroupID]time.Time{}
	a.renames = map[ident.Peer]int{}
	a.gauge.readings = map[ident.GroupID]*reading{}
	a.steward.woken = make(chan struct{}, 1)
	a.burst.redraw = func() { s.invalidate(everything) }
	a.history.redraw = a.burst.redraw
	a.ctx, a.cancel = context.WithCancel(s.ctx)
	a.events = s.cfg.Service.Interactive(service.Unattended{}).Subscribe(a.ctx)
	return a
}

func (a *account) run() {
	a.notePhraseUnsaved()
	a.users.Go(a.watchCalls)
	a.users.Go(a.lockWhenIdle)
	a.users.Go(a.watchServer)
	a.users.Go(a.followPreferences)
	go a.watchKeyring() // a keyring can wait for its user, which must not keep the profile open
	a.users.Go(func() {
		for e := range a.events {
			a.srv.failures.Try("announce an event", func() { a.apply(e) })
		}
	})
	context.AfterFunc(a.ctx, a.c.StartDownloads(service.MessengerDownloadSize()))
}

const (
	typingFor  = 8 * time.Second
	maxNotices = 5
)

// apply records an event and tells the tabs which parts it may have changed.
func (a *account) apply(e client.Event) {
	if e.Kind == client.EventFile {
		a.showProgress()
		return
	}
	conversation, parts := e.Conversation, everything
	switch {
	case e.Message != nil:
		conversation = e.Message.Conversation
	case e.Receipt != nil:
		conversation = e.Receipt.Conversation
	case e.Kind == client.EventTyping:
		conversation = e.Contact.String()
	case e.History != nil:
		parts = a.history.partsFor(*e.History)
	}
	a.mu.Lock()
	switch e.Kind {
	case client.EventOnline, client.EventOffline:
		a.online, a.offline, parts = e.Kind == client.EventOnline, e.Cause, frame
	case client.EventMailbox:
		parts = frame
	case client.EventDisk:
		a.diskFull = e.Cause != nil
	case client.EventTyping:
		delete(a.typing, conversation)
		if e.Text != "stopped" {
			a.typing[conversation] = time.Now().Add(typingFor)
			time.AfterFunc(typingFor, func() { a.srv.invalidate(everything) })
		}
	case client.EventMessage:
		delete(a.typing, conversation)
	case client.EventNotice:
		n := notice{plain.Text(e.Text), fault.ReasonOf(e.Cause)}
		known := slices.ContainsFunc(a.notices, func(o notice) bool { return o.text == n.text })
		// These have a banner that ends by itself.
		lasting := n.is(reason.DownloadsPaused) || n.is(reason.KeysLost) || n.is(reason.BackupPaused) ||
			n.is(reason.BackupAbandoned) || n.is(reason.Leftovers) || n.is(reason.KeysBehind) || n.is(reason.KeysBranched)
		if e.Message == nil && !known && !lasting {
			a.notices = append(a.notices[max(0, len(a.notices)+1-maxNotices):], n)
		}
	case client.EventContact, client.EventGroup, client.EventAccount, client.EventGap, client.EventHistory:
		a.noteRenames(e)
		if parts != frame {
			clear(a.pictures)
		}
	}
	a.mu.Unlock()
	if parts != frame {
		a.srv.each(func(t *tab) { t.stale.note(e, conversation) })
	}
	// The frame is cheap to draw, and the state of the connection explains what follows.
	inBurst := parts != frame && (a.history.defers(e) || a.burst.defers())
	if !inBurst {
		a.srv.each(func(t *tab) {
			if conversation != "" && !t.showsMessagesOf(conversation) {
				t.invalidate(parts &^ thread)
			} else {
				t.invalidate(parts)
			}
		})
	}
	switch m := e.Message; {
	case m != nil && (e.Kind == client.EventMessage || e.Kind == client.EventNotice):
		a.background().announce(m, inBurst)
	case m != nil && m.Deleted:
		a.withdraw(conversation)
	case e.Kind == client.EventGroup && e.Group != nil:
		a.announceRequests(*e.Group)
	case e.Kind == client.EventConversation:
		a.withdrawIfRead(conversation)
	case e.Kind == client.EventOnline && inBrowser:
		a.users.Go(a.markAsBrowser)
	}
}

// progressEvery limits the redrawing for a transfer, which reports every chunk.
const progressEvery = 500 * time.Millisecond

func (a *account) showProgress() {
	if a.progressDue.Swap(true) {
		return
	}
	time.AfterFunc(progressEvery, func() {
		a.progressDue.Store(false)
		a.srv.invalidate(frame | thread)
	})
}

func (a *account) preference(name string) string {
	value, _ := a.c.Preference(a.ctx, name) // a failed store ends the process
	return value
}

func (a *account) isTyping(conversation string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.typing[conversation].After(time.Now())
}

// picture returns the avatar of an account or a group, or nil.
func (a *account) picture(id string) []byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	b, cached := a.pictures[id]
	if !cached {
		switch peer, _ := ident.ParsePeer(id); peer := peer.(type) {
		case ident.AccountID:
			if p, _ := a.c.Contact(peer).Get(a.ctx); p.Approved || peer == a.me { // strangers show none
				b, _ = a.c.Contact(peer).Picture(a.ctx)
			}
		case ident.GroupID:
			g, _ := a.c.Group(peer).Get(a.ctx)
			b = g.Picture
		}
		a.pictures[id] = b
	}
	return b
}
