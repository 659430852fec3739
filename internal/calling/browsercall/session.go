// Package browsercall lets a page terminate the WebRTC of a call. A [Session] negotiates with the page, leads it to a
// bridge of package turnbridge, and restarts ICE when the page has lost its way there. The bridge runs on loopback, or
// for the web app on the call relay.
package browsercall

import (
	"context"
	"crypto/rand"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/notify"
)

// A Page has one RTCPeerConnection.
type Page interface {
	// Run runs a step, and returns the page's description. Steps do not overlap.
	Run(ctx context.Context, step Step) (sdp string, err error)
	// Quiet reports whether the page sends no audio, not even silence.
	Quiet() bool
}

// A Step is one operation on a page's connection.
type Step struct {
	Name string // offer, answer, accept or restart
	SDP  string // the peer's description
	TURN Access // unless Name is accept
}

// Access is an RTCIceServer.
type Access struct {
	URLs       []string `json:"urls"`
	Username   string   `json:"username"`
	Credential string   `json:"credential"`
}

// A Host runs the bridge of one link. A link whose tunnel is lent implements it.
type Host interface {
	// Configure returns the bridge's URLs once it has the setup. Errors: ctx's, net.ErrClosed.
	Configure(context.Context, callwire.BridgeSetup) (urls []string, err error)
	BridgeState() BridgeState
	// Unreachable notes that the page gets no answer from the bridge.
	Unreachable()
	Close() error
}

// A BridgeState describes a bridge since its login was last changed.
type BridgeState struct {
	At        time.Time // when it was true
	Heard     time.Time // when the page last sent a packet; zero: never
	Transport callwire.Transport
	Moved     bool // the URLs of the login are no longer valid
}

// A Lender is a call.Media that can ask the client to lend its tunnels to the relay.
type Lender interface {
	Lends() bool
}

// A Session implements call.Session.
type Session struct {
	link call.Link
	page Page
	host Host

	connected           atomic.Bool
	ready               atomic.Pointer[time.Time] // when the page last got the peer's description
	failed, unreachable chan struct{}
	ctx                 context.Context // ends with Close
	stop                func()
	watching            sync.WaitGroup

	// These belong to the negotiation, and once ready is set to watch.
	remote    string               // the peer's description
	signalled callwire.Credentials // the page's, as the peer knows them
}

// Open returns the session for a link, which it takes over. lent must be the answer of the media's Lends. Errors:
// Unavailable.
func Open(link call.Link, page Page, lent bool) (*Session, error) {
	s := &Session{link: link, page: page, failed: make(chan struct{}, 1), unreachable: make(chan struct{}, 1)}
	var err error
	if lent {
		s.host = link.(Host)
	} else if s.host, err = listen(link); err != nil {
		return nil, err
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.watching.Go(s.watch)
	return s, nil
}

var (
	ufragLine    = regexp.MustCompile(`a=ice-ufrag:(\S+)`)
	passwordLine = regexp.MustCompile(`a=ice-pwd:(\S+)`)
)

func credentialsOf(sdp string) callwire.Credentials {
	ufrag, password := ufragLine.FindStringSubmatch(sdp), passwordLine.FindStringSubmatch(sdp)
	if ufrag == nil || password == nil {
		return callwire.Credentials{}
	}
	return callwire.Credentials{User: ufrag[1], Password: password[1]}
}

func newCredentials() callwire.Credentials {
	return callwire.Credentials{User: rand.Text()[:16], Password: rand.Text()}
}

// run configures the bridge, and runs a step that connects the page to it.
func (s *Session) run(ctx context.Context, name, sdp string, setup callwire.BridgeSetup) (own string, err error) {
	urls, err := s.host.Configure(ctx, setup)
	if err != nil {
		return "", err
	}
	return s.page.Run(ctx, Step{Name: name, SDP: sdp, TURN: Access{urls, setup.Login.User, setup.Login.Password}})
}

// Offer implements call.Session.
func (s *Session) Offer(ctx context.Context) (string, error) {
	own, err := s.run(ctx, "offer", "", callwire.BridgeSetup{Login: newCredentials()})
	s.signalled = credentialsOf(own)
	return own, err
}

// Answer implements call.Session.
func (s *Session) Answer(ctx context.Context, offer string) (string, error) {
	own, err := s.run(ctx, "answer", offer, callwire.BridgeSetup{Login: newCredentials()})
	if err == nil {
		s.remote, s.signalled = offer, credentialsOf(own)
		s.ready.Store(new(time.Now()))
	}
	return own, err
}

// Accept implements call.Session.
func (s *Session) Accept(ctx context.Context, answer string) error {
	_, err := s.page.Run(ctx, Step{Name: "accept", SDP: answer})
	if err == nil {
		s.remote = answer
		s.ready.Store(new(time.Now()))
	}
	return err
}

// Connected notes that the page's DTLS handshake is complete.
func (s *Session) Connected() {
	s.connected.Store(true)
	s.link.Connected()
}

// Failed notes that the page has given up on ICE.
func (s *Session) Failed() { notify.Wake(s.failed) }

// Unreachable notes that the page has found no candidate in time.
func (s *Session) Unreachable() { notify.Wake(s.unreachable) }

// Close implements call.Session.
func (s *Session) Close() error {
	s.stop()
	s.watching.Wait()
	return s.host.Close()
}
