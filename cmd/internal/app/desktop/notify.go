package desktop

import (
	"context"
	"html"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
)

// A Notification is shown by the system.
type Notification struct {
	Tag         string // it replaces the one with the same tag
	Title, Body string // without a title, it only removes that one
	Urgent      bool   // it stays until it is replaced
	OnClick     func() // can be nil
}

const (
	service = "org.freedesktop.Notifications"
	object  = "/org/freedesktop/Notifications"
	// notifyTimeout bounds one request to the desktop.
	notifyTimeout = 5 * time.Second
	// burstPause turns a backlog of messages into a few notifications.
	burstPause = 300 * time.Millisecond
)

// A Notifier shows notifications.
type Notifier struct {
	app   App
	woken chan struct{}

	mu    sync.Mutex
	queue []Notification // one for each tag

	// These belong to Run.
	bus     *dbus.Conn // nil until it is needed
	signals chan *dbus.Signal
	shown   map[uint32]Notification // by the desktop's ID
}

// NewNotifier returns a Notifier, which does nothing without Run.
func NewNotifier(app App) *Notifier {
	return &Notifier{app: app, woken: make(chan struct{}, 1), shown: map[uint32]Notification{}}
}

// Notify queues a notification in place of any with the same tag. It is safe for concurrent use.
func (n *Notifier) Notify(note Notification) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.queue = append(slices.DeleteFunc(n.queue, func(other Notification) bool { return other.Tag == note.Tag }), note)
	notify.Wake(n.woken)
}

func (n *Notifier) takeQueue() []Notification {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := n.queue
	n.queue = nil
	return all
}

// Run shows the queued notifications and handles clicks until ctx ends. It then removes those that a click
// should open.
func (n *Notifier) Run(ctx context.Context, warn func(error)) {
	var clicks sync.WaitGroup
	defer clicks.Wait()
	defer n.Close()
	for {
		select {
		case <-n.woken:
			for _, note := range n.takeQueue() {
				if err := n.Show(ctx, note); err != nil && ctx.Err() == nil {
					warn(err)
				}
			}
			_ = retry.Sleep(ctx, burstPause)
		case signal, connected := <-n.signals:
			if !connected {
				n.bus, n.signals = nil, nil
			} else if click := n.clicked(signal); click != nil {
				clicks.Go(click)
			}
		case <-ctx.Done():
			return
		}
	}
}

// clicked applies a signal, and returns what a click asks for, or nil.
func (n *Notifier) clicked(signal *dbus.Signal) func() {
	if len(signal.Body) == 0 {
		return nil
	}
	id, _ := signal.Body[0].(uint32)
	switch signal.Name {
	case service + ".ActionInvoked":
		return n.shown[id].OnClick
	case service + ".NotificationClosed":
		delete(n.shown, id)
	}
	return nil
}

// Show shows a notification at once. It must not be called during Run.
func (n *Notifier) Show(ctx context.Context, note Notification) error {
	ctx, cancel := context.WithTimeout(ctx, notifyTimeout)
	defer cancel()
	switch {
	case runtime.GOOS != "darwin" && runtime.GOOS != "windows":
		return n.showOnBus(ctx, note)
	case note.Title == "":
		return nil
	case runtime.GOOS == "windows":
		return powershell(toast, note.Title, note.Body).Run()
	}
	return exec.CommandContext(ctx, "osascript", "-e", "on run a", "-e",
		"display notification (item 2 of a) with title (item 1 of a)", "-e", "end run", "--", note.Title, note.Body).Run()
}

func (n *Notifier) showOnBus(ctx context.Context, note Notification) error {
	var id uint32 // 0: a new one
	for old, other := range n.shown {
		if other.Tag == note.Tag {
			id = old
		}
	}
	delete(n.shown, id)
	if id == 0 && note.Title == "" {
		return nil
	}
	if err := n.connect(); err != nil {
		return err
	}
	desktop := n.bus.Object(service, object)
	if note.Title == "" {
		return desktop.CallWithContext(ctx, service+".CloseNotification", 0, id).Err
	}
	var abilities []string
	body, actions, timeout := note.Body, []string{}, int32(-1)
	if desktop.CallWithContext(ctx, service+".GetCapabilities", 0).Store(&abilities) != nil ||
		slices.Contains(abilities, "body-markup") {
		body = html.EscapeString(body)
	}
	if note.OnClick != nil {
		actions = []string{"default", "Open"}
	}
	hints := map[string]dbus.Variant{"desktop-entry": dbus.MakeVariant(n.app.id()),
		"category": dbus.MakeVariant("im.received")}
	if note.Urgent {
		hints["urgency"], timeout = dbus.MakeVariant(byte(2)), 0
	}
	err := desktop.CallWithContext(ctx, service+".Notify", 0, n.app.title(), id, n.app.id(), note.Title, body, actions,
		hints, timeout).Store(&id)
	if err == nil {
		n.shown[id] = note
	}
	return err
}

// dialBus connects to the user's session bus, which a daemon's own environment may not name.
func (a App) dialBus() (*dbus.Conn, error) {
	if address := a.Getenv("DBUS_SESSION_BUS_ADDRESS"); address != "" && address != "autolaunch:" {
		return dbus.Dial(address)
	}
	return dbus.SessionBusPrivateNoAutoStartup()
}

func (n *Notifier) connect() error {
	if n.bus != nil {
		return nil
	}
	bus, err := n.app.dialBus()
	if err != nil {
		return err
	}
	for _, step := range []func() error{func() error { return bus.Auth(nil) }, bus.Hello,
		func() error {
			return bus.AddMatchSignal(dbus.WithMatchInterface(service), dbus.WithMatchSender(service))
		}} {
		if err := step(); err != nil {
			_ = bus.Close()
			return err
		}
	}
	n.bus, n.signals = bus, make(chan *dbus.Signal, 64)
	bus.Signal(n.signals)
	return nil
}

// Close removes the notifications that wait for a click, and disconnects from the desktop.
func (n *Notifier) Close() {
	if n.bus == nil {
		return
	}
	for _, note := range n.shown {
		if note.OnClick != nil {
			_ = n.Show(context.Background(), Notification{Tag: note.Tag}) // the desktop may be ending too
		}
	}
	_ = n.bus.Close()
}
