package node

import (
	"context"
	"net/http"
	"net/url"
	"runtime"
	"runtime/pprof"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
)

// MaxCPUProfile is the longest time for which a node profiles its processor.
const MaxCPUProfile = 5 * time.Minute

// handleDebug serves the parts of a debug bundle. Each has its own route, so that a node which hangs in one still
// yields the others.
func (p *parts) handleDebug(mux *http.ServeMux) {
	mux.Handle("GET /v1/debug/metrics", p.metrics.handler())
	mux.HandleFunc("GET /v1/debug/config", func(w http.ResponseWriter, _ *http.Request) {
		cfg := p.node.cfg
		cfg.Web = p.node.webConfig()
		if acme, err := url.Parse(cfg.Web.ACME); err == nil { // the rest may hold the token of an account
			cfg.Web.ACME = (&url.URL{Scheme: acme.Scheme, Host: acme.Host}).String()
		}
		_, _ = w.Write(cfg.yaml())
	})
	mux.HandleFunc("GET /v1/debug/log", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(p.node.recent.lines())
	})
	mux.HandleFunc("GET /v1/debug/goroutines", func(w http.ResponseWriter, _ *http.Request) {
		const withoutArguments = 1 // the next level prints them, and they include parts of keys
		_ = pprof.Lookup("goroutine").WriteTo(w, withoutArguments)
	})
	mux.HandleFunc("GET /v1/debug/heap", func(w http.ResponseWriter, _ *http.Request) {
		runtime.GC() // the profile describes the last collection
		_ = pprof.WriteHeapProfile(w)
	})
	mux.HandleFunc("GET /v1/debug/cpu", profileCPU)
}

func profileCPU(w http.ResponseWriter, r *http.Request) {
	d, err := time.ParseDuration(r.FormValue("for"))
	if err != nil || d <= 0 || d > MaxCPUProfile {
		http.Error(w, "want a duration of at most "+MaxCPUProfile.String(), http.StatusBadRequest)
		return
	}
	if err := pprof.StartCPUProfile(w); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	defer pprof.StopCPUProfile()
	retry.Wait(r.Context(), nil, d)
}

// Get returns a document of the admin socket, such as "debug/log". Errors: Unavailable, Invalid.
func (a *Admin) Get(ctx context.Context, path string) ([]byte, error) {
	return a.call(ctx, http.MethodGet, path, nil)
}
