package webui

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/url"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
)

// Desktop provides the features of the desktop application to the page. Its methods are safe for concurrent use.
type Desktop interface {
	OpenWindow(Launch) error
	// RaiseWindow brings the window whose title contains mark to the front, and reports whether it found one.
	RaiseWindow(mark string) bool
	// Notify replaces the system's notification with a tag, or removes it if title is empty. It does not block.
	Notify(tag, title, body string, urgent bool, onClick func())
	// Ring plays the ringtone until ctx ends.
	Ring(ctx context.Context)
	StartsAtLogin() bool
	SetStartAtLogin(on bool) error
	// Quit makes the Server end.
	Quit()
}

// presence is what a tab can do to get the user's attention.
type presence struct {
	focused, canNotify, canPlay bool
	attended                    bool // it has the focus and had input recently
}

// notePresence records what the page reports after each change. Only the tab with the focus counts as used.
func (k *call) notePresence(*view) {
	on := func(name string) bool { return k.args.Get(name) != "" }
	s := k.tab.srv
	s.mu.Lock()
	k.tab.presence = presence{focused: on("focused"), canNotify: on("notify"), canPlay: on("play"), attended: on("attended")}
	if on("focused") {
		s.lastUsed = k.tab
	}
	s.mu.Unlock()
	s.presenceChanged.Fire()
}

// bestTab returns the tab that was used last if it fits, or else any that does, or nil. The caller holds s.mu.
func (s *Server) bestTab(fits func(presence) bool) *tab {
	if s.lastUsed != nil && fits(s.lastUsed.presence) {
		return s.lastUsed
	}
	var best *tab
	for _, t := range s.tabs {
		if fits(t.presence) && (best == nil || t.key < best.key) { // the same one each time
			best = t
		}
	}
	return best
}

// An errand is a conversation or a link that a window opens once the profile is not locked.
type errand struct {
	conversation, link string
	except             *tab // the window that could not be raised
	until              time.Time
}

const (
	// raiseWait is how long a window has to show its mark or take the focus, before another is opened.
	raiseWait = 2 * time.Second
	raisePoll = 50 * time.Millisecond
	// errandLife allows for starting a browser and typing a password.
	errandLife = 10 * time.Minute
)

// Show brings a window to the front, with a conversation or following a link; both can be empty. If the window cannot
// be raised, a new one opens. It needs Config.Desktop.
func (s *Server) Show(conversation, link string) error {
	e := &errand{conversation: conversation, link: link, until: time.Now().Add(errandLife)}
	old, raised := s.raise()
	if !raised && old != nil {
		e.except, e.conversation = old, cmp.Or(conversation, old.showing())
	}
	s.mu.Lock()
	s.errand = e
	s.mu.Unlock()
	if raised {
		s.redraw()
		return nil
	}
	return s.cfg.Desktop.OpenWindow(s.Launch())
}

// raise tries to bring the tab that was used last to the front, and returns it. Browsers do not let a page raise
// itself, so it marks its title for the desktop to find.
func (s *Server) raise() (t *tab, raised bool) {
	mark := rand.Text()[:6]
	late, poll := time.After(raiseWait), time.Tick(raisePoll)
	for asked := false; ; asked = true {
		s.mu.Lock()
		t = s.lastUsed
		focused := t != nil && t.presence.focused
		s.mu.Unlock()
		if t == nil || focused {
			return t, focused
		}
		if !asked {
			t.tell("raise", mark)
			defer t.tell("raise", "")
		} else if s.cfg.Desktop.RaiseWindow(mark) {
			return t, true
		}
		select {
		case <-poll:
		case <-late:
			return t, false
		}
	}
}

// runErrand gives the tab the errand that waits, if it can run it.
func (p *page) runErrand() {
	s := p.tab.srv
	if step := p.Start.Step; step == "locked" || step == "forgot" || step == "busy" {
		return
	}
	s.mu.Lock()
	e := s.errand
	mine := e != nil && e.except != p.tab && s.lastUsed == p.tab
	if mine {
		s.errand = nil
	}
	s.mu.Unlock()
	if !mine || time.Now().After(e.until) {
		return
	}
	if e.link != "" {
		p.tab.command("run", map[string]any{"action": "follow", "args": url.Values{"link": {e.link}}})
	} else if e.conversation != "" {
		p.tab.command("run", map[string]any{"action": "open", "args": url.Values{"peer": {e.conversation}}})
	}
}

// tell queues a command from any goroutine.
func (t *tab) tell(name string, value any) { t.post(func() { t.command(name, value) }) }

// Desktop returns the desktop, or nil if the client has none.
func (p *page) Desktop() Desktop { return p.tab.srv.cfg.Desktop }

var errNoDesktop = fault.New(fault.Denied, "", "Starling does not run as a desktop app here")

func (k *call) setStartAtLogin() error {
	if k.srv.cfg.Desktop == nil {
		return errNoDesktop
	}
	defer k.srv.redraw()
	on := k.args.Get("value") == "on"
	if on { // a login lacks the variables of the shell that has started the app
		if err := k.c.KeepProxy(k.c.Proxy()); err != nil {
			return err
		}
	}
	return k.srv.cfg.Desktop.SetStartAtLogin(on)
}

func (s *Server) quit(*call) error {
	if s.cfg.Desktop == nil {
		return errNoDesktop
	}
	s.cfg.Desktop.Quit()
	return nil
}

// IsLocked reports whether the profile waits for its password.
func (s *Server) IsLocked() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.start.Step == "locked"
}
