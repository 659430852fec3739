package browser

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/backgroundservice"
	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/cdproto/serviceworker"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webpush/pushtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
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

// deliver passes the next push message to the service worker, and waits until the notifications are as wanted.
func (f *pushPhone) deliver(want ...string) {
	f.t.Helper()
	f.push(string(next(f.outside, "push message", f.messages).Payload), want...)
}

func (f *pushPhone) push(payload string, want ...string) {
	f.t.Helper()
	f.displays(1, func() {
		call(f.outside, serviceworker.DeliverPushMessage, serviceworker.DeliverPushMessageParams{Origin: f.site.web.URL(),
			RegistrationID: f.worker, Data: payload})
	})
	f.shows(want...)
}

// displays runs cause, and waits until the browser has displayed a number of notifications. Chromium may forget one if
// getNotifications runs while showNotification is in progress.
func (f *pushPhone) displays(count int, cause func()) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.outside.ctx, 2*patience)
	defer cancel()
	events := chromedp.Events(ctx, backgroundservice.BackgroundServiceEventReceived)
	cause()
	for e, err := range events {
		if err != nil {
			f.t.Fatalf("wait for %d more notifications: %v", count, err)
		}
		if e.BackgroundServiceEvent.EventName == "Notification displayed" {
			count--
		}
		if count == 0 {
			return
		}
	}
}

// shows waits until exactly these notifications are shown, each as "title: body".
func (f *pushPhone) shows(want ...string) {
	f.t.Helper()
	const all = `navigator.serviceWorker.ready.then((r) => r.getNotifications())
		.then((all) => all.map((n) => n.title + ': ' + n.body.replace(/[\u2068\u2069]/g, '')).sort())`
	var got []string
	if !poll(func() bool {
		now := eval[[]string](f.outside, all)
		if len(now) >= len(got) { // they expire meanwhile
			got = now
		}
		return slices.Equal(now, want)
	}) {
		f.t.Fatalf("got the notifications %q, want %q", got, want)
	}
}

// stored returns the JSON that the service worker keeps under a name.
func (f *pushPhone) stored(name string) string {
	return eval[string](f.outside, fmt.Sprintf(`caches.match('/%s').then((kept) => kept ? kept.text() : '')`, name))
}

// knows waits until the service worker's legend has a text, or lacks it.
func (f *pushPhone) knows(text string, want bool) {
	f.t.Helper()
	if !poll(func() bool { return strings.Contains(f.stored("legend"), text) == want }) {
		f.t.Fatalf("got the legend %s, want %q in it: %t", f.stored("legend"), text, want)
	}
}

