package webui

import (
	"context"
	"math"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/locale"
)

type fixedAddr struct{ net.Listener }

func (fixedAddr) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

func TestLaunchCodeExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Name: "name", Session: &session.Session{}}, fixedAddr{})
		for wait, admitted := range map[time.Duration]bool{119 * time.Second: true,
			121 * time.Second: false} {
			origin, code, _ := strings.Cut(s.Launch().Private, "#")
			time.Sleep(wait)
			w := httptest.NewRecorder()
			s.handler().ServeHTTP(w, httptest.NewRequest("POST", origin+"key", strings.NewReader(code)))
			if got := w.Body.String() == s.pageKey; got != admitted {
				t.Errorf("after %v: admitted %t, want %t", wait, got, admitted)
			}
		}
	})
}

func read(t *testing.T, pattern string) (all string) {
	t.Helper()
	names, _ := filepath.Glob(pattern)
	for _, name := range names {
		b, _ := os.ReadFile(name)
		all += string(b)
	}
	return all
}

func TestTemplatesNameOnlyWhatExists(t *testing.T) {
	html, scripts := read(t, "*/*.html"), read(t, "static/*.js")
	for _, name := range []string{"boot.js", "push.js", "notify.js", "share-target.js", "unsent.js"} { // only the web app has them
		script, err := os.ReadFile("../web/app/" + name)
		must(t, err)
		scripts += string(script)
	}
	check := func(pattern string, exists func(name string) bool) {
		found := regexp.MustCompile(pattern).FindAllStringSubmatch(html+scripts, -1)
		for _, m := range found {
			if !exists(m[1]) {
				t.Errorf("%s does not exist", m[0])
			}
		}
		if len(found) == 0 {
			t.Errorf("nothing matches %s", pattern)
		}
	}
	check(`(?:data-do="|request\(')([\w.]+)["']`, func(name string) bool {
		return actions[name] != nil || viewActions[name] != nil || profileActions[name] != nil || pushActions[name] != nil ||
			name == "follow"
	})
	check(`data-do="dialog" data-name="([\w-]+)"`,
		func(name string) bool { return templates(locale.Choose()).Lookup("dialog-"+name) != nil })
	check(`icon "([\w-]+)"`, func(name string) bool {
		return strings.Contains(html,
			`<symbol id="i-`+name+`"`)
	})
	check(`data-local="([\w-]+)"`, func(name string) bool {
		return strings.Contains(scripts, "local."+name+" =") ||
			strings.Contains(scripts, "local['"+name+"'] =")
	})
}

// TestContrast checks the style sheet's colours against WCAG 2, level AA.
func TestContrast(t *testing.T) {
	css := read(t, "static/base.css")
	luminance := func(name string, theme int) (sum float64) {
		hex := regexp.MustCompile(`--` + name + `: light-dark\(#(\w+), #(\w+)\)`).FindStringSubmatch(css)[1+theme]
		for i, weight := range []float64{0.2126, 0.7152, 0.0722} {
			n, _ := strconv.ParseUint(hex[2*i:2*i+2], 16, 8)
			if c := float64(n) / 255; c <= 0.04045 {
				sum += weight * c / 12.92
			} else {
				sum += weight * math.Pow((c+0.055)/1.055, 2.4)
			}
		}
		return sum
	}
	for backgrounds, texts := range map[string]string{
		"bg side raised soft": "text dim accent danger t0 t1 t2 t3 t4 t5 t6 t7",
		"own":                 "on-own on-own-dim", "danger-fill": "on-own", "warning alarm": "text",
		"soft raised side bg": "edge",
	} {
		for background := range strings.FieldsSeq(backgrounds) {
			for text := range strings.FieldsSeq(texts) {
				for theme, name := range []string{"light", "dark"} {
					a, b := luminance(text, theme)+0.05, luminance(background, theme)+0.05
					want := 4.5
					if text == "edge" { // of a control, and no text
						want = 3
					}
					if ratio := max(a, b) / min(a, b); ratio < want {
						t.Errorf("%s: %s on %s has %.2f to 1, want %.1f", name, text, background, ratio, want)
					}
				}
			}
		}
	}
}

func TestOnlyWebLinksAreLinks(t *testing.T) {
	for text, want := range map[string]string{
		"see https://example.org/wiki/Red_Dawn_(2012).": "https://example.org/wiki/Red_Dawn_(2012)",
		"(at HTTP://example.org/a)":                     "HTTP://example.org/a",
		"javascript:alert(1) data:text/html,x https://": "",
		`https://good.example\@evil.example`:            "",
		"https://" + strings.Repeat("語.", 200) + "org":  "",
	} {
		got, whole := "", ""
		for _, s := range spans(text, nil, true) {
			whole += s.Text
			if s.Link {
				got += s.Text
			}
		}
		if got != want || whole != text {
			t.Errorf("%q: got link %q in %q, want %q", text, got, whole, want)
		}
	}
	if got := hostOf("https://bank.example@evil.example/"); got != "evil.example" {
		t.Errorf("got host %q, want evil.example", got)
	}
}

func TestLastRequestOfAClosedTabRuns(t *testing.T) {
	ctx, closeTab := context.WithCancel(t.Context())
	closing, ran := &tab{ctx: ctx, ordered: make(chan func(), 1)}, false
	closing.post(func() { closing.ordered <- func() { ran = true } })
	closeTab()
	closing.run()
	closing.running.Wait()
	if !ran {
		t.Error("the request was dropped")
	}
}

func TestPathShowsEachServerOnce(t *testing.T) {
	a, b, c, d := ident.NodeID{1}, ident.NodeID{2}, ident.NodeID{3}, ident.NodeID{4}
	for want, circuit := range map[string]client.Circuit{
		"Entry and storage server,":                {Path: ident.Path{a, a, a}, Storage: a},
		"Entry and storage server,Relay,Relay,":    {Path: ident.Path{a, b, c}, Storage: a},
		"Entry server,Relay,Relay,Storage server,": {Path: ident.Path{a, b, c}, Storage: d},
	} {
		got := ""
		for _, h := range hopsOf(circuit) {
			got += h.Role + ","
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCallRingsWhereItCanBeHeard(t *testing.T) {
	clicked, fresh := &tab{key: "a", presence: presence{canPlay: true}}, &tab{key: "b"}
	s := &Server{tabs: map[string]*tab{"a": clicked, "b": fresh}, lastUsed: fresh}
	if s.ringer() != clicked {
		t.Error("a tab that cannot play has taken the ringing")
	}
	delete(s.tabs, "a")
	if s.ringer() != fresh {
		t.Error("without a desktop, the only tab does not try")
	}
	s.cfg.Desktop = struct{ Desktop }{}
	if s.ringer() != nil {
		t.Error("the ringing is not left to the desktop")
	}
}
