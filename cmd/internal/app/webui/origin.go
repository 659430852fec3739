package webui

import (
	"crypto/rand"
	"io"
	"net"
	"net/http"
	"time"
)

// Any program that once listened on the page's port can have left a service worker in the browser, which sees every
// address of that origin, launch codes included. So browsers are sent to a name below localhost that no other program
// knows. The page also works at 127.0.0.1, for programs and browsers that cannot resolve such names.

// A Launch is one launch code in both of the page's addresses. It admits one browser within two minutes.
type Launch struct{ Private, Loopback string }

const launchCodeLife = 2 * time.Minute

// Launch returns a new launch code.
func (s *Server) Launch() Launch {
	s.mu.Lock()
	defer s.mu.Unlock()
	code := s.newCode()
	return Launch{"http://" + s.privateHost() + "/#" + code, "http://" + s.loopbackHost() + "/#" + code}
}

// newCode returns a new launch code. The caller holds s.mu.
func (s *Server) newCode() string {
	code := rand.Text()
	s.codes[code] = time.Now().Add(launchCodeLife)
	return code
}

// admitHost reports whether host is one of the page's, and records a request for its name.
func (s *Server) admitHost(host string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if host == s.privateHost() {
		s.fallback.namedAt = time.Now()
		return true
	}
	return host == s.loopbackHost() || host != "" && host == s.fallback.host
}

func (s *Server) loopbackHost() string { return s.listeners[0].Addr().String() }

func (s *Server) privateHost() string {
	_, port, _ := net.SplitHostPort(s.loopbackHost())
	return net.JoinHostPort(s.cfg.Name+".localhost", port)
}

// servePrivate tells a tab at 127.0.0.1 the private address, if a browser has its key there. Any local program can
// ask, so the name must not be used by a later process.
func (s *Server) servePrivate(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	used := s.privateUsed
	s.mu.Unlock()
	w.Header().Set("Content-Type", "text/plain")
	if used && s.cfg.ForgetName() == nil {
		_, _ = io.WriteString(w, "http://"+s.privateHost()+"/")
	}
}

// evictWorker answers a browser that checks a service worker for updates. The page has none, so it is another
// program's.
func evictWorker(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/javascript")
	w.Header().Set("Service-Worker-Allowed", "/")
	_, _ = io.WriteString(w, "skipWaiting(); addEventListener('activate', () => registration.unregister());\n")
}
