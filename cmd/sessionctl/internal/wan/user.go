package wan

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/testuser"
	"github.com/starling-swarm/starling/internal/ident"
)

// timeout is the --timeout of every operation.
const timeout = 5 * time.Minute

// A User is a profile on a host of its own. It runs one command at a time, or a daemon.
type User struct {
	Name    string // of the profile and the host
	ID      ident.AccountID
	Config  client.Config
	Arrived testuser.Arrivals // incoming messages

	// Set between Start and Stop.
	Client  *client.Client
	Service *service.Service

	stop func()
}

// Profile returns a user without an account.
func (w *World) Profile(name string) *User {
	w.Net.Shape(w.Line(), name)
	host := w.Net.Host(name)
	u := &User{Name: name, Config: client.Config{
		Dir: filepath.Join(w.Dir, name), Cluster: w.Cluster.ClusterFile(), Label: name, Patience: timeout,
		Clock: w.now,
		Dial:  func(ctx context.Context, addr string) (net.Conn, error) { return host.DialContext(ctx, "tcp", addr) },
		DialUDP: func(ctx context.Context, addr string) (net.Conn, error) {
			return host.DialContext(ctx, "udp", addr)
		},
	}}
	if w.Logger != nil {
		u.Config.Logger = w.Logger.With("profile", name)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.users = append(w.users, u)
	return u
}

// Init creates an account, as "sessionctl init" does, and records the time in the row "init".
func (w *World) Init(ctx context.Context, name string) (*User, error) {
	u, start := w.Profile(name), time.Now()
	c, _, err := client.Create(ctx, u.Config, name)
	if err != nil {
		return nil, err
	}
	u.ID = c.Account().ID
	err = c.Close()
	w.RecordTime("init", time.Since(start))
	return u, err
}

// Contacts creates two accounts that are contacts and have each other's keys. It records the first message in
// the row "send_new".
func (w *World) Contacts(ctx context.Context, first, second string) (a, b *User, err error) {
	if a, err = w.Init(ctx, first); err != nil {
		return nil, nil, err
	}
	if b, err = w.Init(ctx, second); err != nil {
		return nil, nil, err
	}
	took, err := a.Command(ctx, sending(ctx, b))
	if err != nil {
		return nil, nil, err
	}
	w.RecordTime("send_new", took)
	if _, err := b.Command(ctx, receiving(ctx, 1)); err != nil {
		return nil, nil, err
	}
	if _, err := b.Command(ctx, func(s *service.Service) error {
		_, err := s.AcceptRequest(ctx, sessionapi.PeerRequest{Peer: a.ID.String()})
		return err
	}); err != nil {
		return nil, nil, err
	}
	_, err = a.Command(ctx, listing(ctx))
	return a, b, err
}

// Connected is Contacts with running daemons that have exchanged a message in each direction.
func (w *World) Connected(ctx context.Context, first, second string) (a, b *User, err error) {
	if a, b, err = w.Contacts(ctx, first, second); err != nil {
		return nil, nil, err
	}
	if err := errors.Join(a.Start(ctx), b.Start(ctx)); err != nil {
		return nil, nil, err
	}
	if _, err := a.Deliver(ctx, b); err != nil {
		return nil, nil, err
	}
	_, err = b.Deliver(ctx, a)
	return a, b, err
}

// serve returns a session that owns c, and its service.
func (u *User) serve(c *client.Client) (*session.Session, *service.Service) {
	sess := &session.Session{Profile: u.Name, Client: c, Timeout: timeout, Report: service.Unattended{},
		OnEvent: func(_ context.Context, _ *client.Client, e client.Event) {
			if e.Kind == client.EventMessage {
				u.Arrived.Add(e.Message.ID, time.Now())
			}
		}}
	return sess, service.New(service.Config{Session: sess, UI: service.Unattended{Yes: true}})
}

// Command runs op as a command without a daemon, and returns how long the user waited for its result.
func (u *User) Command(ctx context.Context, op func(*service.Service) error) (time.Duration, error) {
	start := time.Now()
	c, err := client.Open(u.Config)
	if err != nil {
		return 0, err
	}
	sess, svc := u.serve(c)
	defer sess.Close()
	if err := op(svc); err != nil {
		return 0, err
	}
	took := time.Since(start)
	err = svc.Finish(ctx)
	sess.Maintain(ctx)
	return took, err
}

// Start runs a daemon until Stop or the end of the scenario, and waits until it is online.
func (u *User) Start(ctx context.Context) error {
	c, err := client.Open(u.Config)
	if err != nil {
		return err
	}
	sess, _ := u.serve(c)
	sess.LongRunning = true
	sess.Start(ctx, c)
	stopSyncing := sess.KeepCurrent()
	ui := service.Unattended{Yes: true}
	call := sess.Fork(ui) // as the daemon runs a method
	call.Timeout = timeout
	u.Client, u.Service, u.stop = c, service.New(service.Config{Session: call, UI: ui}), func() {
		stopSyncing()
		sess.Close()
	}
	return c.WaitOnline(ctx)
}

// Stop ends the daemon, if one runs.
func (u *User) Stop() {
	if u.stop != nil {
		u.stop()
		u.Client, u.Service, u.stop = nil, nil, nil
	}
}

// Deliver sends a text from one daemon to another. It waits until the text is stored and has arrived, and
// returns the time until its arrival.
func (u *User) Deliver(ctx context.Context, to *User) (time.Duration, error) {
	start := time.Now()
	id, err := send(ctx, u.Service, to.ID, "stored")
	if err != nil {
		return 0, err
	}
	at, err := to.Arrived.Await(ctx, id)
	return at.Sub(start), err
}

// send sends a text and waits until it has reached the named state.
func send(ctx context.Context, s *service.Service, to ident.Peer, state string) (ident.MessageID, error) {
	sent, err := s.Send(ctx, sessionapi.SendRequest{To: []string{to.String()},
		SendOptions: sessionapi.SendOptions{Text: "hello", Wait: state}})
	if err != nil {
		return ident.MessageID{}, err
	}
	return sent[0].Receipt.ID, nil
}

// sending is the command "send".
func sending(ctx context.Context, to *User) func(*service.Service) error {
	return func(s *service.Service) error {
		_, err := send(ctx, s, to.ID, "stored")
		return err
	}
}

// listing is the command "conv list".
func listing(ctx context.Context) func(*service.Service) error {
	return func(s *service.Service) error {
		_, err := s.ListConversations(ctx, sessionapi.ConvListRequest{})
		return err
	}
}

// receiving is the command "receive --max n".
func receiving(ctx context.Context, n int) func(*service.Service) error {
	return func(s *service.Service) error {
		return s.Receive(ctx, sessionapi.ReceiveRequest{Max: n}, func(client.Message) error { return nil })
	}
}
