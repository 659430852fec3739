package browser

import (
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// holdClient keeps the page from reaching the client until release is called.
const holdClient = `{
	const post = Worker.prototype.postMessage;
	Worker.prototype.postMessage = function(message, ...rest) {
		if (message.connect) window.release = () => (post.call(this, message, ...rest), true);
		else post.call(this, message, ...rest);
	};
}`

func TestLastListAndMenusDoNotWaitForTheClient(t *testing.T) {
	testenv.Long(t)
	s, bob, p := phoneAndFriend(t)
	again := func() {
		t.Helper()
		p.press("Settings", "Close settings") // the list is stored meanwhile
		must(t, chromedp.Cancel(p.ctx))
		p = p.visitWith(s.web.URL()+"/", holdClient)
		p.until(`'updating' in document.body.dataset`)
	}
	p.back()
	again()
	p.sees("Bob", "Welcome aboard")
	p.phoneScreen("last-list")
	finger := p.touch("button", "Bob")
	p.find("dialog", "Chat menu")
	finger()
	p.tap("button", "Pin chat")
	p.until(`!document.querySelector('dialog')`)
	p.tap("button", "Bob")
	eval[bool](p, "release()")
	p.find("textbox", "Message")
	p.until(`!('updating' in document.body.dataset) && document.querySelector('.row [aria-label="Pinned"]')`)

	eval[bool](p, `window.post = MessagePort.prototype.postMessage, MessagePort.prototype.postMessage = () => {}, true`)
	finger = p.touch("StaticText", "Welcome aboard")
	p.find("button", "Reply")
	p.find("dialog", "Message menu")
	finger()
	eval[bool](p, `MessagePort.prototype.postMessage = post, true`)
	p.back()
	p.until(`!document.querySelector('dialog')`)
	p.back()

	bob.run("conv", "expire", "Alice", "1h")
	bob.run("send", "Alice", "Gone soon")
	p.sees("Gone soon")
	again()
	p.sees("Bob")
	p.seesNo("Gone soon")
	eval[bool](p, "release()")
	p.sees("Gone soon")
	p.press("Bob", "Chat menu", "Delete chat…", "Delete chat")
	p.sees("No chats yet")
	again()
	p.sees("No chats yet")
}

func TestProgramIsUsedFromTheHTTPCacheOnlyIfVerified(t *testing.T) {
	testenv.Long(t)
	s, _, p := phoneAndFriend(t)
	const isCached = `fetch('/app/cached-program').then((offer) => offer.text()).then((address) => address !== '' &&
		fetch(address, {cache: 'only-if-cached', mode: 'same-origin', credentials: 'omit'}).then((r) => r.ok, () => false))`
	worker := &pushPhone{browser: p.browser}
	refill := func() {
		worker.inWorker(`recordProgram({verified: true, refillAt: 0}).then(() => downloadProgram(() => {})).then(() => '', String)`)
	}
	if !eval[bool](p, isCached) {
		t.Fatal("the HTTP cache lacks the program after the first start")
	}
	call(p, network.ClearBrowserCache, cdp.Empty{})
	worker.inWorker(`recordProgram({verified: true, refillAt: 0}).then(() => '')`) // a day later
	p.reload("Welcome aboard")
	p.settle()
	worker.inWorker(`refilling.then(() => '')`)
	if !eval[bool](p, isCached) {
		t.Fatal("the program was not downloaded again after the browser had dropped it")
	}

	other := copyApp(t)
	other.put("app/starling.wasm", other.read("app/grinder.wasm"))
	s.serve(other)
	refill()
	if eval[bool](p, isCached) {
		t.Error("another version's program is offered")
	}
	p.reload("Welcome aboard")
	p.press("Bob")
}

func TestInvitationIsTriedAgainAfterAFailedConnection(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	p := newPhone(t, android).visit(s.invitation())
	p.awaits("Add Starling to your home screen")
	must(t, s.Stop(s.serving))
	p.tap("button", "Continue in this browser")
	p.awaits("No connection yet")
	p.phoneScreen("unreachable")
	must(t, s.Restart(t.Context(), s.serving))
	p.awaits("You are joining club")
}

func TestClientUsesTheSocketThatWasOpenedWhileItLoaded(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	app := copyApp(t)
	app.edit("app/sockets.js", "return early;", "return new BroadcastChannel('sockets').postMessage(early.dialMs), early;")
	s.serve(app)
	bob := s.user("Bob")
	p := bob.invites(newPhone(t, android), "Alice")
	must(t, chromedp.Cancel(p.ctx))
	bob.run("send", "Alice", "While it was closed")
	p = p.visitWith(s.web.URL()+"/", `new BroadcastChannel('sockets').onmessage = ({data}) => window.dialMs = data;`)
	p.awaits("While it was closed")
	p.until(`window.dialMs > 0`)
}

// faultyFiles lets a test close the worker's file handles, or fill the disk, in the way of WebKit.
const faultyFiles = `{
	const handles = [];
	const {createSyncAccessHandle} = FileSystemFileHandle.prototype;
	const {write} = FileSystemSyncAccessHandle.prototype;
	FileSystemFileHandle.prototype.createSyncAccessHandle = function() {
		return createSyncAccessHandle.call(this).then((handle) => (handles.push(handle), handle));
	};
	new BroadcastChannel('faults').onmessage = ({data}) => {
		if (data === 'close') handles.forEach((handle) => handle.close());
		FileSystemSyncAccessHandle.prototype.write = data !== 'fill' ? write : () => {
			throw new DOMException('full', 'InvalidStateError');
		};
	};
}
`

func TestWebAppRestartsOnceAfterItsFilesWereClosed(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	app := copyApp(t)
	app.edit("app/worker.js", "const scope =", faultyFiles+"const scope =")
	s.serve(app)
	bob := s.user("Bob")
	p := bob.invites(newPhone(t, android), "Alice")
	fault := func(name string) { eval[bool](p, `new BroadcastChannel('faults').postMessage('`+name+`'), true`) }

	fault("fill")
	bob.run("send", "Alice", "While it is full")
	p.awaits("storage is full")
	fault("free")
	p.awaits("While it is full")

	fault("close")
	bob.run("send", "Alice", "After the handles")
	p.awaits("After the handles")
	p.until(`sessionStorage.getItem('starling-restarted')`)
	eval[bool](p, `sessionStorage.setItem('starling-restarted', Date.now() + 1e6), true`) // however slow the test is
	fault("close")
	bob.run("send", "Alice", "Once more")
	p.awaits("Starling has stopped")
}
