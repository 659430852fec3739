package browser

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/accessibility"
	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/dom"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/network"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

var shots = flag.String("shots", "", "write screenshots into `DIR`")

func needBrowser(t testing.TB) string {
	t.Helper()
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("browser tests need Chromium, which is not installed")
	return ""
}

// A browser is a Chromium with a profile of its own.
type browser struct {
	t       testing.TB
	ctx     context.Context
	profile string
	server  *process // of its page; nil for the web app
	script  string   // runs in each page before its own
	close   func()
}

func newBrowser(t testing.TB, more ...chromedp.ExecAllocatorOption) *browser {
	t.Helper()
	b := &browser{t: t}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(needBrowser(t)))
	var err error
	b.profile, err = os.MkdirTemp(shared.dir.Path, "b")
	must(t, err)
	options = append(options, chromedp.NoSandbox, chromedp.DisableGPU, chromedp.UserDataDir(b.profile),
		// Nothing that the browser does by itself may leave the machine.
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE *.localhost"),
		chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("blink-settings", "primaryHoverType=2,availableHoverTypes=2"), // a mouse
		chromedp.Flag("use-fake-device-for-media-stream", true),
		chromedp.Flag("use-fake-ui-for-media-stream", true))
	allocator, stopAllocator := chromedp.NewExecAllocator(context.Background(), append(options, more...)...)
	b.ctx, _ = chromedp.NewContext(allocator)
	b.close = sync.OnceFunc(func() {
		_ = chromedp.Cancel(b.ctx)
		stopAllocator()
	})
	t.Cleanup(b.close)
	must(t, chromedp.Do(b.ctx))
	return b
}

// A page is a tab.
type page struct {
	*browser
	ctx context.Context
}

func (b *browser) open(url string) *page {
	b.t.Helper()
	ctx, cancel := chromedp.NewContext(b.ctx)
	p := &page{b, ctx}
	p.do(chromedp.EmulateViewport(1200, 800))
	call(p, emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true})
	console, requests := chromedp.Console(ctx), chromedp.Events(ctx, network.RequestWillBeSent)
	origin, _, _ := strings.Cut(url, "#")
	origin, _, _ = strings.Cut(origin, "?")
	var watchers sync.WaitGroup
	watchers.Go(func() {
		for m, err := range console {
			if err != nil {
				return
			} else if m.IsException() || m.Type == "error" && !expectedError.MatchString(m.Text) {
				b.t.Errorf("console: %s (%s:%d)", m.Text, m.URL, m.Line+1)
			}
		}
	})
	watchers.Go(func() {
		for e, err := range requests {
			if err != nil {
				return
			} else if u := strings.TrimPrefix(e.Request.URL, "blob:"); !strings.HasPrefix(u, origin) &&
				!strings.HasPrefix(u, "data:") {
				b.t.Errorf("request to another origin: %s", u)
			}
		}
	})
	b.t.Cleanup(func() {
		cancel()
		watchers.Wait()
	})
	call(p, cdppage.AddScriptToEvaluateOnNewDocument, cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: b.script})
	p.do(chromedp.Navigate(url))
	return p
}

func (p *page) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	if p.ctx.Value(started{}) == nil { // the first action starts the tab, which must outlive the timeout
		must(p.t, chromedp.Do(p.ctx))
		p.ctx = context.WithValue(p.ctx, started{}, true)
	}
	must(p.t, chromedp.Do(ctx, steps...))
}

type started struct{}

func call[P, R any](p *page, command cdp.Command[P, R], params P) R {
	p.t.Helper()
	result, err := chromedp.Call(p.ctx, command, params)
	must(p.t, err)
	return result
}

// eval returns the value of a JavaScript expression or promise.
func eval[T any](p *page, expression string) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	value, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	must(p.t, err)
	return value
}

// download clicks a link, and returns the file that the browser saves.
func (p *page) download(link string) []byte {
	p.t.Helper()
	return p.saved("link", link)
}

