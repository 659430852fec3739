package browser

import (
	"bytes"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestOnlyTheLaunchedPageIsServed goes through the table in docs/internals/threat-model/apps.md without a browser.
func TestOnlyTheLaunchedPageIsServed(t *testing.T) {
	desktopOnly(t, "local server")
	alice, bob := friends(t)
	bob.run("send", alice.id, "-f", write(t, "page.png", []byte("<svg xmlns='http://www.w3.org/2000/svg'/>")))
	_, url := alice.serve()
	origin, code, _ := strings.Cut(url, "/#")
	if !strings.HasPrefix(origin, "http://127.0.0.1:") {
		t.Fatalf("the page is at %s", origin)
	}
	do := func(method, path, body string, header ...string) (*http.Response, string) {
		t.Helper()
		r, _ := http.NewRequest(method, origin+path, strings.NewReader(body))
		if len(header) > 0 {
			r.Header.Set(header[0], header[1])
			if header[0] == "Host" {
				r.Host = header[1]
			}
		}
		resp, err := http.DefaultClient.Do(r)
		must(t, err)
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		if h := resp.Header; h.Get("Set-Cookie") != "" || h.Get("Cache-Control") != "no-store" ||
			h.Get("X-Content-Type-Options") != "nosniff" ||
			h.Get("Cross-Origin-Resource-Policy") != "same-origin" ||
			!strings.Contains(h.Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s %s: headers %v", method, path, h)
		}
		return resp, string(text)
	}
	for _, header := range [][]string{{"Host", "rebound.example"}, {"Origin", "http://127.0.0.1:1"},
		{"Sec-Fetch-Site", "same-site"}} {
		if resp, _ := do("POST", "/key", code, header...); resp.StatusCode != http.StatusForbidden {
			t.Errorf("with %v: got %s, want 403", header, resp.Status)
		}
	}
	_, wrong := do("POST", "/key", "")
	_, key := do("POST", "/key", code)
	if _, again := do("POST", "/key", code); wrong != "" || key == "" || again != "" {
		t.Fatalf("keys for no code, the code, and the code again: %q, %q, %q", wrong, key, again)
	}
	// A second command gets a new code for the same page.
	_, code, _ = strings.Cut(alice.json("ui", "--no-open")["url"].(string), origin+"/#")
	if _, got := do("POST", "/key", code); got != key {
		t.Errorf("second launch: got key %q, want %q", got, key)
	}

	dial := func(from, key string) (*websocket.Conn, error) {
		conn, _, err := websocket.Dial(t.Context(), origin+"/socket",
			&websocket.DialOptions{HTTPHeader: http.Header{"Origin": {from}}})
		if err == nil {
			t.Cleanup(func() { conn.CloseNow() })
			conn.SetReadLimit(-1)
			err = wsjson.Write(t.Context(), conn, map[string]any{"key": key,
				"args": map[string][]string{"peer": {bob.id}}})
		}
		return conn, err
	}
	for _, from := range []string{"", "null", "http://127.0.0.1:1"} {
		if _, err := dial(from, key); err == nil {
			t.Errorf("a socket from origin %q was accepted", from)
		}
	}
	conn, err := dial(origin, "guessed")
	must(t, err)
	if _, data, err := conn.Read(t.Context()); websocket.CloseStatus(err) != 4001 {
		t.Errorf("wrong key: got %s, %v", data, err)
	}
	conn, err = dial(origin, key)
	must(t, err)
	await := func(pattern string) string {
		for {
			_, data, err := conn.Read(t.Context())
			must(t, err)
			if found := regexp.MustCompile(pattern).Find(data); found != nil {
				return string(found)
			}
		}
	}

	file := strings.Replace(await(`/f/\w+/save/[^\\]+`), "/save/", "/file/", 1)
	resp, body := do("GET", file, "")
	if h := resp.Header; h.Get("Content-Type") != "application/octet-stream" ||
		!strings.Contains(body, "<svg") ||
		!strings.HasPrefix(h.Get("Content-Disposition"), "attachment") ||
		!strings.HasPrefix(h.Get("Content-Security-Policy"), "sandbox") {
		t.Errorf("an SVG file called page.png is served with %v", h)
	}
	secret := picture(t, "secret.png", 8, 8)
	for _, r := range []map[string]any{
		{"do": "hook.add"}, {"do": "conv.export"},
		{"do": "setting", "args": map[string][]string{"name": {"player"}, "value": {"sh"}}},
		{"do": "avatar.remove", "args": map[string][]string{"file": {secret}}},
		{"do": "start.cluster", "args": map[string][]string{"link": {secret}}},
	} {
		r["n"] = 7
		must(t, wsjson.Write(t.Context(), conn, r))
		if done := await(`"error":"(\\.|[^"])*","n":7`); strings.HasPrefix(done, `"error":""`) {
			t.Errorf("%v was accepted", r)
		}
	}
	conn.Close(websocket.StatusNormalClosure, "")
	if !poll(func() bool { resp, _ := do("GET", file, ""); return resp.StatusCode == http.StatusNotFound }) {
		t.Error("a file's address outlives its socket")
	}
}

func TestOthersTextAndFilesNeverRun(t *testing.T) {
	testenv.Long(t)
	const markup = `<img src=x onerror=window.ran=1>"'`
	alice, eve := newUser(t, "Alice"), newUser(t, "E"+markup)
	script := "<script>opener.ran = top.ran = 1</script>"
	eve.run("send", alice.id, markup+" javascript:window.ran=1 https://аpple.example/<b>", "-f",
		picture(t, "p.png", 99, 99))
	p := alice.open()
	p.press("Message requests")
	p.click("StaticText", "E"+markup)
	p.sees("Accept the request to see p.png")
	if n := eval[int](p, `document.querySelectorAll('#rows img, #rows a').length`); n != 0 {
		t.Errorf("a request shows %d pictures or links", n)
	}
	p.press("Accept")
	for name, content := range map[string]string{"a.svg": "<svg xmlns='http://www.w3.org/2000/svg'>" + script + "</svg>",
		"b.html": script, "c" + markup: "x"} {
		eve.run("send", alice.id, "-f", write(t, name, []byte(content)))
	}
	eve.run("contact", "add", alice.id)
	eve.run("group", "create", "G"+markup, alice.id, "--describe", markup)
	p.sees("a.svg", "b.html")
	p.click("link", "https://аpple.example/")
	p.sees("xn--pple-43d.example")
	p.screen("link-warning")
	p.until(`document.querySelector('dialog a').rel === 'noopener noreferrer'`)
	p.press("Cancel", "Back to all chats")
	p.click("StaticText", "G"+markup)
	p.press("Chat menu", "Details")
	p.sees("2 members")
	p.screen("hostile")
	p.until(`!window.ran && !document.querySelector('img[src=x], [onerror], #app script')`)
}

func TestBrowserKeepsNothingPrivate(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	alice, bob := newUser(t, "Alice"), newUser(t, "MARKname")
	alice.run("contact", "add", bob.id)
	photo, err := os.ReadFile(picture(t, "p.png", 200, 200))
	must(t, err)
	bob.run("send", alice.id, "MARKtext", "-f", write(t, "MARKfile.png", append(photo, "MARKbytes"...)),
		"--original")
	p := alice.open()
	b := p.browser
	p.press("MARKname", "Picture MARKfile.png")
	p.until(`document.querySelector('.stage img').naturalWidth`)
	p.press("Close")
	p.say("MARKsent")
	p.fill("Search", "MARKsearch")
	p.fill("Message", "MARKdraft")
	alice.eventually("MARKdraft", "conv", "show", bob.id, "--json")
	key := eval[string](p, `Object.values(localStorage).join() + Object.values(sessionStorage).join() + document.cookie`)
	b.close()

	var wide []byte
	for _, c := range utf16.Encode([]rune("MARK")) {
		wide = append(wide, byte(c), 0)
	}
	marks, sawKey := regexp.MustCompile(`MARK(name|text|file|bytes|sent|search|draft)|`+bob.id), false
	must(t, filepath.WalkDir(b.profile, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			data, _ := os.ReadFile(path)
			sawKey = sawKey || bytes.Contains(data, []byte(key))
			if found := marks.Find(data); found != nil || bytes.Contains(data, wide) {
				t.Errorf("%s holds %q, or a mark in UTF-16", path, found)
			}
		}
		return nil
	}))
	if !*webMode && (!sawKey || len(key) != 26) { // the web app has the encrypted profile instead
		t.Errorf("the page stores %q, found on disk: %t; want the page key alone", key, sawKey)
	}
}
