package browser

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/chromedp/cdproto"
	"github.com/chromedp/cdproto/target"
	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/chromedp/chromedp"
	"github.com/godbus/dbus/v5"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A desk is a user's desktop: an X server, a session bus with a notification service, and Chromium.
type desk struct {
	t   *testing.T
	dir string
	env []string
	bus *dbus.Conn

	mu    sync.Mutex
	count uint32
	shown map[uint32]string // title and body of the notifications, by ID
}

// confined runs a browser that cannot read the hidden directories of the home, like one from Snap or Flatpak.
const confined = `exec unshare --mount sh -c 'mount -t tmpfs none ~/.local && exec "$@"' sh `

const notifications = "org.freedesktop.Notifications"

// serveLine starts a server, and returns the first line that it prints.
func serveLine(t *testing.T, name string, args ...string) string {
	if _, err := exec.LookPath(name); err != nil {
		t.Skip(name + " is not installed")
	}
	cmd := exec.Command(name, args...)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	must(t, err)
	return strings.TrimSpace(line)
}

func newDesk(t *testing.T) *desk {
	dir, err := os.MkdirTemp(shared.dir.Path, "d")
	must(t, err)
	d := &desk{t: t, dir: dir, shown: map[uint32]string{}}
	for name, text := range map[string]string{
		"bus.conf": `<busconfig><type>session</type><listen>unix:dir=` + dir + `</listen><policy context="default">
			<allow send_destination="*"/><allow receive_sender="*"/><allow own="*"/></policy></busconfig>`,
		"chromium": "#!/bin/sh\necho \"$@\" >>~/arguments\n" + confined + needBrowser(t) + ` --no-sandbox \
			--disable-gpu --no-first-run \
			--user-data-dir=$HOME/browser --remote-debugging-port=0 --disable-background-networking --no-proxy-server \
			--password-store=basic --host-resolver-rules='MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE *.localhost' "$@"`,
		"pw-play": "#!/bin/sh\ncp \"$1\" ~/played.wav",
	} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	address := serveLine(t, "dbus-daemon", "--config-file", filepath.Join(dir, "bus.conf"), "--print-address")
	display := serveLine(t, "Xvfb", "-displayfd", "1", "-screen", "0", "1280x900x24", "-nolisten", "tcp")
	d.env = []string{"HOME=" + dir, "PATH=" + dir + ":" + os.Getenv("PATH"), "BROWSER=" + dir + "/chromium",
		"DISPLAY=:" + display, "DBUS_SESSION_BUS_ADDRESS=" + address}
	d.bus, err = dbus.Connect(address)
	must(t, err)
	t.Cleanup(func() { _ = d.bus.Close() })
	must(t, d.bus.ExportMethodTable(map[string]any{
		"GetCapabilities": func() ([]string, *dbus.Error) { return []string{"actions", "body", "body-markup"}, nil },
		"Notify": func(_ string, id uint32, _, title, body string, _ []string, _ map[string]dbus.Variant,
			_ int32) (uint32, *dbus.Error) {
			d.mu.Lock()
			defer d.mu.Unlock()
			if id == 0 {
				d.count++
				id = d.count
			}
			d.shown[id] = title + ": " + body
			return id, nil
		},
		"CloseNotification": func(id uint32) *dbus.Error {
			d.mu.Lock()
			defer d.mu.Unlock()
			delete(d.shown, id)
			return nil
		},
	}, "/org/freedesktop/Notifications", notifications))
	_, err = d.bus.RequestName(notifications, 0)
	must(t, err)
	t.Cleanup(func() { d.run(shared.sessionctl, "desktop", "quit") })
	return d
}

func (d *desk) run(command ...string) string {
	d.t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = d.env
	out, err := cmd.CombinedOutput()
	if err != nil {
		d.t.Fatalf("%q: %v\n%s", command, err, out)
	}
	return string(out)
}

func (d *desk) read(name string) string {
	b, _ := os.ReadFile(filepath.Join(d.dir, name))
	return string(b)
}

// launch runs the installed launcher, as the desktop does for its icon or for a link.
func (d *desk) launch(link ...string) {
	d.t.Helper()
	_, line, _ := strings.Cut(d.read(".local/share/applications/starling.desktop"), "\nExec=")
	line, _, _ = strings.Cut(line, " %u\n")
	d.run(append(strings.Fields(line), link...)...)
}

// notification returns the ID of the notification with a text, or 0.
func (d *desk) notification(text string) uint32 {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, shown := range d.shown {
		if shown == text {
			return id
		}
	}
	return 0
}

func (d *desk) notified(text string, want bool) {
	d.t.Helper()
	if !poll(func() bool { return d.notification(text) != 0 == want }) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.t.Fatalf("got the notifications %v, want %q to be there: %t", d.shown, text, want)
	}
}

// running connects chromedp to a browser that it has not started.
type running struct {
	url  string
	conn *websocket.Conn
}

