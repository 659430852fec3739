package webui

import (
	"cmp"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	calls "github.com/starling-swarm/starling/client/call"
)

// callView is the data of the template "call".
type callView struct {
	calls.Info
	Chat    *chat
	Title   string
	Status  string   // "" while the clock runs
	Here    bool     // this tab has the microphone
	First   bool     // see phone.first
	Caveats []string // Notes, translated
	Me      person
	Tiles   []tile
}

// A tile shows another participant.
type tile struct {
	person
	calls.Participant
	Shows bool // it sends video
}

// Call returns the call that rings or is in progress, or nil.
func (p *page) Call() *callView {
	v := new(callView)
	if c := p.c.CurrentCall(); c != nil {
		v.Info, v.Here = c.Info(), p.phone.ownCall(p.tab) != nil
	} else if ringing := p.ringingRoom(); ringing != nil {
		v.Info = *ringing
	} else {
		return nil
	}
	v.Me = p.Person(p.me)
	var err error
	if v.Chat, err = p.Chat(v.Peer.String()); err != nil || v.State == calls.Ended {
		return nil
	}
	v.Title = v.Chat.Title
	if v.Test {
		v.Title, v.Chat.Avatar = p.T("Test call"), avatar{Icon: "phone"}
	}
	p.phone.mu.Lock()
	v.First = p.phone.first
	p.phone.mu.Unlock()
	for _, other := range v.Participants {
		t := tile{p.Person(other.Account), other, other.Sending.Camera || other.Sending.Screen}
		if v.Test {
			t.Name, t.Avatar = p.T("You, a second later"), v.Chat.Avatar
		}
		v.Tiles = append(v.Tiles, t)
	}
	for _, note := range v.Notes {
		v.Caveats = append(v.Caveats, p.T(callCaveats[note]))
	}
	switch {
	case v.State == calls.Calling && v.Rings:
		v.Status = p.T("Ringing…")
	case v.State == calls.Calling && !v.Test:
		v.Status = p.T("Calling…")
	case v.State == calls.Calling || v.State == calls.Connecting:
		v.Status = p.T("Connecting…")
	case v.State == calls.Reconnecting:
		v.Status = p.T("Reconnecting…")
	}
	return v
}

// callFragments returns the call's screen, and sends the scripts what they need to know of it.
func (p *page) callFragments() []fragment {
	v := p.Call()
	if v == nil {
		p.tab.command("call", nil)
		return nil
	}
	p.tab.srv.mu.Lock()
	state := map[string]any{"id": v.ID.String(), "state": v.State, "here": v.Here, "rings": v.Rings,
		"muted": v.Sending.Muted, "elapsed": -1, "alerts": p.tab.srv.ringer() == p.tab}
	p.tab.srv.mu.Unlock()
	if !v.ConnectedAt.IsZero() {
		state["elapsed"] = v.Duration(time.Now()).Milliseconds()
	}
	p.tab.command("call", state)
	name := "call"
	if v.State == calls.Ringing {
		name = "call-ringing"
	} else if !v.Here {
		name = "call-elsewhere"
	}
	return []fragment{{name, name, v}}
}

// Room returns the names of the participants of the open group's call, unless this device is one of them.
func (p *page) Room() (string, error) {
	if c := p.c.CurrentCall(); c != nil && c.Info().Peer.String() == p.Conversation {
		return "", nil
	}
	var names []string
	rooms, err := p.c.GroupCalls(p.ctx)
	for _, r := range rooms {
		if r.Group.String() == p.Conversation {
			for _, id := range r.Members {
				names = append(names, p.language().Isolate(p.Person(id).Name))
			}
		}
	}
	return strings.Join(names, p.T(", #between the names in a list")), err
}

// EndsWithCall reports whether the newest row of the open conversation is a call.
func (p *page) EndsWithCall() (bool, error) {
	last, err := p.c.Messages(p.ctx, client.Filter{Conversation: p.Conversation, Newest: true, Limit: 1})
	return len(last) == 1 && last[0].Notice != nil && last[0].Notice.Call != nil, err
}

var callCaveats = map[string]string{
	calls.NoteGuard: msg("There are few servers: the relay is also this device’s first server, so the other side " +
		"learns which that is."),
	calls.NoteMailbox: msg("There are few servers: the relay also stores this account’s mailbox, and can link it to " +
		"this address."),
	calls.NoteShared: msg("There are few servers: another participant uses the same relay, which sees both addresses."),
}

var callEndings = map[calls.Reason]string{
	calls.Declined:  msg("The call was declined"),
	calls.Busy:      msg("They are in another call"),
	calls.NoAnswer:  msg("Nobody answered"),
	calls.Elsewhere: msg("Another of your devices took the call"),
	calls.NoRelay:   msg("This device could not reach a call relay"),
	calls.NoPeer:    msg("The other side did not connect"),
	calls.NoMedia:   msg("The relays work, but the browser could not set up audio"),
	calls.Lost:      msg("The connection was lost#in a call"),
	calls.Removed:   msg("You are no longer in this conversation"),
	calls.Full:      msg("The call already has 8 participants"),
}

// endingOf returns the message for the end of a call.
func endingOf(info calls.Info) string {
	if info.Reason == calls.NoAnswer && info.Cause != nil {
		return msg("They have not accepted you as a contact yet, so the call did not ring")
	}
	return cmp.Or(callEndings[info.Reason], msg("The call has ended"))
}
