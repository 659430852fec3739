package overlay

import (
	"encoding/json"
	"errors"
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
)

func TestOverlayOfTheKnownReleaseParses(t *testing.T) {
	local := Toolchain{GOROOT: build.Default.GOROOT, GOVERSION: runtime.Version(), GOOS: runtime.GOOS, GOARCH: runtime.GOARCH}
	if local.GOVERSION != knownRelease || local.GOROOT == "" || local.validate() != nil {
		t.Skipf("needs the sources of %s for %s", knownRelease, knownPlatform)
	}
	path, err := Write(t.TempDir(), local)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var index struct{ Replace map[string]string }
	if err := json.Unmarshal(text, &index); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"runtime/proc.go", "runtime/replay_baton.go"} {
		if index.Replace[filepath.Join(local.GOROOT, "src", name)] == "" {
			t.Errorf("got no replacement for %s", name)
		}
	}
	for _, replacement := range index.Replace {
		if _, err := parser.ParseFile(token.NewFileSet(), replacement, nil, parser.SkipObjectResolution); err != nil {
			t.Error(err)
		}
	}
}

func TestUnknownToolchainsAreRefused(t *testing.T) {
	for want, change := range map[string]func(*Toolchain){
		"got go1.28.0":           func(c *Toolchain) { c.GOVERSION = "go1.28.0" },
		"got linux/arm64":        func(c *Toolchain) { c.GOARCH = "arm64" },
		"got GOEXPERIMENT=simd":  func(c *Toolchain) { c.GOEXPERIMENT = "simd" },
		"is in the module cache": func(c *Toolchain) { c.GOMODCACHE = filepath.Dir(c.GOROOT) },
		"runtime/proc.go":        func(*Toolchain) {}, // its GOROOT is empty
	} {
		toolchain := Toolchain{GOROOT: t.TempDir(), GOVERSION: knownRelease, GOOS: "linux", GOARCH: "amd64"}
		change(&toolchain)
		_, err := Write(t.TempDir(), toolchain)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestPatchMustMatchExactlyAsOftenAsExpected(t *testing.T) {
	sources := fstest.MapFS{"file.go": {Data: []byte("once twice twice")}}
	for _, old := range []string{"never", "twice"} {
		_, err := applyPatches(sources, []patch{replace("file.go", old, "")})
		if !errors.Is(err, ErrUnknownGo) {
			t.Errorf("replace %q: got %v, want %v", old, err, ErrUnknownGo)
		}
	}
	files, err := applyPatches(sources, []patch{
		replace("file.go", "once", "1"),
		{file: "file.go", old: "twice", new: "2", count: 2},
	})
	if got, want := files["file.go"], "1 2 2"; err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