// saved is download for any control.
func (p *page) saved(role, name string) []byte {
	p.t.Helper()
	dir := p.t.TempDir()
	call(p, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: dir})
	p.click(role, name)
	var saved []os.DirEntry
	if !poll(func() bool {
		saved, _ = os.ReadDir(dir)
		return len(saved) == 1 && slices.Contains([]string{".zip", ".age", ".txt", ".json", ".ogg"}, filepath.Ext(saved[0].Name()))
	}) {
		p.fail("nothing was saved")
	}
	body, err := os.ReadFile(filepath.Join(dir, saved[0].Name()))
	must(p.t, err)
	return body
}

func (p *page) fail(format string, args ...any) {
	p.t.Helper()
	p.shot("failure-" + strings.ReplaceAll(p.t.Name(), "/", "-"))
	p.t.Fatalf("%s; the page shows:\n%s", fmt.Sprintf(format, args...), p.text())
}

// until waits for a JavaScript condition.
func (p *page) until(condition string) {
	p.t.Helper()
	if !poll(func() bool { return eval[bool](p, "Boolean("+condition+")") }) {
		p.fail("never true: %s", condition)
	}
}

func (p *page) text() string { return eval[string](p, "document.body.innerText") }

func (p *page) sees(texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		if !poll(func() bool { return strings.Contains(p.text(), text) }) {
			p.fail("no text %q", text)
		}
	}
}

func (p *page) seesNo(text string) {
	p.t.Helper()
	if !poll(func() bool { return !strings.Contains(p.text(), text) }) {
		p.fail("the text %q stays", text)
	}
}

type control struct {
	role, name string
	id         cdp.BackendNodeID
	focused    bool
}

// controls returns what assistive technology finds on the page, in reading order.
func (p *page) controls() (all []control) {
	value := func(v *accessibility.Value) (s string) {
		if v != nil {
			_ = json.Unmarshal(v.Value, &s)
		}
		return strings.Join(strings.Fields(s), " ")
	}
	nodes := call(p, accessibility.GetFullAXTree, accessibility.GetFullAXTreeParams{}).Nodes
	byID := map[accessibility.NodeID]*accessibility.Node{}
	for _, n := range nodes {
		byID[n.NodeID] = n
	}
	var walk func(n *accessibility.Node)
	walk = func(n *accessibility.Node) {
		if n == nil {
			return
		}
		if !n.Ignored {
			focused := slices.ContainsFunc(n.Properties, func(p *accessibility.Property) bool { return p.Name == "focused" })
			all = append(all, control{value(n.Role), value(n.Name), n.BackendDOMNodeID, focused})
		}
		for _, child := range n.ChildIDs {
			walk(byID[child])
		}
	}
	walk(nodes[0])
	return all
}

// find waits for the last control with a role and a name, or else the first whose name begins so.
func (p *page) find(role, name string) (id cdp.BackendNodeID) {
	p.t.Helper()
	if !poll(func() bool {
		for _, c := range p.controls() {
			if c.role == role && (c.name == name || id == 0 && strings.HasPrefix(c.name, name+" ")) {
				id = c.id
			}
		}
		return id != 0
	}) {
		p.fail("no %s %q", role, name)
	}
	return id
}

func (p *page) clickWith(button input.MouseButton, role, name string) {
	p.t.Helper()
	var box dom.GetContentQuadsResult
	poll(func() bool { // the element may be replaced meanwhile
		id := p.find(role, name)
		_, err := chromedp.Call(p.ctx, dom.ScrollIntoViewIfNeeded,
			dom.ScrollIntoViewIfNeededParams{BackendNodeID: id})
		if err == nil {
			box, err = chromedp.Call(p.ctx, dom.GetContentQuads, dom.GetContentQuadsParams{BackendNodeID: id})
		}
		return err == nil && len(box.Quads) > 0
	})
	q := box.Quads[0]
	p.do(chromedp.MouseClickXY((q[0]+q[4])/2, (q[1]+q[5])/2, chromedp.ButtonType(button)))
	p.settle()
}

