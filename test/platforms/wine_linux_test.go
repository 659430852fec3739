package platforms

import (
	"bytes"
	"debug/pe"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A windows is a Wine prefix of its own.
type windows struct {
	wine  program
	drive string // C:
}

// startWindows creates a prefix, and ends all its processes with the test.
func startWindows(t *testing.T) *windows {
	t.Helper()
	// On TCP alone, the display belongs to this network namespace.
	display := program{words: []string{"Xvfb"}}.start(t, ":1", "-nolock", "-nolisten", "unix", "-listen", "tcp", "-ac", "-noreset")
	await(t, "the display", func() bool {
		display.MustRun(t)
		conn, err := net.Dial("tcp", "127.0.0.1:6001")
		return err == nil && conn.Close() == nil
	})
	prefix := t.TempDir()
	env := []string{"HOME=" + t.TempDir(), "WINEPREFIX=" + prefix, "WINEDEBUG=-all", "STARLING_LONG=1",
		"DISPLAY=127.0.0.1:1", "WINEDLLOVERRIDES=mscoree=;mshtml=;winemenubuilder.exe="}
	w := &windows{wine: program{words: []string{"wine"}, env: env}, drive: filepath.Join(prefix, "drive_c")}
	server := program{words: []string{"wineserver"}, env: env}
	t.Cleanup(func() {
		_, _ = server.try(t, "--kill") // it fails if nothing runs
		_, _ = server.try(t, "--wait")
	})
	w.wine.run(t, "winecfg", "-v", "win10")
	server.run(t, "--wait")
	server.run(t, "--persistent=60")

	// Go's runtime needs ProcessPrng, which Wine has under an older name.
	exports := filepath.Join(t.TempDir(), "exports.def")
	must(t, os.WriteFile(exports, []byte("EXPORTS\nProcessPrng = advapi32.SystemFunction036\n"), 0o600))
	program{words: []string{"x86_64-w64-mingw32-ld"}}.run(t, "--shared", "-e", "0", "-o",
		w.path(`C:\windows\system32\bcryptprimitives.dll`), exports)
	return w
}

// path returns the path on Linux of a file on drive C.
func (w *windows) path(name string) string {
	return filepath.Join(w.drive, strings.ReplaceAll(strings.TrimPrefix(name, `C:\`), `\`, "/"))
}

// install builds the command in a directory of the module as the file name.
func (w *windows) install(t *testing.T, name, dir string, linkerFlags ...string) program {
	t.Helper()
	w.build(t, []string{"build"}, name, dir, "main", linkerFlags)
	return w.wine.with(name)
}

// passes runs those tests of the package in a directory of the module that match a pattern.
func (w *windows) passes(t *testing.T, dir, pattern string) {
	t.Helper()
	const name = `C:\package.test.exe`
	w.build(t, []string{"test", "-c", "-vet=off"}, name, dir, filepath.Base(dir), nil)
	if out := w.wine.run(t, name, "-test.v", "-test.run", pattern); !strings.Contains(out, "--- PASS") {
		t.Errorf("no test of %s has run:\n%s", dir, out)
	}
}

func (w *windows) build(t *testing.T, verb []string, name, dir, pkg string, linkerFlags []string) {
	t.Helper()
	flags := []string{"-trimpath", "-overlay", overlay(t, dir, pkg), "-o", w.path(name),
		"-ldflags", strings.Join(append(linkerFlags, "-w", "-checklinkname=0"), " ")}
	goTool(t, "windows/amd64", slices.Concat(verb, flags, []string{module + dir})...)
	adaptToWine(t, w.path(name))
}

// adaptToWine removes two calls that Wine does not implement from a program. An overlay of their packages would
// recompile almost everything.
func adaptToWine(t *testing.T, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	must(t, err)
	// Wine has this function, but not the placeholders for which SQLite looks it up.
	b = bytes.ReplaceAll(b, []byte("UnmapViewOfFile2"), []byte("UnmapViewOfFile_"))

	// Package net sets SIO_UDP_CONNRESET and SIO_UDP_NETRESET on each UDP socket. It now sets the first twice.
	const connReset, netReset = "\x0c\x00\x00\x98", "\x0f\x00\x00\x98"
	exe, err := pe.NewFile(bytes.NewReader(b))
	must(t, err)
	for _, s := range exe.Symbols {
		if s.Name == "net.(*netFD).init" {
			code := b[exe.Sections[s.SectionNumber-1].Offset+s.Value:][:2048]
			copy(code, bytes.Replace(code, []byte(netReset), []byte(connReset), 1))
		}
	}
	must(t, os.WriteFile(path, b, 0o700))
}

// overlay returns a build overlay that adds testdata/remove.go.txt to the package pkg in dir, and in which sessionctl
// uses testdata/sockets.go.txt instead of Unix sockets.
func overlay(t *testing.T, dir, pkg string) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	must(t, err)
	temp, files := t.TempDir(), make(map[string]string)
	put := func(to, from string, edit *strings.Replacer) {
		text, err := os.ReadFile(from)
		must(t, err)
		edited := filepath.Join(temp, strconv.Itoa(len(files)))
		must(t, os.WriteFile(edited, []byte(edit.Replace(string(text))), 0o600))
		files[to] = edited
	}
	put(filepath.Join(root, dir, "wine.go"), "testdata/remove.go.txt", strings.NewReplacer("PACKAGE", pkg))
	calls := strings.NewReplacer(`net.Listen("unix", `, "listenThroughFile(", `net.Dial("unix", `, "dialThroughFile(")
	for user, name := range map[string]string{"desktop": "instance.go", "session": "host.go"} {
		source := filepath.Join(root, "cmd/internal/app", user)
		put(filepath.Join(source, name), filepath.Join(source, name), calls)
		put(filepath.Join(source, "sockets.go"), "testdata/sockets.go.txt", strings.NewReplacer("PACKAGE", user))
	}
	b, err := json.Marshal(map[string]any{"Replace": files})
	must(t, err)
	path := filepath.Join(temp, "overlay.json")
	must(t, os.WriteFile(path, b, 0o600))
	return path
}
