package browser

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A foxTab is the tab of a Firefox, driven over WebDriver BiDi.
type foxTab struct {
	t       *testing.T
	conn    *websocket.Conn
	context string
	calls   int
}

type object = map[string]any

// foxPreferences keep Firefox on this machine, and give it a microphone.
const foxPreferences = `user_pref("network.dns.forceResolve", "127.0.0.1");
user_pref("network.trr.mode", 5);
user_pref("network.proxy.type", 0);
user_pref("network.connectivity-service.enabled", false);
user_pref("network.captive-portal-service.enabled", false);
user_pref("media.navigator.streams.fake", true);
user_pref("media.navigator.permission.disabled", true);
`

// openInFirefox serves the user's profile to Firefox. The test must be isolated. Without an X display, Firefox is
// headless.
func (u *user) openInFirefox(t *testing.T, display string) *foxTab {
	f := startFirefox(t, needFirefox(t), display, "", nil)
	_, url := u.serve()
	f.navigate(url)
	return f
}

func needFirefox(t *testing.T) string {
	path, err := exec.LookPath("firefox-esr")
	if err != nil {
		t.Skip("firefox-esr is not installed")
	}
	return path
}

// startFirefox opens an empty tab, with further preferences. It reaches the browser with client, which can be nil.
func startFirefox(t *testing.T, path, display, preferences string, client *http.Client) *foxTab {
	profile := t.TempDir()
	must(t, os.WriteFile(filepath.Join(profile, "user.js"), []byte(foxPreferences+preferences), 0o600))
	cmd := exec.Command(path, "--no-remote", "--profile", profile, "--remote-debugging-port", "0")
	if display == "" {
		cmd.Args = append(cmd.Args, "--headless")
	}
	cmd.Env = append(os.Environ(), "HOME="+profile, "DISPLAY="+display)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stderr, err := cmd.StderrPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	})
	address := ""
	for lines := bufio.NewScanner(stderr); address == "" && lines.Scan(); {
		_, address, _ = strings.Cut(lines.Text(), "BiDi listening on ")
	}
	go func() { _, _ = io.Copy(io.Discard, stderr) }()
	f := &foxTab{t: t}
	f.conn, _, err = websocket.Dial(t.Context(), address+"/session", &websocket.DialOptions{HTTPClient: client})
	must(t, err)
	f.conn.SetReadLimit(-1)
	t.Cleanup(func() { _ = f.conn.CloseNow() })
	f.call("session.new", object{"capabilities": object{"alwaysMatch": object{"acceptInsecureCerts": true}}})
	f.context = f.call("browsingContext.create", object{"type": "tab"})["context"].(string)
	return f
}

func (f *foxTab) navigate(url string) {
	f.call("browsingContext.navigate", object{"context": f.context, "url": url, "wait": "complete"})
}

func (f *foxTab) call(method string, params object) object {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 3*patience)
	defer cancel()
	f.calls++
	must(f.t, wsjson.Write(ctx, f.conn, object{"id": f.calls, "method": method, "params": params}))
	var reply struct {
		Result  object
		Message string
	}
	must(f.t, wsjson.Read(ctx, f.conn, &reply))
	if reply.Result == nil || reply.Result["type"] == "exception" {
		f.t.Fatalf("%s %v: %s %v", method, params, reply.Message, reply.Result)
	}
	return reply.Result
}

func (f *foxTab) eval(expression string) object {
	f.t.Helper()
	return f.call("script.evaluate", object{"expression": expression, "awaitPromise": true,
		"target": object{"context": f.context}})["result"].(object)
}

func (f *foxTab) until(condition string) {
	f.t.Helper()
	if !poll(func() bool { return f.eval("(async () => Boolean(" + condition + "))()")["value"] == true }) {
		f.t.Fatalf("never true: %s; the page shows:\n%s", condition, f.eval("document.body.innerText")["value"])
	}
}

func (f *foxTab) sees(text string) {
	f.t.Helper()
	quoted, _ := json.Marshal(text)
	f.until(fmt.Sprintf("document.body.innerText.includes(%s)", quoted))
}

func (f *foxTab) perform(kind string, actions ...object) {
	f.t.Helper()
	f.call("input.performActions", object{"context": f.context,
		"actions": []object{{"type": kind, "id": kind, "actions": actions}}})
}

// click clicks the last visible element that a selector matches.
func (f *foxTab) click(selector string) {
	f.t.Helper()
	find := fmt.Sprintf("[...document.querySelectorAll(%q)].filter((e) => e.checkVisibility()).pop()", selector)
	f.until(find)
	origin := object{"type": "element", "element": object{"sharedId": f.eval(find)["sharedId"]}}
	f.perform("pointer", object{"type": "pointerMove", "x": 0, "y": 0, "origin": origin},
		object{"type": "pointerDown", "button": 0}, object{"type": "pointerUp", "button": 0})
}

// Keys of WebDriver.
const (
	foxEnter = "\ue007"
	foxCtrl  = "\ue009"
)

// keys types text. After foxCtrl, that key stays down to the end.
func (f *foxTab) keys(text string) {
	f.t.Helper()
	var actions []object
	for _, r := range text {
		actions = append(actions, object{"type": "keyDown", "value": string(r)})
		if string(r) != foxCtrl {
			actions = append(actions, object{"type": "keyUp", "value": string(r)})
		}
	}
	f.perform("key", append(actions, object{"type": "keyUp", "value": foxCtrl})...)
}

func TestEverydayUseInFirefox(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	alice, bob := friends(t)
	f := alice.openInFirefox(t, "")
	f.click(`[aria-label="New chat"]`)
	f.until(`document.activeElement.name === 'name'`)
	f.keys("bob" + foxEnter)
	f.until(`document.activeElement.id === 'text'`)
	f.keys("loud" + foxCtrl + "ab")
	f.click(`[aria-label="Italic"]`)
	f.keys(foxEnter)
	bob.eventually("*_loud_*", "log")
	f.keys(":thumbs")
	f.sees("thumbs up")
	f.keys(foxEnter + foxEnter)
	bob.eventually("👍", "log")

	bob.run("send", alice.id, "it was ||the butler||", "-f", picture(t, "p.png", 900, 500))
	f.click(".spoiler")
	f.sees("the butler")
	f.click(".picture")
	f.click("[data-state=shown] img")
	f.until(`document.querySelector('.frame').scrollLeft > 100`)
	f.eval("history.back()")
	f.until(`!document.querySelector('dialog')`)
	f.call("browsingContext.reload", object{"context": f.context, "wait": "complete"})
	f.until(`document.querySelector('.picture')`)

	f.click(`[aria-label="Record a voice message"]`)
	f.until(`/0:0[2-9]/.test(document.getElementById('recorded').textContent)`)
	f.click("#stop-recording")
	f.click("#send-voice")
	bob.eventually(".ogg", "attachment", "list", alice.id)
}
