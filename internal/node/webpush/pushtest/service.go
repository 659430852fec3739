// Package pushtest is a mock push service with its browsers, for tests. It checks requests against RFC 8030, verifies
// their VAPID tokens and decrypts them. It shares no code with package webpush.
package pushtest

import (
	"context"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/node/webpush"
)

// Hosts for which the service has a certificate. Nothing looks them up: Network leads them to the mock.
const (
	Google  = "fcm.googleapis.com"
	Apple   = "web.push.apple.com"
	Mozilla = "updates.push.services.mozilla.com"
	Other   = "push.example.net" // unknown to nodes
)

// Address is the address that all hosts have. It is reserved for documentation.
var Address = netip.MustParseAddr("203.0.113.7")

// Service is the mock. It is safe for concurrent use.
type Service struct {
	server *http.Server
	roots  *x509.CertPool

	mu       sync.Mutex
	dial     func(context.Context) (net.Conn, error)
	browsers map[string]*Browser // by endpoint
	problems []error
}

// New returns a Service that does not serve yet.
func New() *Service {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{Google, Apple, Mozilla, Other},
		NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1<<32, 0)}
	der := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	s := &Service{roots: x509.NewCertPool(), browsers: map[string]*Browser{}}
	s.roots.AddCert(must(x509.ParseCertificate(der)))
	s.server = &http.Server{Handler: http.HandlerFunc(s.serve), ErrorLog: log.New(io.Discard, "", 0),
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}}
	return s
}

// Start serves on l until Close. dial must be able to connect to l. Call it before Subscribe.
func (s *Service) Start(l net.Listener, dial func(ctx context.Context, network, addr string) (net.Conn, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dial = func(ctx context.Context) (net.Conn, error) { return dial(ctx, "tcp", l.Addr().String()) }
	go s.server.ServeTLS(l, "", "")
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // nothing in it comes from outside
	}
	return v
}

// Close stops the service, and returns what was wrong with the requests that it got.
func (s *Service) Close() error {
	_ = s.server.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.problems...)
}

// Network returns a network in which every connection leads to the mock, or fails.
func (s *Service) Network() webpush.Network {
	return webpush.Network{Roots: s.roots,
		Lookup: func(context.Context, string, string) ([]netip.Addr, error) { return []netip.Addr{Address}, nil },
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
			if to, err := netip.ParseAddrPort(addr); err != nil || to.Addr() != Address {
				return nil, fmt.Errorf("dial %s: not the mock's address", addr)
			}
			s.mu.Lock()
			dial := s.dial
			s.mu.Unlock()
			return dial(ctx)
		}}
}

// A Browser is one subscription.
type Browser struct {
	Endpoint string
	Auth     [16]byte

	key    *ecdh.PrivateKey
	signer []byte

	mu      sync.Mutex
	answer  http.HandlerFunc
	got     []Message
	forward func(Message)
}

// A Message is a valid request.
type Message struct {
	At       time.Time
	Header   http.Header
	Size     int    // of the encrypted body
	Payload  []byte // decrypted
	Contact  string // the token's subject
	Accepted bool
}

// Subscribe returns a subscription at host that is restricted to an application server's key.
func (s *Service) Subscribe(host string, signer []byte) *Browser {
	b := &Browser{Endpoint: "https://" + host + "/send/" + rand.Text(), signer: signer,
		key: must(ecdh.P256().GenerateKey(rand.Reader))}
	rand.Read(b.Auth[:])
	s.mu.Lock()
	defer s.mu.Unlock()
	s.browsers[b.Endpoint] = b
	return b
}

// Public returns the subscription's key p256dh.
func (b *Browser) Public() []byte { return b.key.PublicKey().Bytes() }

// Answer makes the service answer valid requests with h and not accept them. nil restores the default.
func (b *Browser) Answer(h http.HandlerFunc) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.answer = h
}

// Forward passes every accepted message to f.
func (b *Browser) Forward(f func(Message)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.forward = f
}

// Take returns the messages since the last call.
func (b *Browser) Take() []Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	got := slices.Clone(b.got)
	b.got = nil
	return got
}

func (s *Service) serve(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	b := s.browsers["https://"+r.Host+r.URL.Path]
	s.mu.Unlock()
	m, err := Message{}, errors.New("there is no such subscription")
	if b != nil {
		m, err = b.check(r)
	}
	if err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.problems = append(s.problems, fmt.Errorf("%s %s%s: %w", r.Method, r.Host, r.URL.Path, err))
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	b.mu.Lock()
	answer, forward := b.answer, b.forward
	m.Accepted = answer == nil
	b.got = append(b.got, m)
	b.mu.Unlock()
	if answer != nil {
		answer(w, r)
		return
	}
	if forward != nil {
		forward(m)
	}
	w.WriteHeader(http.StatusCreated)
}