func (r *running) Allocate(ctx context.Context, options ...chromedp.BrowserOption) (b *chromedp.Browser, err error) {
	if r.conn, _, err = websocket.Dial(ctx, r.url, nil); err != nil {
		return nil, err
	}
	r.conn.SetReadLimit(-1)
	return chromedp.NewBrowserTransport(ctx, r, options...)
}

func (r *running) Read(ctx context.Context, m *cdproto.Message) error {
	return wsjson.Read(ctx, r.conn, m)
}
func (r *running) Write(ctx context.Context, m *cdproto.Message) error {
	return wsjson.Write(ctx, r.conn, m)
}
func (r *running) Close() error   { return r.conn.CloseNow() }
func (r *running) Wait()          {}
func (r *running) Attaches() bool { return true }

// window waits for the browser, and returns its window and a function that ends the browser.
func (d *desk) window() (p *page, quit func()) {
	d.t.Helper()
	const portFile = "browser/DevToolsActivePort"
	var port []string
	for range 3 { // a browser with a window starts slowly
		poll(func() bool { port = strings.Fields(d.read(portFile)); return len(port) == 2 })
	}
	if len(port) != 2 {
		d.t.Fatalf("no browser has started; the client says: %s", d.read(".local/share/sessionctl/ui/default.log"))
	}
	remote, release := chromedp.NewAllocatorContext(context.Background(),
		&running{url: "ws://127.0.0.1:" + port[0] + port[1]})
	ctx, _ := chromedp.NewContext(remote)
	poll(func() bool {
		targets, err := chromedp.Targets(ctx)
		must(d.t, err)
		for _, info := range targets {
			if info.Type == "page" && strings.Contains(info.URL, ".localhost:") {
				tab, _ := chromedp.NewContext(ctx, chromedp.WithTargetID(info.TargetID))
				p = &page{&browser{t: d.t, ctx: ctx}, tab}
			}
		}
		return p != nil
	})
	lock, err := os.Readlink(filepath.Join(d.dir, "browser", "SingletonLock")) // HOST-PID
	must(d.t, err)
	process, err := strconv.Atoi(lock[strings.LastIndex(lock, "-")+1:])
	must(d.t, err)
	quit = sync.OnceFunc(func() {
		_ = syscall.Kill(process, syscall.SIGTERM)
		poll(func() bool { _, err := os.Lstat(filepath.Join(d.dir, "browser", "SingletonLock")); return err != nil })
		release()
		_ = os.Remove(filepath.Join(d.dir, portFile))
	})
	d.t.Cleanup(quit)
	if p == nil {
		d.t.Fatal("the browser shows no page")
	}
	p.do()
	return p, quit
}

// newest waits for a window beside old, and returns it.
func (d *desk) newest(old *page) (p *page) {
	d.t.Helper()
	var pages []*target.Info
	if !poll(func() bool {
		all, err := chromedp.Targets(old.browser.ctx)
		must(d.t, err)
		pages = slices.DeleteFunc(all, func(info *target.Info) bool {
			return info.Type != "page" || !strings.Contains(info.URL, ".localhost:") ||
				info.TargetID == chromedp.FromContext(old.ctx).Target.TargetID
		})
		return len(pages) == 1
	}) {
		d.t.Fatalf("got %d new windows, want 1", len(pages))
	}
	tab, _ := chromedp.NewContext(old.browser.ctx, chromedp.WithTargetID(pages[0].TargetID))
	p = &page{old.browser, tab}
	p.do()
	return p
}

