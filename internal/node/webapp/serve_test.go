package webapp

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

func sources(script string) map[string][]byte {
	return map[string][]byte{
		"static/index.html": []byte(`<meta charset="utf-8"><script type="module" src="/static/main.js"></script></body>`),
		"app/head.html":     []byte("HEAD"), "app/body.html": []byte("BODY"), "app/sw.js": []byte("WORKER"),
		script: []byte("script"),
	}
}

func build(t *testing.T, o BuildOptions, files map[string][]byte) string {
	t.Helper()
	version, err := assemble(files)
	if err == nil {
		err = write(o, files)
	}
	if err != nil {
		t.Fatal(err)
	}
	return version
}

func TestHandlerServesOnlyTheAppUnderItsPolicy(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "web")
	build(t, BuildOptions{Out: dir}, sources("app/a.js"))
	if err := os.WriteFile(filepath.Join(dir, "..", "secret"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	get := func(path, encodings string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		r.URL.Path = path
		r.Header.Set("Accept-Encoding", encodings)
		Handler(dir).ServeHTTP(w, r)
		return w
	}
	page := get("/", "gzip")
	if got := page.Body.String(); !strings.HasSuffix(got, "HEADBODY</body>") || !strings.Contains(got, pageSources) {
		t.Errorf("got page %q, want the app's parts and its policy", got)
	}
	if got := page.Header().Get("Content-Security-Policy"); got != pagePolicy {
		t.Errorf("got policy %q, want %q", got, pagePolicy)
	}
	for encodings, want := range map[string]string{"gzip, br": "br", "br;q=0": "", "": ""} {
		if got := get("/app/a.js", encodings).Header().Get("Content-Encoding"); got != want {
			t.Errorf("Accept-Encoding %q: got encoding %q, want %q", encodings, got, want)
		}
	}
	for _, path := range []string{"/../secret", "/app", "/app/", "/app/sw.js", "/f/key/file/1"} {
		if got := get(path, "").Code; got != http.StatusNotFound {
			t.Errorf("%s: got status %d, want 404", path, got)
		}
	}
}

func TestBuildReplacesAnEarlierOneAndNothingElse(t *testing.T) {
	dir := t.TempDir()
	first := build(t, BuildOptions{Out: dir}, sources("app/a.js"))
	if again := build(t, BuildOptions{Out: t.TempDir(), Uncompressed: true}, sources("app/a.js")); again != first {
		t.Errorf("same sources: got version %s, want %s", again, first)
	}
	if next := build(t, BuildOptions{Out: dir, Uncompressed: true}, sources("app/b.js")); next == first {
		t.Error("other sources have the same version")
	}
	for _, name := range []string{"app/a.js", "sw.js.br"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			t.Errorf("%s of the earlier build is left", name)
		}
	}
	if _, err := Build(t.Context(), BuildOptions{Out: filepath.Join(dir, "app")}); !errors.Is(err, fault.Exists) {
		t.Errorf("into a directory with other files: got %v, want Exists", err)
	}
	if _, err := Find(t.TempDir()); !errors.Is(err, fault.NotFound) {
		t.Errorf("Find in an empty directory: got %v, want NotFound", err)
	}
}
