package browser

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/chromedp/cdproto/input"
)

//go:embed testdata/audit.js
var auditScript string

// audit calls a function of audit.js, and fails the test for each fault that it returns.
func (p *page) audit(screen, function string) {
	p.t.Helper()
	for _, fault := range eval[[]string](p, auditScript+"\n;audit."+function+"()") {
		p.t.Errorf("screen %s: %s", screen, fault)
	}
}

// ask runs an action of the page with pairs of names and values, in any language. It does not wait for the result.
func (p *page) ask(action string, pairs ...string) {
	p.t.Helper()
	args := map[string][]string{}
	for pair := range slices.Chunk(pairs, 2) {
		args[pair[0]] = append(args[pair[0]], pair[1])
	}
	encoded, err := json.Marshal(args)
	must(p.t, err)
	eval[bool](p, fmt.Sprintf(`import('/static/socket.js').then((s) => Boolean(s.request(%q, %s)))`, action, encoded))
	p.settle()
}

// key presses a key that types nothing, and does not wait for the client.
func (p *page) key(name string, code int64) {
	for _, kind := range []input.DispatchKeyEventType{"rawKeyDown", "keyUp"} {
		call(p, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: kind, Key: name, Code: name,
			WindowsVirtualKeyCode: code})
	}
}

func (p *page) tabKey() { p.key("Tab", 9) }

// auditKeyboard checks that the Tab key reaches every control, and that each shows the focus.
func (p *page) auditKeyboard(screen string) {
	p.t.Helper()
	p.audit(screen, "watchFocus")
	// The browser's own controls take a turn too, and so does each part of a date.
	for range eval[int](p, `audit.stops().length + (document.querySelector('[type="datetime-local"]') ? 10 : 3)`) {
		p.tabKey()
	}
	if eval[bool](p, "document.activeElement === document.body") {
		p.tabKey()
	}
	p.audit(screen, "unreached")
}

// focused returns the role and name of the control that has the focus.
func (p *page) focused() string {
	for _, c := range slices.Backward(p.controls()) {
		if c.focused {
			return c.role + " " + c.name
		}
	}
	return ""
}

func (p *page) hasFocusOn(want string) {
	p.t.Helper()
	if !poll(func() bool { return strings.HasPrefix(p.focused(), want) }) {
		p.fail("the focus is on %q, want %q", p.focused(), want)
	}
}

// tabTo presses Tab until a control has the focus.
func (p *page) tabTo(want string) {
	p.t.Helper()
	for range 60 {
		if strings.HasPrefix(p.focused(), want) {
			return
		}
		p.tabKey()
	}
	p.fail("the Tab key does not reach %q", want)
}
