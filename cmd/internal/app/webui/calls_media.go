package webui

import (
	"context"
	"errors"

	calls "github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/calling/browsercall"
)

// pageMedia terminates a call's WebRTC in a tab.
type pageMedia struct {
	account *account
	tab     *tab
}

// Lends implements browsercall.Lender.
func (pageMedia) Lends() bool { return inBrowser }

// A pageSession is one RTCPeerConnection of calls-media.js.
type pageSession struct {
	*browsercall.Session
	pageMedia
	link    calls.Link
	replies chan pageReply
}

type pageReply struct{ sdp, problem string }

// pageStep is the command "call-step". Its name can also be close.
type pageStep struct {
	browsercall.Step
	Link int
	Echo bool // the connection is the far end of a test call
}

// Open implements call.Media.
func (m pageMedia) Open(link calls.Link) (_ calls.Session, err error) {
	s := &pageSession{pageMedia: m, link: link, replies: make(chan pageReply, 1)}
	if s.Session, err = browsercall.Open(link, s, m.Lends()); err != nil {
		return nil, err
	}
	p := &m.account.phone
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sessions == nil {
		p.sessions = map[int]*pageSession{}
	}
	p.sessions[link.ID()] = s
	return s, nil
}

func (s *pageSession) send(step browsercall.Step) {
	echo := step.Name == "answer" && s.link.Account() == s.account.me
	s.tab.tell("call-step", pageStep{step, s.link.ID(), echo})
}

// Run implements browsercall.Page.
func (s *pageSession) Run(ctx context.Context, step browsercall.Step) (string, error) {
	s.send(step)
	select {
	case r := <-s.replies:
		if r.problem != "" {
			return "", errors.New(render.Shorten(r.problem, 200))
		}
		return r.sdp, nil
	case <-ctx.Done():
		return "", errors.New("the page did not answer")
	}
}

// Quiet implements browsercall.Page.
func (s *pageSession) Quiet() bool { return s.account.phone.quiet.Load() }

func (s *pageSession) reply(sdp, problem string) {
	select {
	case s.replies <- pageReply{sdp, problem}:
	default:
	}
}

// Close implements call.Session.
func (s *pageSession) Close() error {
	p := &s.account.phone
	p.mu.Lock()
	delete(p.sessions, s.link.ID())
	p.mu.Unlock()
	defer s.send(browsercall.Step{Name: "close"})
	return s.Session.Close()
}
