package service

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/callio"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/media/speech"
)

func callMethods() []*Method {
	doc := document("call", itself[*sessionapi.CallInfo])
	return []*Method{
		method("call.start", (*Service).StartCall, doc,
			"Call a contact or join a group's call, until it ends",
			partial, waits),
		method("call.answer", (*Service).AnswerCall, doc, "Answer the call that rings, until it ends",
			partial,
			waits),
		method("call.decline", (*Service).DeclineCall, doc,
			"Decline the call that rings, on all your devices"),
		method("call.hangup", (*Service).Hangup, doc, "End the current call"),
		method("call.mute", (*Service).MuteCall, doc, "Mute or unmute the current call"),
		method("call.stats", (*Service).CallStats, doc, "Show the current call's relay, delay and loss",
			allow(ScopeRead, "")),
		method("call.list", (*Service).ListCalls, document("call.list", itself[sessionapi.Calls]),
			"List the current call, open group calls and past calls", allow(ScopeRead, "number")),
		method("call.echo-test", (*Service).EchoTest, document("call.echo-test",
			itself[*sessionapi.EchoTest]),
			"Send speech through two relays and compare what returns", partial, waits),
	}
}

// peerName returns what the user calls an account or a group.
func peerName(ctx context.Context, c *client.Client, peer ident.Peer) string {
	if id, ok := peer.(ident.AccountID); ok {
		return refs.Called(ctx, c, id)
	}
	if g, err := c.Group(ident.GroupID(peer.Key())).Get(ctx); err == nil {
		return refs.GroupLabel(g)
	}
	return peer.Short()
}

// DescribeCall returns the document for a call, with names.
func DescribeCall(ctx context.Context, c *client.Client, info call.Info) *sessionapi.CallInfo {
	ctx = context.WithoutCancel(ctx) // Ctrl-C ends a call, and its result is still shown
	d := sessionapi.CallOf(info, time.Now())
	d.Name = peerName(ctx, c, info.Peer)
	for i, p := range info.Participants {
		d.Participants[i].Name = peerName(ctx, c, p.Account)
	}
	return &d
}

// CallPrivacyNote returns what to tell the user before the first call on this device, and "" afterwards.
func CallPrivacyNote(ctx context.Context, c *client.Client) string {
	const key = "call-privacy-note"
	if shown, err := c.Preference(ctx, key); err != nil || shown != "" {
		return ""
	}
	_ = c.SetPreference(ctx, key, "shown") // otherwise it is shown again
	return "the other side of a call never sees your IP address, but your relay does. The operators of " +
		"both relays together could tell who called whom"
}

// StartCall calls an account or joins a group's call, and returns when the call has ended.
func (s *Service) StartCall(ctx context.Context, r sessionapi.CallStartRequest) (*sessionapi.CallInfo,
	error) {
	if inBrowser {
		return nil, errors.ErrUnsupported
	}
	c, err := s.sess.OpenSynced(ctx)
	if err != nil {
		return nil, err
	}
	peer, err := s.FindPeer(ctx, r.Peer)
	if err != nil {
		return nil, err
	}
	streams, err := s.openStreams(ctx, c, r.CallMedia)
	if err != nil {
		return nil, err
	}
	defer streams.close()
	started, err := s.dial(ctx, c, peer, streams.options())
	if err != nil {
		return nil, err
	}
	return s.attend(ctx, c, started, streams)
}

func (s *Service) dial(ctx context.Context, c *client.Client, peer ident.Peer,
	opts call.Options) (*client.Call, error) {
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	started, err := c.StartCall(ctx, peer, opts)
	if fault.KindOf(err) == fault.Exists {
		return nil, wrap("call", err, s.hint("call hangup"))
	}
	return started, s.sess.WrapError("call", err)
}

// AnswerCall answers the call that rings, or the next within r.Wait, and returns when it has ended.
func (s *Service) AnswerCall(ctx context.Context, r sessionapi.CallAnswerRequest) (*sessionapi.CallInfo,
	error) {
	if inBrowser {
		return nil, errors.ErrUnsupported
	}
	if r.Wait < 0 {
		return nil, s.usage("{wait} %s: want a duration above zero", r.Wait)
	}
	c, err := s.sess.OpenSynced(ctx)
	if err != nil {
		return nil, err
	}
	streams, err := s.openStreams(ctx, c, r.CallMedia)
	if err != nil {
		return nil, err
	}
	defer streams.close()
	waiting, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()
	stop := s.ui.Waiting("waiting for a call")
	ringing, err := c.IncomingCall(waiting)
	stop()
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil && r.Wait > 0:
		return nil, cli.Fail("call answer: no call within "+r.Wait.String(), err)
	case err != nil:
		return nil, s.noCall("call answer", "no call is ringing", "call answer --wait 1m")
	}
	if err := ringing.Answer(streams.options()); err != nil {
		return nil, wrap("call answer", err)
	}
	return s.attend(ctx, c, ringing, streams)
}

func (s *Service) noCall(what, why, try string) error {
	return cli.Fail(what, fault.New(fault.NotFound, "", "%s", why), s.hint(try))
}

// changeCall applies change to the current call, and returns the call as it is afterwards.
func (s *Service) changeCall(ctx context.Context, what string,
	change func(*client.Call) error) (*sessionapi.CallInfo, error) {
	// A call in progress is changed at once: the mailbox may be stalled while the user is still heard.
	c, err := s.sess.Open(ctx)
	if err == nil && c.CurrentCall() == nil {
		c, err = s.sess.OpenSynced(ctx)
	}
	if err != nil {
		return nil, err
	}
	current := c.CurrentCall()
	if current == nil {
		return nil, s.noCall(what, "this device is in no call, and none is ringing", "call list")
	}
	if err := change(current); err != nil {
		return nil, err
	}
	info := current.Info()
	if info.State == call.Ended {
		s.flushLater(c, what)
	}
	return DescribeCall(ctx, c, info), nil
}

