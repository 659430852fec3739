package browser

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"testing"

	"github.com/chromedp/cdproto/backgroundservice"
	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/cdproto/serviceworker"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testenv"
	"github.com/starling-swarm/starling/internal/webpush/pushtest"
)

// fakePushManager stands for the part of a browser that talks to its maker's push service. It asks the test for each
// new subscription, and keeps it in localStorage.
const fakePushManager = `if (location.hostname === '127.0.0.1') {
	const current = () => localStorage.subscription ? {toJSON: () => JSON.parse(localStorage.subscription),
		unsubscribe: async () => localStorage.removeItem('subscription')} : null;
	PushManager.prototype.getSubscription = async () => current();
	PushManager.prototype.subscribe = async ({userVisibleOnly, applicationServerKey}) => {
		if (!userVisibleOnly || window.noPushService) throw new Error('push service error');
		if (!current()) {
			localStorage.subscription = await new Promise((resolve) => {
				window.subscribed = resolve;
				subscribeAtMock(btoa(String.fromCharCode(...applicationServerKey)));
			});
		}
		return current();
	};
}`

// A pushPhone is a browser whose subscriptions are at a mock push service. DevTools delivers what that has decrypted.
type pushPhone struct {
	*browser
	site     *site
	service  *pushtest.Service
	outside  *page // of the app's origin, but not the app: it sees the notifications, and keeps DevTools attached
	worker   serviceworker.RegistrationID
	browsers chan *pushtest.Browser // each new subscription
	messages chan pushtest.Message
}

func newPushPhone(t *testing.T) *pushPhone {
	needBrowser(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	service := pushtest.New()
	service.Start(l, new(net.Dialer).DialContext)
	t.Cleanup(func() { must(t, service.Close()) })
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true, PushNetwork: service.Network()})
	b := newPhone(t, android)
	b.script = fakePushManager
	return &pushPhone{browser: b, site: s, service: service, browsers: make(chan *pushtest.Browser, 8),
		messages: make(chan pushtest.Message, 8)}
}

// serve answers the subscriptions of a page.
func (f *pushPhone) serve(p *page) *page {
	calls := chromedp.Events(p.ctx, runtime.BindingCalled)
	call(p, runtime.AddBinding, runtime.AddBindingParams{Name: "subscribeAtMock"})
	go func() {
		for e, err := range calls {
			if err != nil {
				return
			}
			key, _ := base64.StdEncoding.DecodeString(e.Payload)
			b, encode := f.service.Subscribe(pushtest.Google, key), base64.RawURLEncoding.EncodeToString
			b.Forward(func(m pushtest.Message) { f.messages <- m })
			text, _ := json.Marshal(map[string]any{"endpoint": b.Endpoint,
				"keys": map[string]string{"p256dh": encode(b.Public()), "auth": encode(b.Auth[:])}})
			_, _ = chromedp.Run(p.ctx, chromedp.Evaluate[bool](fmt.Sprintf("subscribed(%q), true", text)))
			f.browsers <- b
		}
	}()
	return p
}

// watch opens the page outside the app, and finds the service worker.
func (f *pushPhone) watch() {
	ctx, cancel := chromedp.NewContext(f.ctx)
	f.t.Cleanup(cancel)
	f.outside = &page{f.browser, ctx}
	f.outside.do(chromedp.Navigate(f.site.web.URL() + "/licenses.txt"))
	call(f.outside, backgroundservice.SetRecording, backgroundservice.SetRecordingParams{Service: "notifications",
		ShouldRecord: true})
	call(f.outside, backgroundservice.StartObserving, backgroundservice.StartObservingParams{Service: "notifications"})
	updates := chromedp.Events(f.outside.ctx, serviceworker.WorkerRegistrationUpdated)
	call(f.outside, serviceworker.Enable, cdp.Empty{})
	for e, err := range updates {
		must(f.t, err)
		if len(e.Registrations) > 0 {
			f.worker = e.Registrations[0].RegistrationID
			return
		}
	}
}

func (f *pushPhone) permit(setting cdpbrowser.PermissionSetting) {
	call(f.outside, cdpbrowser.SetPermission, cdpbrowser.SetPermissionParams{Setting: setting,
		Permission: &cdpbrowser.PermissionDescriptor{Name: "notifications"}})
}

// next waits for a value from the mock.
func next[T any](p *page, what string, from <-chan T) (v T) {
	p.t.Helper()
	if !poll(func() bool { return len(from) > 0 }) {
		p.fail("no %s", what)
	}
	return <-from
}

// deliver passes the next push message to the service worker, and waits until that shows a text.
func (f *pushPhone) deliver(text string) {
	f.t.Helper()
	message := next(f.outside, "push message", f.messages)
	ctx, cancel := context.WithTimeout(f.outside.ctx, patience)
	defer cancel()
	events := chromedp.Events(ctx, backgroundservice.BackgroundServiceEventReceived)
	call(f.outside, serviceworker.DeliverPushMessage, serviceworker.DeliverPushMessageParams{Origin: f.site.web.URL(),
		RegistrationID: f.worker, Data: string(message.Payload)})
	// Chromium may forget a notification if getNotifications runs while showNotification is in progress.
	for e, err := range events {
		if err != nil {
			f.t.Fatalf("wait for the notification %q: %v", text, err)
		}
		if e.BackgroundServiceEvent.EventName == "Notification displayed" {
			break
		}
	}
	f.shows(text)
}

