package webui

import (
	"context"
	"errors"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/starling-swarm/starling/client"
	calls "github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/internal/ident"
)

// callActions are added to actions.
var callActions = map[string]func(*call) error{
	"call.start":   (*call).startCall,
	"call.answer":  (*call).answerCall,
	"call.hangup":  (*call).hangup,
	"call.ringing": (*call).noteRinging,
	"call.described": withSession(func(k *call, s *pageSession) {
		s.reply(k.args.Get("sdp"), k.args.Get("error"))
	}),
	"call.connected":   withSession(func(_ *call, s *pageSession) { s.Connected() }),
	"call.failed":      withSession(func(_ *call, s *pageSession) { s.Failed() }),
	"call.unreachable": withSession(func(_ *call, s *pageSession) { s.Unreachable() }),
}

// phone is the part of an account that knows which tab has the microphone and camera.
type phone struct {
	quiet atomic.Bool // the page sends no audio

	mu       sync.Mutex
	owner    *tab // nil unless a tab is in the current call
	current  *client.Call
	first    bool // the call is the first of this device, and so shows a note on privacy
	sessions map[int]*pageSession
}

// watchCalls redraws the tabs whenever the call changes, and announces one that rings.
func (a *account) watchCalls() {
	var b bell
	defer b.update(a, nil)
	for {
		changed, tabsChanged := a.c.CallChanged(), a.srv.presenceChanged.Watch()
		var ringing *calls.Info
		if c := a.c.CurrentCall(); c != nil {
			if info := c.Info(); info.State == calls.Ringing {
				ringing = &info
				if a.srv.cfg.Desktop != nil { // it rings or notifies even without a window
					c.Ring()
				}
			}
		} else {
			ringing = a.ringingRoom()
		}
		b.update(a, ringing)
		a.srv.invalidate(frame)
		select {
		case <-changed:
		case <-tabsChanged:
		case <-a.ctx.Done():
			return
		}
	}
}

// ringingRoom describes a group's call that rings as if it were a direct one, or returns nil.
func (a *account) ringingRoom() *calls.Info {
	rooms, _ := a.c.GroupCalls(a.ctx) // a failed store ends the process
	for _, r := range rooms {
		if r.Rings {
			return &calls.Info{ID: r.ID, Peer: r.Group, Video: r.Video, State: calls.Ringing}
		}
	}
	return nil
}

// namedRoom returns the group whose ringing call the argument id names.
func (k *call) namedRoom() (ident.GroupID, bool) {
	rooms, _ := k.c.GroupCalls(k.ctx) // a failed store ends the process
	for _, r := range rooms {
		if r.Rings && r.ID.String() == k.args.Get("id") {
			return r.Group, true
		}
	}
	return ident.GroupID{}, false
}

func (k *call) callOptions() calls.Options {
	return calls.Options{Video: k.args.Get("video") != "", Media: pageMedia{k.account, k.tab}}
}

func (k *call) startCall() error {
	peer, err := ident.ParsePeer(k.args.Get("peer"))
	if err != nil {
		return err
	}
	return k.startCallWith(peer)
}

func (k *call) startCallWith(peer ident.Peer) error {
	started, err := k.c.StartCall(k.ctx, peer, k.callOptions())
	if err == nil {
		k.own(started)
	}
	return err
}

// namedCall returns the current call if the argument id names it, or nil.
func (k *call) namedCall() *client.Call {
	if c := k.c.CurrentCall(); c != nil && c.Info().ID.String() == k.args.Get("id") {
		return c
	}
	return nil
}

// noteRinging tells the caller that the page has alerted the user.
func (k *call) noteRinging() error {
	if c := k.namedCall(); c != nil {
		c.Ring()
	}
	return nil
}

func (k *call) answerCall() error {
	ringing := k.namedCall()
	if ringing == nil {
		if group, ok := k.namedRoom(); ok {
			return k.startCallWith(group)
		}
		return problem("The call has ended")
	}
	err := ringing.Answer(k.callOptions())
	if err == nil {
		k.own(ringing)
	}
	return err
}

// own gives a call to the tab. It ends when the tab closes or the profile is locked.
func (k *call) own(c *client.Call) {
	p, t, a := &k.phone, k.tab, k.account
	first := service.CallPrivacyNote(k.ctx, k.c) != ""
	p.mu.Lock()
	p.owner, p.current, p.first = t, c, first
	p.mu.Unlock()
	k.then(func(v *view) { v.openDialog("", nil) })
	a.users.Go(func() {
		defer context.AfterFunc(t.ctx, c.Hangup)()
		defer context.AfterFunc(a.ctx, c.Hangup)()
		<-c.Done()
		p.mu.Lock()
		if p.current == c {
			p.owner, p.current = nil, nil
		}
		p.mu.Unlock()
		info := c.Info()
		if info.Reason != calls.Cancelled { // the user has just done that
			t.tell("call-ended", map[string]any{"text": k.T(endingOf(info)), "dropped": info.Reason != calls.HungUp})
		}
		if why := obstacleOf(info.Cause); why != "" {
			t.post(func() { t.dispatch(request{Do: "dialog", Args: url.Values{"name": {"call-failed"}, "why": {why}}}) })
		}
		t.invalidate(frame)
	})
}

// obstacleOf returns the argument of the dialog that explains a cause, or "" if there is none.
func obstacleOf(cause error) string {
	switch {
	case errors.Is(cause, calls.ErrUDPNeeded):
		return "proxy"
	case errors.Is(cause, calls.ErrNoWebRelay):
		return "relay"
	}
	return ""
}

func (k *call) hangup() error {
	if c := k.namedCall(); c != nil {
		c.Hangup()
	} else if group, ok := k.namedRoom(); ok {
		return k.c.Group(group).DeclineCall(k.ctx)
	}
	return nil
}

// ownCall returns the call for which t has the microphone, or nil.
func (p *phone) ownCall(t *tab) *client.Call {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.owner != t {
		return nil
	}
	return p.current
}

// setSending is a view action, so that a mute and an unmute cannot overtake each other.
func (k *call) setSending(*view) {
	if c := k.phone.ownCall(k.tab); c != nil {
		on := func(name string) bool { return k.args.Get(name) != "" }
		c.SetSending(calls.Sending{Muted: on("muted"), Camera: on("camera"), Screen: on("screen")})
		c.SetSuspended(on("suspended"))
		k.phone.quiet.Store(on("quiet"))
	}
}

// withSession returns an action on one of the tab's peer connections. It ignores one that has ended.
func withSession(action func(*call, *pageSession)) func(*call) error {
	return func(k *call) error {
		id, _ := strconv.Atoi(k.args.Get("link")) // no link has the ID 0
		k.phone.mu.Lock()
		s := k.phone.sessions[id]
		k.phone.mu.Unlock()
		if s != nil && s.tab == k.tab {
			action(k, s)
		}
		return nil
	}
}
