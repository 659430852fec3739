//go:build unix

package desktop

import (
	"bytes"
	"context"
	"encoding/xml"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/starling-swarm/starling/internal/media/wav"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestExecLineKeepsEveryPath(t *testing.T) {
	got := execLine([]string{"/opt/sessionctl", "--home", `/home/Zoë B/100% "$x"\y`})
	if want := `/opt/sessionctl --home "/home/Zoë B/100%% \\"\\$x\\"\\\\y"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestDefaultBrowserIsRespected(t *testing.T) {
	installed := func(name string) bool { return name != "brave-browser" && name != "chromium_chromium" }
	for entry, want := range map[string]string{"firefox-esr": "xdg-open", "org.mozilla.firefox": "xdg-open",
		"chromium_chromium": "chromium", "com.brave.Browser": "flatpak run com.brave.Browser",
		"com.google.Chrome": "google-chrome", "brave-browser": "xdg-open", "": "chromium"} {
		if got := strings.Join(browserOf(entry, installed), " "); got != want {
			t.Errorf("%q: got %q, want %q", entry, got, want)
		}
	}
}

func TestRingtoneIsASound(t *testing.T) {
	r, err := wav.NewReader(bytes.NewReader(ringtone()))
	var peak float32
	for err == nil {
		var samples []float32
		samples, err = r.Next()
		for _, s := range samples {
			peak = max(peak, s)
		}
	}
	if err != io.EOF || peak < 0.1 {
		t.Errorf("got a peak of %v and %v, want a tone", peak, err)
	}
}

func TestHandoverRedirectsThisUserOnce(t *testing.T) {
	testenv.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("other systems use a file")
	}
	const secret = "http://name.localhost:1/#code"
	address, serve, err := Handover(t.Context(), secret, filepath.Join(t.TempDir(), "page.html"))
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		if !serve() {
			t.Error("the use was not reported")
		}
	})
	location := func(url string) string {
		request, _ := http.NewRequest("GET", url, nil)
		response, err := new(http.Transport).RoundTrip(request)
		if err != nil {
			return ""
		}
		defer response.Body.Close()
		return response.Header.Get("Location")
	}
	if os.Getuid() == 0 {
		other := exec.Command("curl", "--noproxy", "*", "-si", address)
		asNobody(other)
		if out, err := other.Output(); err == nil && !strings.Contains(string(out), " 404 ") {
			t.Errorf("another user got %s", out)
		}
	}
	if got := location(address + "x"); got != "" {
		t.Errorf("a wrong ticket got %s", got)
	}
	if got := location(address); got != secret {
		t.Fatalf("got %q, want %s", got, secret)
	}
	serving.Wait()
	if got := location(address); got != "" {
		t.Errorf("a second request got %s", got)
	}
}

func TestHandoverFileReportsThatItWasRead(t *testing.T) {
	testenv.Long(t)
	for _, read := range []bool{true, false} {
		l, err := net.Listen("tcp4", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		path := filepath.Join(t.TempDir(), "page.html")
		_, serve, err := handOverByFile(ctx, l, "http://name.localhost:1/#code", path)
		if err != nil {
			t.Fatal(err)
		}
		used := make(chan bool)
		go func() { used <- serve() }()
		page, _ := os.ReadFile(path)
		if read {
			request, _ := http.NewRequest("GET", string(regexp.MustCompile(`src="(.*)"`).FindSubmatch(page)[1]), nil)
			if response, err := new(http.Transport).RoundTrip(request); err != nil || response.Body.Close() != nil {
				t.Fatalf("load the picture: %v", err)
			}
		} else {
			cancel()
		}
		if got := <-used; got != read {
			t.Errorf("read %t: got used %t", read, got)
		}
		cancel()
	}
}

// deploy/package.sh copies the same file into the release's bundle.
func TestBundleStartsWithoutRosetta(t *testing.T) {
	var info struct {
		Keys          []string `xml:"dict>key"`
		Architectures []string `xml:"dict>array>string"`
	}
	if err := xml.Unmarshal(bundleInfo, &info); err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(info.Keys, "LSArchitecturePriority") || !slices.Equal(info.Architectures, []string{"arm64", "x86_64"}) {
		t.Errorf("got %v, want LSArchitecturePriority with arm64 before x86_64", info)
	}
}

func asNobody(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
}

// The tools of macOS are replaced by scripts that record their arguments.
func TestAppletPassesALinkToThisProgram(t *testing.T) {
	testenv.Long(t)
	home := t.TempDir()
	program := filepath.Join(home, `it's "my" \ program`)
	tool := "#!/bin/sh\necho ${0##*/} >>$HOME/calls\n"
	for path, script := range map[string]string{program: "#!/bin/sh\nprintf '%s|' \"$@\"", home + "/plutil": tool,
		home + "/codesign": tool, home + "/osacompile": tool + `printf %s "$4" >$HOME/compiled`} {
		if err := os.WriteFile(path, []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("HOME", home)
	t.Setenv("PATH", home+":"+os.Getenv("PATH"))
	app := App{Profile: "default", Command: []string{program}, Getenv: os.Getenv}
	for range 2 {
		if err := app.InstallApplet(); err != nil {
			t.Fatal(err)
		}
	}
	if calls, _ := os.ReadFile(home + "/calls"); string(calls) != "osacompile\nplutil\nplutil\nplutil\ncodesign\n" {
		t.Errorf("got the calls %q, want those of one installation", calls)
	}
	compiled, _ := os.ReadFile(home + "/compiled")
	_, rest, _ := strings.Cut(string(compiled), "do shell script ")
	literal, _, _ := strings.Cut(rest, " & quoted form of link")
	line, err := strconv.Unquote(literal) // AppleScript escapes quotes and backslashes as Go does
	if err != nil {
		t.Fatalf("%s: %v", compiled, err)
	}
	if out, err := exec.Command("sh", "-c", line+"starling:x").Output(); string(out) != "desktop|open|starling:x|" {
		t.Errorf("the applet's command got %q, %v", out, err)
	}
}
