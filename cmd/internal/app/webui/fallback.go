package webui

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
)

// Some browsers cannot resolve names below localhost. Sending them to the page's usual port at 127.0.0.1 would give the
// launch code to any service worker there (see origin.go). They get a port that no program could foresee instead, and
// only after the name has failed.

// fallback is the state of that second address.
type fallback struct {
	host    string    // 127.0.0.1 and the port; "": none is open
	used    bool      // a browser has been admitted there
	namedAt time.Time // of the last request for the page's name
}

const (
	// nameWait is how long a browser that has left for the page's name has to arrive.
	nameWait = 5 * time.Second
	namePoll = 50 * time.Millisecond
)

// NameFails is called when a browser has left for the page's name. It waits, and reports whether no request for that
// name has come since a time. It returns false if ctx ends.
func (s *Server) NameFails(ctx context.Context, since time.Time) bool {
	// Counting pauses keeps a sleep of the machine from passing for a failure.
	for range nameWait / namePoll {
		err := retry.Sleep(ctx, namePoll)
		s.mu.Lock()
		arrived := !s.fallback.namedAt.Before(since)
		s.mu.Unlock()
		if arrived || err != nil {
			return false
		}
	}
	return true
}

// NeedsFallback reports whether the user's browser has reached the page only through LaunchFallback.
func (s *Server) NeedsFallback() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fallback.used && s.fallback.namedAt.IsZero()
}

// LaunchFallback returns an address at 127.0.0.1 with a new launch code. Its port is drawn at the first call, and stays
// open until Serve returns, so no other program can take it meanwhile. Call it only after Serve has called ready.
func (s *Server) LaunchFallback() (string, error) {
	if inBrowser {
		return "", errors.ErrUnsupported
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fallback.host == "" {
		l, err := listenAtRandom()
		if err != nil {
			return "", err
		}
		s.fallback.host = l.Addr().String()
		go func() { _ = s.web.Serve(l) }() // it ends, and closes l, when the server is closed
	}
	return "http://" + s.fallback.host + "/#" + s.newCode(), nil
}

// firstPort is above all ports that browsers refuse.
const firstPort = 10081

// listenAtRandom listens on a random port of 127.0.0.1. The system's own choice can be the one after its last.
func listenAtRandom() (l net.Listener, err error) {
	for range 20 {
		var random [4]byte
		_, _ = rand.Read(random[:]) // it never fails
		port := firstPort + binary.BigEndian.Uint32(random[:])%(1<<16-firstPort)
		if l, err = net.Listen("tcp4", fmt.Sprintf("127.0.0.1:%d", port)); err == nil {
			return l, nil
		}
	}
	return nil, err
}
