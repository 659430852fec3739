package webui

import (
	"context"
	"errors"

	calls "github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/turnbridge"
)

// pageMedia terminates a call's WebRTC in a tab. This process only carries the packets.
type pageMedia struct {
	account *account
	tab     *tab
}

// A pageSession is one RTCPeerConnection of calls-media.js.
type pageSession struct {
	pageMedia
	link    calls.Link
	bridge  *turnbridge.Bridge
	replies chan pageReply
}

type pageReply struct{ sdp, problem string }

// pageStep is the command "call-step".
type pageStep struct {
	Link int
	Step string // offer, answer, accept or close
	SDP  string
	TURN turnbridge.Access
}

// Open implements call.Media.
func (m pageMedia) Open(link calls.Link) (calls.Session, error) {
	bridge, err := turnbridge.Open(link)
	if err != nil {
		return nil, err
	}
	s, p := &pageSession{m, link, bridge, make(chan pageReply, 1)}, &m.account.phone
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sessions == nil {
		p.sessions = map[int]*pageSession{}
	}
	p.sessions[link.ID()] = s
	return s, nil
}

func (s *pageSession) send(step, sdp string) {
	s.tab.post(func() { s.tab.command("call-step", pageStep{s.link.ID(), step, sdp, s.bridge.Access}) })
}

// ask runs a step in the page and waits for its result.
func (s *pageSession) ask(ctx context.Context, step, sdp string) (string, error) {
	s.send(step, sdp)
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

func (s *pageSession) reply(sdp, problem string) {
	select {
	case s.replies <- pageReply{sdp, problem}:
	default:
	}
}

// Offer implements call.Session.
func (s *pageSession) Offer(ctx context.Context) (string, error) { return s.ask(ctx, "offer", "") }

// Answer implements call.Session.
func (s *pageSession) Answer(ctx context.Context, offer string) (string, error) {
	return s.ask(ctx, "answer", offer)
}

// Accept implements call.Session.
func (s *pageSession) Accept(ctx context.Context, answer string) error {
	_, err := s.ask(ctx, "accept", answer)
	return err
}

// Close implements call.Session.
func (s *pageSession) Close() error {
	p := &s.account.phone
	p.mu.Lock()
	delete(p.sessions, s.link.ID())
	p.mu.Unlock()
	s.send("close", "")
	return s.bridge.Close()
}