// DeclineCall declines the call that rings.
func (s *Service) DeclineCall(ctx context.Context, _ sessionapi.NoParams) (*sessionapi.CallInfo, error) {
	return s.changeCall(ctx, "call decline", func(c *client.Call) error {
		if c.Info().State != call.Ringing {
			return s.noCall("call decline", "no call is ringing", "call hangup")
		}
		c.Hangup()
		return nil
	})
}

// Hangup ends the current call.
func (s *Service) Hangup(ctx context.Context, _ sessionapi.NoParams) (*sessionapi.CallInfo, error) {
	return s.changeCall(ctx, "call hangup", func(c *client.Call) error {
		c.Hangup()
		return nil
	})
}

// MuteCall mutes or unmutes the current call.
func (s *Service) MuteCall(ctx context.Context, r sessionapi.CallMuteRequest) (*sessionapi.CallInfo, error) {
	return s.changeCall(ctx, "call mute", func(c *client.Call) error {
		sending := c.Info().Sending
		sending.Muted = !r.Off
		c.SetSending(sending)
		return nil
	})
}

// CallStats returns the current call.
func (s *Service) CallStats(ctx context.Context, _ sessionapi.NoParams) (*sessionapi.CallInfo, error) {
	return s.changeCall(ctx, "call stats", func(*client.Call) error { return nil })
}

// ListCalls returns the current call, the calls in progress in groups, and the rows of past calls.
func (s *Service) ListCalls(ctx context.Context, r sessionapi.CallListRequest) (sessionapi.Calls, error) {
	out := sessionapi.Calls{Groups: []sessionapi.GroupCall{}, Past: []sessionapi.PastCall{}}
	if r.Number < 0 {
		return out, s.usage("{number} %d: want 1 or more", r.Number)
	}
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return out, err
	}
	if current := c.CurrentCall(); current != nil {
		out.Current = DescribeCall(ctx, c, current.Info())
	}
	rooms, err := c.GroupCalls(ctx)
	if err != nil {
		return out, wrap("call list", err)
	}
	for _, room := range rooms {
		out.Groups = append(out.Groups, sessionapi.GroupCallOf(room, peerName(ctx, c, room.Group)))
	}
	rows, err := c.Messages(ctx, client.Filter{Calls: true, Newest: true, Limit: cmp.Or(r.Number, 20)})
	for _, m := range rows {
		if peer, err := ident.ParsePeer(m.Conversation); err == nil && m.Notice != nil &&
			m.Notice.Call != nil {
			out.Past = append(out.Past, sessionapi.PastCallOf(m, peerName(ctx, c, peer)))
		}
	}
	return out, wrap("call list", err)
}

// EchoTest makes a test call with synthetic speech.
func (s *Service) EchoTest(ctx context.Context, _ sessionapi.NoParams) (*sessionapi.EchoTest, error) {
	if inBrowser {
		return nil, errors.ErrUnsupported
	}
	const length, good = 2 * time.Second, 0.85
	c, err := s.sess.Online(ctx)
	if err != nil {
		return nil, err
	}
	defer s.ui.Waiting("testing")()
	began := time.Now()
	test, err := s.dial(ctx, c, c.Account().ID, call.Options{})
	if err != nil {
		return nil, err
	}
	defer test.Hangup()
	if err := test.WaitActive(ctx); err != nil {
		return nil, cmp.Or(ctx.Err(), s.callError("call echo-test", test.Info()), err)
	}
	out := &sessionapi.EchoTest{ConnectMS: time.Since(began).Milliseconds()}
	said := speech.Synthesize(length, 1)
	listening, stop := context.WithTimeout(ctx, length+client.EchoDelay+time.Second)
	var playing sync.WaitGroup
	defer playing.Wait()
	defer stop()
	playing.Go(func() { _ = callio.Samples(said).Play(listening, test) }) // a failure shows in the similarity
	var heard []float32
	_ = callio.Listen(listening, test, func(samples []float32) error {
		heard = append(heard, samples...)
		return nil
	})
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	out.CallInfo = *DescribeCall(ctx, c, test.Info())
	if out.Similarity = slices.Min(speech.Similarity(said, heard, 2*time.Second)); out.Similarity < good {
		return out, cli.Fail("call echo-test", fault.New(fault.Unavailable, "",
			"the speech returned damaged: similarity %.2f, want %.2f", out.Similarity, good),
			s.hint("net status"))
	}
	return out, nil
}

// callError returns the error for a call that ended without a hang-up.
func (s *Service) callError(what string, info call.Info) error {
	kind, try := fault.Unavailable, []string(nil)
	switch info.Reason {
	case call.HungUp, call.Cancelled:
		return nil
	case call.Declined, call.Removed:
		kind = fault.Denied
	case call.Busy, call.Full:
		kind = fault.Limited
	case call.Missed, call.Elsewhere:
		kind = fault.NotFound
	case call.NoAnswer:
		return &cli.Error{What: what + ": " + info.Reason.Text(), Cause: info.Cause, Code: "NET-102", Exit: cli.ExitTimeout}
	default:
		if !info.Test {
			try = append(try, s.hint("call echo-test"))
		}
	}
	if info.Cause != nil {
		return cli.Fail(what, fault.New(kind, "", "%s: %v", info.Reason.Text(), info.Cause).WithReason(fault.ReasonOf(info.Cause)), try...)
	}
	return cli.Fail(what, fault.New(kind, "", "%s", info.Reason.Text()), try...)
}