// hasCards waits until the service worker has the keys of a number of chats. For none, it must have no card at all.
func (f *pushPhone) hasCards(want int) {
	f.t.Helper()
	const all = `caches.open('notifications').then(async (cache) => Promise.all((await cache.keys())
		.filter((r) => r.url.includes('/card/')).map(async (r) => Object.keys((await (await cache.match(r)).json()).keys).length)))`
	var got []int
	if !poll(func() bool {
		got = eval[[]int](f.outside, all)
		sum := 0
		for _, n := range got {
			sum += n
		}
		return sum == want && (want > 0 || len(got) == 0)
	}) {
		f.t.Fatalf("got cards with the keys of %v chats, want %d in all", got, want)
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

// tapNotification taps the notification with a title while the app is closed or open. The window that it asks for is
// not opened, as on iOS.
func (f *pushPhone) tapNotification(title string) {
	f.t.Helper()
	f.inWorker(fmt.Sprintf(`registration.getNotifications().then(async (all) => {
		clients.openWindow = WindowClient.prototype.focus = () => {};
		const notification = all.find((n) => n.title === %q);
		await new Promise((waitUntil) => onnotificationclick({notification, waitUntil}));
		return '';
	})`, title))
}

// newAlice returns a phone whose user, Alice, looks at her list of chats, and her contact Bob.
func newAlice(t *testing.T) (*pushPhone, *page, *user) {
	f := newPushPhone(t)
	bob := f.site.user("Bob")
	p := f.serve(bob.invites(f.browser, "Alice"))
	f.watch()
	p.back()
	return f, p, bob
}

// acceptOffer turns notifications on in the list of chats.
func (f *pushPhone) acceptOffer(p *page) *pushtest.Browser {
	f.permit("granted")
	p.press("Turn on")
	p.sees("Notifications are on")
	p.seesNo("Get notified")
	return next(p, "subscription", f.browsers)
}

func (f *pushPhone) closeApp(p *page) {
	must(f.t, chromedp.Cancel(p.ctx))
	call(f.outside, serviceworker.StopAllWorkers, cdp.Empty{})
}

func (f *pushPhone) openApp() *page { return f.serve(f.visit(f.site.web.URL() + "/")) }

func TestNotificationsAreOfferedAndTested(t *testing.T) {
	testenv.Long(t)
	f, p, _ := newAlice(t)
	p.sees("Get notified of messages")
	p.phoneScreen("push-offer")
	p.click("link", "Details")
	p.sees("The maker of your browser")
	p.phoneScreen("push-details")
	p.press("Done", "Not now")
	p.seesNo("Get notified")
	p.press("Settings", "Notifications")
	p.sees("Notifications are off")
	p.phoneScreen("push-off")
	f.permit("denied")
	p.press("Turn on")
	p.sees("The browser blocks notifications")
	f.permit("granted")
	p.press("Turn on")
	p.find("button", "Turn off")
	subscription := next(p, "subscription", f.browsers)
	p.phoneScreen("push-on")

	const works = "Starling: Notifications work"
	p.tap("button", "Send a test notification")
	f.deliver(works)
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
	f.deliver(works)
	p.sees("The notification arrived")
	next(p, "new subscription", f.browsers)
	p.press("Done")

	eval[bool](p, `window.noPushService = true`)
	p.press("Send a test notification")
	p.sees("Subscription: failed")
	p.press("Done")
	p.sees("Notifications do not work")
	p.phoneScreen("push-broken")
	p.press("Back to settings", "Privacy")
	p.click("switch", "Extra privacy")
	p.press("Back to settings", "Notifications")
	p.sees("Notifications are paused", "Extra privacy")
	p.press("Turn off")
	p.sees("Notifications are off")
	p.until(`!localStorage.subscription`)
}

func TestClosedAppNamesEachChatAndOpensIt(t *testing.T) {
	testenv.Long(t)
	f, p, bob := newAlice(t)
	carol := f.site.user("Carol")
	eval[bool](p, "location.href = '"+carol.json("account", "show")["web_link"].(string)+"', true")
	p.press("Open chat")
	p.write("Hello Carol")
	carol.eventually("Hello Carol", "request", "list")
	carol.run("request", "accept", "Alice")
	carol.run("send", "Alice", "Hello Alice")
	p.sees("Hello Alice")
	p.back()
	bob.run("group", "create", "Walkers", "Alice")
	p.sees("Walkers")
	f.acceptOffer(p)
	f.knows("Carol", true)
	f.knows("Walkers", true)
	f.knows(`{"unread":0`, true)
	if legend := f.stored("legend"); strings.Contains(legend, bob.id[2:]) {
		t.Errorf("the legend has an account's ID: %s", legend)
	}
	f.hasCards(3)                                                             // the keys of two contacts and of the group
	for name, contact := range map[string]*user{"Bob": bob, "Carol": carol} { // they need the phone's keys, which precede this
		p.press(name)
		p.write("Good night, " + name)
		contact.eventually("Good night", "log", "Alice")
		p.back()
	}
	f.closeApp(p)

	const carols = "Carol: Dinner is ready"
	bob.run("send", "Alice", "Are you asleep?")
	f.deliver("Bob: Are you asleep?")
	f.inWorker(`navigator.setAppBadge = async (count) => self.badge = count, ''`)
	carol.run("send", "Alice", "Dinner is ready")
	f.deliver("Bob: Are you asleep?", carols)
	bob.run("send", "Alice", "Wake up")
	repeated := string(next(f.outside, "push message", f.messages).Payload)
	f.push(repeated, "Bob: Wake up\n2 new messages", carols)
	const bobs = "Bob: 2 new messages"
	f.push(repeated, bobs, carols) // a node cannot show a text again
	bob.run("send", "Walkers", "Who is coming?")
	f.deliver(bobs, carols, "Walkers: Bob: Who is coming?")
	if got := f.inWorker(`String(self.badge)`); got != "4" {
		t.Errorf("got the badge %s, want 4", got)
	}
	scope := eval[string](f.outside, "("+f.stored("legend")+").mailboxes.find((m) => m.chat).scope")
	f.push(fmt.Sprintf(`{"kind":"message","scope":%q,"marks":[[1,""]]}`, scope), bobs, carols, "Walkers: Somebody has asked to join")
	bob.run("send", "Walkers", "--expire", "1h", "Anyone?")
	const walkers = "Walkers: Bob: New message\n2 new messages"
	f.deliver(bobs, carols, walkers)
	for i, payload := range []string{`{"kind":"message"}`, `{"marks":7}`, `<b>`} { // from an older node, and malformed
		body := []string{"New message", "2 new messages", "3 new messages"}[i]
		f.push(payload, bobs, carols, "Starling: "+body, walkers)
	}
	if marks := f.stored("marks"); strings.Contains(marks, "note") {
		t.Errorf("the service worker keeps notes: %s", marks)
	}

	// The app opens as on iOS, at the chat of the tap although another is newer.
	f.tapNotification("Carol")
	f.script += `;Object.defineProperty(Notification, 'permission', {get: () => 'default'})`
	p = f.openApp()
	p.awaits("Dinner is ready")
	p.until(`document.querySelector('#head').innerText.includes('Carol')`)
	p.until(`document.title === 'Starling (4)'`)
	f.shows(bobs, walkers)
	f.tapNotification("Bob")
	p.sees("Are you asleep?", "Wake up")
	p.until(`document.title === 'Starling (2)'`)
	p.press("Back to chats", "Walkers")
	p.until(`document.title === 'Starling'`)
	f.shows()

	// In the background the app notifies by itself, for each chat.
	eval[bool](p, `Object.defineProperty(document, 'hidden', {value: true, configurable: true}),
		document.dispatchEvent(new Event('visibilitychange'))`)
	p.settle()
	f.displays(3, func() {
		bob.run("send", "Alice", "One")
		carol.run("send", "Alice", "Two")
		bob.run("send", "Alice", "Three")
	})
	f.shows("Bob: Three", "Carol: Two")
	f.push(`{"kind":"call"}`, "Bob: Three", "Carol: Two", "Starling: Incoming or missed call")
	eval[bool](p, `delete document.hidden, document.dispatchEvent(new Event('visibilitychange'))`)

	// A password takes the names out of the browser's storage.
	p.press("Back to chats", "Settings", "Notifications")
	p.sees("Notifications are on")
	p.press("Back to settings", "Security", "Set a password")
	p.fill("New password", "correct horse")
	p.fill("Repeat the new password", "correct horse")
	p.press("Save")
	p.sees("Password set")
	f.knows("Bob", false)
	f.hasCards(0)
	if eval[bool](f.outside, `caches.has('last-list')`) {
		t.Error("a profile with a password has a stored list of chats")
	}
	f.shows()
	f.closeApp(p)
	bob.run("send", "Alice", "Secret")
	f.deliver("Starling: New message")
}

func TestEndedSubscriptionIsRenewedWhenTheAppOpens(t *testing.T) {
	testenv.Long(t)
	f, p, bob := newAlice(t)
	subscription := f.acceptOffer(p)
	f.knows("Bob", true)
	f.closeApp(p)
	subscription.Answer(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) })
	bob.run("send", "Alice", "Nobody hears this")
	if !poll(func() bool { return len(subscription.Take()) > 0 }) {
		t.Fatal("the push service got no request")
	}
	p = f.openApp()
	p.awaits("Nobody hears this")
	next(p, "renewed subscription", f.browsers)
	p.press("Settings", "Notifications")
	p.tap("button", "Send a test notification")
	f.deliver("Starling: Notifications work")

	// This time the browser knows.
	must(t, chromedp.Cancel(p.ctx))
	eval[bool](f.outside, `localStorage.removeItem('subscription'), true`)
	f.inWorker(`clients.matchAll = async () => [], ''`) // the page outside the app is not one that a user has
	f.inWorker(`new Promise((waitUntil) => onpushsubscriptionchange({waitUntil})).then(() => '')`)
	f.shows("Starling: Notifications work", "Starling: Open Starling to keep getting notifications")
	f.inWorker(`delete clients.matchAll, ''`)
	p = f.openApp()
	p.awaits("Bob")
	next(p, "renewed subscription", f.browsers)
	f.shows()
}