// settle waits until the server has answered the page's requests for a change of view.
func (p *page) settle() {
	eval[string](p, `import('/static/socket.js').then((socket) => socket.request('used'))`)
}

// press clicks buttons in turn.
func (p *page) press(names ...string) {
	p.t.Helper()
	for _, name := range names {
		p.click("button", name)
	}
}

func (p *page) click(role, name string) {
	p.t.Helper()
	p.clickWith(input.MouseButtonLeft, role, name)
}

// menuOf opens the menu of the newest message with a text.
func (p *page) menuOf(text string) {
	p.t.Helper()
	// The preview in the chat list has the same text and can be rendered before the message.
	p.until(fmt.Sprintf(`document.querySelector('#main').innerText.includes(%q)`, text))
	p.clickWith(input.MouseButtonRight, "StaticText", text)
}

// fill replaces the text of a field.
func (p *page) fill(name, text string) {
	p.t.Helper()
	role := "textbox"
	if strings.HasPrefix(name, "Search") {
		role = "searchbox"
	} else if strings.HasPrefix(name, "Number") {
		role = "spinbutton"
	}
	call(p, dom.Focus, dom.FocusParams{BackendNodeID: p.find(role, name)})
	eval[bool](p, "document.activeElement.select(), true")
	call(p, input.InsertText, input.InsertTextParams{Text: text})
	if role == "searchbox" {
		p.settle() // the results move controls that the next click may already have located
	}
}

func (p *page) keys(keys string, modifiers ...kb.Modifier) {
	p.t.Helper()
	if keys == kb.Enter { // as one event, so that a handler can prevent the new line
		for _, kind := range []input.DispatchKeyEventType{"keyDown", "keyUp"} {
			call(p, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: kind, Key: "Enter",
				Code:                  "Enter",
				WindowsVirtualKeyCode: 13, Text: keys})
		}
	} else {
		p.do(chromedp.KeyEvent(keys, chromedp.KeyModifiers(modifiers...)))
	}
	p.settle()
}

func (p *page) say(text string) {
	p.t.Helper()
	p.fill("Message", text)
	p.keys(kb.Enter)
}

// attach chooses files in the picker that the last click has opened.
func (p *page) attach(paths ...string) { p.do(chromedp.SetUploadFiles("#picker", paths)) }

var needsName = []string{"button", "link", "textbox", "searchbox", "checkbox", "radio", "switch", "combobox",
	"slider",
	"spinbutton", "option", "image", "dialog", "progressbar", "meter"}

// checkNames checks that every control has a name.
func (p *page) checkNames(name string) {
	p.t.Helper()
	for _, c := range p.controls() {
		if c.name == "" && slices.Contains(needsName, c.role) {
			p.t.Errorf("screen %s: a %s has no name: %s", name, c.role,
				call(p, dom.GetOuterHTML, dom.GetOuterHTMLParams{BackendNodeID: c.id}).OuterHTML)
		}
	}
}

// screen is checkNames. With -shots, it also saves the screen in four widths.
func (p *page) screen(name string) {
	p.t.Helper()
	p.checkNames(name)
	if *shots == "" {
		return
	}
	for _, v := range []struct {
		width int64
		theme string
	}{{1400, "dark"}, {800, "light"}, {390, "dark"}, {1200, "light"}} {
		call(p, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: v.theme}}})
		p.do(chromedp.EmulateViewport(v.width, 800), chromedp.Sleep(200*time.Millisecond))
		p.shot(fmt.Sprintf("%s-%d", name, v.width))
	}
}

func (p *page) shot(name string) {
	if *shots != "" {
		png, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
		must(p.t, err)
		must(p.t, os.WriteFile(filepath.Join(*shots, name+".png"), png, 0o644))
	}
}