// shows waits until the notification of a text is shown or, for "", none is.
func (f *pushPhone) shows(text string) {
	f.t.Helper()
	const bodies = `navigator.serviceWorker.ready.then((r) => r.getNotifications()).then((all) => all.map((n) => n.body))`
	var got []string
	if !poll(func() bool {
		got = eval[[]string](f.outside, bodies)
		return slices.Contains(got, text) || text == "" && len(got) == 0
	}) {
		f.t.Fatalf("got the notifications %q, want %q", got, text)
	}
}

// inWorker evaluates an expression in the service worker, which must be running. DevTools can neither tap a
// notification nor change a subscription, so the test calls the handlers.
func (f *pushPhone) inWorker(expression string) string {
	f.t.Helper()
	targets, err := chromedp.Targets(f.ctx)
	must(f.t, err)
	i := slices.IndexFunc(targets, func(t *target.Info) bool { return t.Type == "service_worker" })
	if i < 0 {
		f.t.Fatal("the service worker does not run")
	}
	ctx, _ := chromedp.NewContext(f.ctx, chromedp.WithTargetID(targets[i].TargetID)) // it ends with the browser
	return eval[string](&page{f.browser, ctx}, expression)
}

// tapNotification returns the address that the tap opens, or "" if it goes to a page.
func (f *pushPhone) tapNotification() string {
	f.t.Helper()
	return f.inWorker(`registration.getNotifications().then(async ([notification]) => {
		let opened = '';
		clients.openWindow = (url) => opened = url;
		WindowClient.prototype.focus = () => {};
		await new Promise((waitUntil) => onnotificationclick({notification, waitUntil}));
		return opened;
	})`)
}

func TestClosedAppIsNotified(t *testing.T) {
	testenv.Long(t)
	f := newPushPhone(t)
	bob := f.site.user("Bob")
	p := f.serve(bob.invites(f.browser, "Alice"))
	f.watch()
	p.back()
	p.press("Settings", "Notifications")
	p.sees("Notifications are off")
	p.phoneScreen("push-off")
	p.press("Turn on")
	p.sees("The maker of your browser")
	p.phoneScreen("push-ask")
	f.permit("denied")
	p.press("Allow notifications")
	p.sees("The browser blocks notifications")
	f.permit("granted")
	p.press("Allow notifications")
	p.sees("Notifications are on")
	subscription := next(p, "subscription", f.browsers)
	p.phoneScreen("push-on")

	p.tap("button", "Send a test notification")
	f.deliver("Notifications work")
	p.sees("The notification arrived")
	p.phoneScreen("push-test")
	p.press("Done")
	subscription.Answer(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	p.press("Send a test notification")
	p.sees("Push service: failed", "status 403")
	p.phoneScreen("push-test-failed")
	p.press("Done")

	// A test replaces a subscription that has expired.
	subscription.Answer(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) })
	p.tap("button", "Send a test notification")
	f.deliver("Notifications work")
	p.sees("The notification arrived")
	next(p, "new subscription", f.browsers)

	must(t, chromedp.Cancel(p.ctx))
	call(f.outside, serviceworker.StopAllWorkers, cdp.Empty{})
	bob.run("send", "Alice", "Are you asleep?")
	f.deliver("New message")

	f.inWorker(`clients.matchAll = async () => [], ''`) // the page outside the app is not one that a user has
	address := f.tapNotification()
	eval[bool](f.outside, `localStorage.removeItem('subscription'), true`)
	f.inWorker(`new Promise((waitUntil) => onpushsubscriptionchange({waitUntil})).then(() => '')`)
	f.shows("Open Starling to keep getting notifications")
	f.inWorker(`delete clients.matchAll, ''`)
	p = f.serve(f.visit(f.site.web.URL() + address))
	p.awaits("Are you asleep?")
	p.find("textbox", "Message")
	f.shows("")
	subscription = next(p, "renewed subscription", f.browsers)
	p.back()
	p.press("Settings", "Notifications")
	p.tap("button", "Send a test notification")
	f.deliver("Notifications work")
	if got := len(subscription.Take()); got != 1 {
		t.Errorf("the renewed subscription got %d messages, want 1", got)
	}
	p.press("Done")

	// A tap while the app is open.
	bob.run("send", "Alice", "Wake up")
	if address := f.tapNotification(); address != "" {
		t.Errorf("the tap opens %q beside the app", address)
	}
	p.sees("Are you asleep?", "Wake up")
	p.back()
	p.sees("Notifications are on")
	eval[bool](p, `window.noPushService = true`)
	p.press("Send a test notification")
	p.sees("Subscription: failed")
	p.press("Done", "Back to settings", "Privacy")
	p.click("switch", "Quiet mode")
	p.press("Back to settings", "Notifications")
	p.sees("Notifications are paused", "uiet mode")
	p.press("Turn off")
	p.sees("Notifications are off")
	p.until(`!localStorage.subscription`)
}
