// Package webapp builds, finds and serves the static files of the web app: the graphical client's page, and the
// client compiled to WebAssembly (cmd/internal/app/web).
//
// The files do not depend on a cluster or a host, and the same source and Go release give the same bytes.
package webapp

import (
	"cmp"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/internal/fault"
)

// SumsFile lists the SHA-256 of every other file, in the format of sha256sum.
const SumsFile = "SHA256SUMS"

// Content security policies. The page can reach only its own origin; the worker, which shows nothing, can also reach
// the nodes of any cluster.
const (
	pageSources = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; " +
		"media-src 'self' blob:; connect-src 'self'; worker-src 'self'; manifest-src 'self'; base-uri 'none'; " +
		"form-action 'none'; require-trusted-types-for 'script'; trusted-types view workers padding"
	pagePolicy   = pageSources + "; frame-ancestors 'none'"
	workerPolicy = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; " +
		"connect-src 'self' wss: ws://localhost:* ws://127.0.0.1:*"
)

var mediaTypes = map[string]string{".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
	".html": "text/html; charset=utf-8", ".svg": "image/svg+xml", ".png": "image/png", ".wasm": "application/wasm",
	".data": "application/octet-stream", ".json": "application/json", ".webmanifest": "application/manifest+json"}

// headersOf returns the response headers of a file. The service worker sets the same ones, so they apply on any host.
func headersOf(name string) map[string]string {
	policy := pagePolicy
	if path.Ext(name) == ".js" {
		policy = workerPolicy
	}
	return map[string]string{
		"Content-Type":                 cmp.Or(mediaTypes[path.Ext(name)], "text/plain; charset=utf-8"),
		"Content-Security-Policy":      policy,
		"X-Content-Type-Options":       "nosniff",
		"Referrer-Policy":              "no-referrer",
		"Cross-Origin-Resource-Policy": "same-origin",
		"Cross-Origin-Opener-Policy":   "same-origin",
	}
}

// Find returns the directory of the app: dir, or if that is "", the one installed with this program. Errors:
// NotFound.
func Find(dir string) (string, error) {
	places := []string{dir}
	if dir == "" {
		program, _ := os.Executable() // without it, the places are relative to the working directory
		if real, err := filepath.EvalSymlinks(program); err == nil {
			program = real
		}
		bin := filepath.Dir(program)
		places = []string{filepath.Join(bin, "web"), filepath.Join(bin, "..", "share", "swarmd", "web")}
	}
	for _, place := range places {
		if _, err := os.Stat(filepath.Join(place, SumsFile)); err == nil {
			return place, nil
		}
	}
	return "", fault.New(fault.NotFound, "find the web app", "it is not in %s; make it with \"swarmd web build "+
		"--out DIR\" and pass --app-dir, or pass --no-app", strings.Join(places, " or "))
}

// Handler serves the files in dir, compressed if dir has that form and the browser accepts it.
func Handler(dir string) http.Handler {
	files := os.DirFS(dir)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := cmp.Or(strings.TrimPrefix(r.URL.Path, "/"), "index.html")
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			http.Error(w, "method not allowed", http.StatusMethodNotAllowed)
			return
		}
		h := w.Header()
		stored := name
		if _, err := fs.Stat(files, name+brotliSuffix); err == nil && acceptsBrotli(r) {
			stored += brotliSuffix
		}
		f, err := files.Open(stored)
		if err != nil {
			http.NotFound(w, r)
			return
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil || !info.Mode().IsRegular() {
			http.NotFound(w, r)
			return
		}
		for key, value := range headersOf(name) {
			h.Set(key, value)
		}
		if stored != name {
			h.Set("Content-Encoding", "br")
		}
		h.Set("Content-Length", strconv.FormatInt(info.Size(), 10))
		h.Set("Vary", "Accept-Encoding")
		h.Set("Cache-Control", "no-store") // the service worker keeps the files
		if name == "app/starling.wasm" {
			h.Set("Cache-Control", "no-cache") // see sw-program.js
		}
		_, _ = f.(*os.File).WriteTo(w) // fails if the browser has gone
	})
}

func acceptsBrotli(r *http.Request) bool {
	for coding := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		name, weight, _ := strings.Cut(strings.ReplaceAll(coding, " ", ""), ";")
		if name == "br" {
			return weight != "q=0"
		}
	}
	return false
}
