package browsercall

import (
	"time"

	"github.com/starling-swarm/starling/internal/calling/callwire"
)

// Deadlines for a page that has stopped sending.
const (
	watchEvery   = 100 * time.Millisecond
	restartAfter = 1500 * time.Millisecond
	// quietFor is the longest gap between the connectivity checks of a browser that sends no audio.
	quietFor     = 8 * time.Second
	restartEvery = 4 * time.Second
	// gatherFor is longer than a page waits before it calls the bridge unreachable.
	gatherFor   = 6 * time.Second
	giveUpAfter = 30 * time.Second
)

// watch restarts ICE when the bridge has moved, when the page has lost its way there, as after a change of its address,
// or when it has given up on the peer during an outage. It judges by the time of the bridge's state, so that a delay of
// this process is not taken for silence.
func (s *Session) watch() {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	var heard, reached, complained, restarted time.Time
	for failed := false; ; {
		select {
		case <-s.failed:
			failed = true
		case <-s.unreachable:
			complained = time.Now()
		case <-tick.C:
		case <-s.ctx.Done():
			return
		}
		state := s.host.BridgeState()
		if !complained.IsZero() && state.At.After(complained) {
			complained = time.Time{}
			if state.Transport == 0 && !state.Moved {
				s.host.Unreachable()
			}
		}
		if state.Transport == 0 || state.Moved {
			reached = time.Time{}
		} else if reached.IsZero() {
			reached = state.At
		}
		ready := s.ready.Load()
		if ready == nil {
			continue
		}
		if state.Heard.After(heard) {
			heard = state.Heard
		}
		switch {
		case !heard.IsZero() && state.At.Sub(heard) > giveUpAfter:
			_ = s.link.Close()
			return
		case state.Moved, (failed || s.isSilent(state, *ready, reached)) && time.Since(restarted) > restartEvery:
			s.restart()
			failed, reached, restarted = false, time.Time{}, time.Now()
		}
	}
}

// isSilent reports whether a packet of the page is overdue. It has had the peer's description since ready, and an
// allocation since reached, which can be zero.
func (s *Session) isSilent(state BridgeState, ready, reached time.Time) bool {
	switch {
	case state.Heard.IsZero() && reached.IsZero():
		return state.At.Sub(ready) > gatherFor
	case state.Heard.IsZero(): // as when the network has changed during the ringing
		return min(state.At.Sub(ready), state.At.Sub(reached)) > restartAfter
	case !s.connected.Load() || s.page.Quiet():
		return state.At.Sub(state.Heard) > quietFor
	}
	return state.At.Sub(state.Heard) > restartAfter
}

// restart gives the page a new login, and the peer's description with new credentials, for which the bridge answers.
// After a failure, watch tries again.
func (s *Session) restart() {
	standIn := newCredentials()
	setup := callwire.BridgeSetup{Login: newCredentials(), Browser: callwire.Agent{Remote: standIn},
		Peer: callwire.Agent{Own: credentialsOf(s.remote), Remote: s.signalled}}
	sdp := ufragLine.ReplaceAllLiteralString(s.remote, "a=ice-ufrag:"+standIn.User)
	sdp = passwordLine.ReplaceAllLiteralString(sdp, "a=ice-pwd:"+standIn.Password)
	own, err := s.run(s.ctx, "restart", sdp, setup)
	s.ready.Store(new(time.Now()))
	if err == nil {
		setup.Browser.Own = credentialsOf(own)
		_, _ = s.host.Configure(s.ctx, setup) // fails only when the session ends
	}
}