func TestDesktopAppFromIconToQuit(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	bob := newUser(t, "Bob")
	d := newDesk(t)
	d.run(shared.sessionctl, "desktop", "install")
	tool(t, "desktop-file-validate", filepath.Join(d.dir, ".local/share/applications/starling.desktop"))
	alice := &user{t: t, home: filepath.Join(d.dir, ".local/share/sessionctl")}

	d.launch(shared.cluster.ClusterFile().Link().String())
	p, closeWindow := d.window()
	p.sees("You are joining club")
	if arguments := d.read("arguments"); !strings.HasPrefix(arguments, "--app=http://127.0.0.1:") ||
		strings.ContainsAny(arguments, "#") {
		t.Errorf("the browser got %q, want an app window without the launch code", arguments)
	}
	if bars := eval[int](p, "outerHeight - innerHeight"); bars > 100 &&
		!eval[bool](p, `matchMedia('(display-mode: standalone)').matches`) {
		t.Errorf("the window has %d px of bars", bars)
	}
	p.fill("Your name", "Alice")
	p.press("Create account", "Remind me later", "Settings")
	p.click("switch", "Start at login")
	if !poll(func() bool { return strings.Contains(d.read(".config/autostart/starling.desktop"), "desktop run") }) {
		t.Error("nothing starts at login")
	}
	if *shots != "" {
		d.run("ffmpeg", "-v", "error", "-y", "-f", "x11grab", "-i", "", "-frames:v", "1",
			filepath.Join(*shots, "screen.png"))
	}
	p.press("Notifications")
	p.click("radio", "With name and message")
	p.settle()
	alice.id = alice.json("account", "show")["account_id"].(string)
	alice.run("contact", "add", bob.id)
	closeWindow()

	bob.run("send", alice.id, "is <b> ||secret|| there?")
	const text = "Bob: is &lt;b&gt; ▒▒▒▒ there?"
	d.notified(text, true)
	_, long := endless(t)
	caller := bob.command("call", "start", alice.id, "--in", long)
	must(t, caller.Start())
	d.notified("Bob: Incoming call", true)
	if !poll(func() bool { return strings.HasPrefix(d.read("played.wav"), "RIFF") }) {
		t.Error("the call did not ring")
	}
	must(t, caller.Process.Signal(os.Interrupt))
	_ = caller.Wait() // it reports that nobody answered
	d.notified("Bob: Incoming call", false)
	d.notified("Bob: Missed call", true)

	bob.run("group", "create", "Band", alice.id)
	alice.eventually(`"status":"joined"`, "group", "list", "--json")
	inGroup := bob.start("call", "start", "Band", "--in", long)
	d.notified("Band: Bob started a call", true)
	inGroup.stop()

	must(t, d.bus.Emit("/org/freedesktop/Notifications", notifications+".ActionInvoked",
		d.notification("Bob: Missed call"), "default"))
	p, _ = d.window()
	p.find("button", "Call back")

	p.press("Settings")
	p.press("Quit Starling")
	if !poll(func() bool {
		return !exists(alice.home, "ui/default.socket")
	}) {
		t.Error("the client still runs")
	}
	d.run(shared.sessionctl, "desktop", "uninstall")
	if exists(d.dir, ".config/autostart/starling.desktop") || exists(d.dir, ".local/share/applications/starling.desktop") {
		t.Error("uninstall has left an entry")
	}
}

func exists(path ...string) bool {
	_, err := os.Lstat(filepath.Join(path...))
	return err == nil
}

// windows returns the number of the browser's windows and tabs.
func (p *page) windows() int {
	all, err := chromedp.Targets(p.browser.ctx)
	must(p.t, err)
	return len(slices.DeleteFunc(all, func(info *target.Info) bool { return info.Type != "page" }))
}

// manageWindows starts a window manager, and returns a function that stops it.
func (d *desk) manageWindows() (stop func()) {
	for _, name := range []string{"openbox", "xdotool"} {
		if _, err := exec.LookPath(name); err != nil {
			d.t.Skip(name + " is not installed")
		}
	}
	manager := exec.Command("openbox", "--sm-disable", "--startup", "touch "+filepath.Join(d.dir, "managed"))
	manager.Env = d.env
	running := testenv.Start(d.t, manager)
	stop = func() { _ = running.Stop(syscall.SIGTERM) }
	d.t.Cleanup(stop)
	poll(func() bool {
		running.MustRun(d.t)
		return exists(d.dir, "managed")
	})
	return stop
}

func TestSecondStartShowsTheClientBesideADaemon(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	bob, d := newUser(t, "Bob"), newDesk(t)
	alice := &user{t: t, home: filepath.Join(d.dir, ".local/share/sessionctl")}
	alice.id = alice.json("--cluster", filepath.Join(shared.cluster.Dir(), "cluster.json"), "init", "--name",
		"Alice")["account_id"].(string)
	alice.run("contact", "add", bob.id)
	alice.env = d.env[:2] // a service has no desktop session
	alice.start("daemon", "run", "--json").next(t)
	stopManager := d.manageWindows()
	d.run(shared.sessionctl, "desktop")
	p, closeWindow := d.window()
	bob.run("send", alice.id, "through the daemon")
	p.click("StaticText", "through the daemon")
	p.say("and back")
	bob.eventually("and back", "log", alice.id)

	// The window manager raises a minimized window.
	for range 2 {
		d.run("xdotool", "getactivewindow", "windowminimize")
		p.until("document.hidden && !document.hasFocus()")
		p.settle()
		d.run(shared.sessionctl, "desktop")
		p.until(`!document.hidden && document.title === 'Starling'`)
	}
	if n := p.windows(); n != 1 {
		t.Errorf("got %d windows, want the first one alone", n)
	}

	// Where none can, as under Wayland, a new window shows the same chat.
	stopManager()
	eval[bool](p, `document.hasFocus = () => false, dispatchEvent(new Event('blur'))`)
	p.fill("Message", "half a thought")
	p.settle()
	d.run(shared.sessionctl, "desktop")
	p = d.newest(p)
	p.composes("half a thought")

	closeWindow()
	bob.run("send", alice.id, "while it is closed")
	if !poll(func() bool { d.mu.Lock(); defer d.mu.Unlock(); return len(d.shown) > 0 }) {
		t.Error("no notification reached the desktop")
	}
	d.run(shared.sessionctl, "desktop", "quit")
	if exists(alice.home, "ui/default.socket") || alice.json("daemon", "status")["pid"] == nil {
		t.Error("quit has not ended the desktop client alone")
	}
}