func TestClosedAppRemindsOfAnUnsentMessage(t *testing.T) {
	testenv.Long(t)
	f, p, bob := newAlice(t)
	f.acceptOffer(p)
	p.press("Bob")
	must(t, f.site.Stop(f.site.serving))
	p.write("Written offline")
	p.sees("when you are online with Starling open")
	f.knows(`"unsent":1`, true)
	f.inWorker(`clients.matchAll = async () => [], ''`) // the page outside the app is not one that a user has
	eval[bool](p, `Object.defineProperty(document, 'hidden', {value: true}),
		document.dispatchEvent(new Event('visibilitychange'))`)
	const registered = `navigator.serviceWorker.ready.then((r) => r.sync.getTags()).then((tags) => tags.length > 0)`
	if !poll(func() bool { return eval[bool](p, registered) }) {
		t.Fatal("the app has not asked to be woken")
	}
	f.displays(1, func() {
		must(t, chromedp.Cancel(p.ctx))
		// The browser sends no such event on a machine that has only loopback.
		f.inWorker(`new Promise((waitUntil) => onsync({waitUntil})).then(() => '')`)
	})
	f.shows("Starling: Open Starling to send your message")
	must(t, f.site.Restart(t.Context(), f.site.serving))
	f.openApp().awaits("Written offline")
	bob.eventually("Written offline", "log", "Alice")
	f.shows()
}
