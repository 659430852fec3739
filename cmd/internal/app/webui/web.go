package webui

import (
	"cmp"
	"context"
	"net/http"
	"runtime"
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
)

// inBrowser reports whether this is the web app, which runs in a browser's worker. It has no link previews or
// proxy.
const inBrowser = runtime.GOOS == "js"

// Start is Serve for the web app, which has no listener. It opens the profile if it can, and returns the handler of
// the page's file URLs. The Server runs until ctx ends.
func (s *Server) Start(ctx context.Context) (http.Handler, error) {
	s.ctx = ctx
	mux := http.NewServeMux()
	s.handleFiles(mux)
	return s.failures.Handler(mux), s.openAtStart()
}

// ServePage serves the page that owns the worker, until it disconnects.
func (s *Server) ServePage(conn Socket) { s.serveTab(s.ctx, conn, func(string) bool { return true }) }

// Reconnect calls that method of the client, if the profile is open.
func (s *Server) Reconnect() {
	s.mu.Lock()
	a := s.account
	s.mu.Unlock()
	if a != nil {
		a.c.Reconnect()
	}
}

// Shared returns a link in the form to pass on: as a web link, which phones open too, if the cluster has a web app.
func (p *page) Shared(link string) string { return cmp.Or(p.c.WebLink(link), link) }

// HasOneDevice reports whether the account has no other device.
func (p *page) HasOneDevice() (bool, error) {
	all, err := p.Devices()
	active := 0
	for _, d := range all.Devices {
		if d.Status == "active" {
			active++
		}
	}
	return active == 1, err
}

// markAsBrowser gives the device the label of a browser, which it lacks if its profile was exported by a computer.
func (a *account) markAsBrowser() {
	if me := a.c.Account(); !strings.HasSuffix(me.Label, service.BrowserMark) {
		_, _ = a.c.Device(me.Device).Rename(a.ctx, a.srv.cfg.Session.Label) // the next connection tries again
	}
}

// tellUnsentKey gives the page the key of what it stores until the client has it; see web/app/unsent.js.
func (k *call) tellUnsentKey() error {
	k.tab.tell("unsent-key", k.derive("unsent"))
	return nil
}
