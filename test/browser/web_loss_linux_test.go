package browser

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/storage"
	"github.com/chromedp/cdproto/systeminfo"
	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// processes returns the IDs of the browser's processes.
func (b *browser) processes() (ids []int) {
	all, err := chromedp.CallBrowser(b.ctx, systeminfo.GetProcessInfo, cdp.Empty{})
	must(b.t, err)
	for _, p := range all.ProcessInfo {
		ids = append(ids, int(p.ID))
	}
	return ids
}

func signal(ids []int, sig syscall.Signal) {
	for _, id := range ids {
		_ = syscall.Kill(id, sig) // it may have ended with its parent
	}
}

// history returns the texts of the open conversation.
func (p *page) history() []string {
	return eval[[]string](p, `[...document.querySelectorAll('.msg .text')].map((e) => e.textContent)`)
}

func TestWebAppSurvivesKills(t *testing.T) {
	testenv.Long(t)
	s, bob, p := phoneAndFriend(t)
	bob.start("daemon", "run", "--json").next(t)
	profile, rng := p.profile, testenv.Rand(t)
	var want []string
	for round := range 3 {
		for i := range 12 {
			want = append(want, fmt.Sprintf("from Bob %d.%d;", round, i))
			bob.run("send", "Alice", want[len(want)-1], "--wait", "queued")
		}
		want = append(want, fmt.Sprintf("from Alice %d;", round))
		ids := p.processes()
		p.write(want[len(want)-1])
		p.sees(want[len(want)-1]) // the message is in the thread, so it is stored
		time.Sleep(time.Duration(rng.IntN(200)) * time.Millisecond)
		signal(ids, syscall.SIGKILL)
		p.close()
		p = newPhoneAt(t, profile).visit(s.web.URL() + "/")
		p.awaits("Bob")
		p.press("Bob")
	}
	for _, text := range want {
		p.sees(text)
		bob.eventually(text, "log", "Alice", "-n", "200")
	}
	onPhone, onComputer := strings.Join(p.history(), "\n"), bob.run("log", "Alice", "-n", "200")
	for _, text := range want {
		if a, b := strings.Count(onPhone, text), strings.Count(onComputer, text); a != 1 || b != 1 {
			t.Errorf("%q is on the phone %d times and on the computer %d times, want once", text, a, b)
		}
	}
}

// newPhoneAt starts a phone's browser again.
func newPhoneAt(t testing.TB, profile string) *browser {
	_ = os.Remove(profile + "/SingletonLock") // left by the killed browser
	return newPhone(t, android, chromedp.UserDataDir(profile))
}

func TestWebAppCatchesUpAfterSuspension(t *testing.T) {
	testenv.Long(t)
	s, bob, p := phoneAndFriend(t)
	ids := p.processes()
	signal(ids, syscall.SIGSTOP)
	defer signal(ids, syscall.SIGCONT)
	must(t, s.Crash(0)) // the phone's connection is dead when it wakes
	must(t, s.Restart(t.Context(), 0))
	bob.run("send", "Alice", "While you slept")
	signal(ids, syscall.SIGCONT)
	woke := time.Now()
	eval[bool](p, `document.dispatchEvent(new Event('visibilitychange'))`)
	p.sees("While you slept")
	t.Logf("caught up after %v", time.Since(woke))
}

func TestWebAppWaitsForSpace(t *testing.T) {
	testenv.Long(t)
	s, bob, p := phoneAndFriend(t)
	bob.start("daemon", "run", "--json").next(t)
	p.back()
	origin := s.web.URL()
	quota := call(p, storage.GetUsageAndQuota, storage.GetUsageAndQuotaParams{Origin: origin}).Usage
	call(p, storage.OverrideQuotaForOrigin, storage.OverrideQuotaForOriginParams{Origin: origin, QuotaSize: &quota})
	const messages = 20
	for i := range messages {
		bob.run("send", "Alice", fmt.Sprintf("filler %d%s", i, strings.Repeat(".", 60_000)), "--wait", "queued")
	}
	p.awaits("storage is full")
	p.phoneScreen("full")
	p.reload("Bob") // it opens without space, too
	call(p, storage.OverrideQuotaForOrigin, storage.OverrideQuotaForOriginParams{Origin: origin})
	bob.run("send", "Alice", "The last one")
	p.awaits("The last one")
	p.seesNo("storage is full")
	p.fill("Search", "filler")
	p.until(fmt.Sprintf(`document.querySelectorAll('#list .row').length === %d`, messages))
}

func TestWebAppStopsDownloadsBeforeItsQuotaIsFull(t *testing.T) {
	testenv.Long(t)
	s, bob, p := phoneAndFriend(t)
	origin := s.web.URL()
	quota := call(p, storage.GetUsageAndQuota, storage.GetUsageAndQuotaParams{Origin: origin}).Usage + 3e6
	call(p, storage.OverrideQuotaForOrigin, storage.OverrideQuotaForOriginParams{Origin: origin, QuotaSize: &quota})
	p.back()
	bob.run("send", "Alice", "-f", randomFile(t, "film.bin", 5e6))
	p.awaits("Files are not downloaded")
	bob.run("send", "Alice", "Texts still fit")
	p.awaits("Texts still fit")
	p.seesNo("storage is full")
	p.press("Free space")
	p.awaits("Waiting for space: 1 file")
	p.until(`/Left in this browser\s+[12]\.\d MB/.test(document.body.innerText)`) // the browser claims 10 GiB
	p.phoneScreen("storage-paused")
	call(p, storage.OverrideQuotaForOrigin, storage.OverrideQuotaForOriginParams{Origin: origin})
	bob.run("send", "Alice", "Try again") // otherwise the queue measures again within a minute
	p.awaits("· 1 file")
	p.seesNo("Files are not downloaded")
}

func TestWebAppRunsInOneTabAtATime(t *testing.T) {
	testenv.Long(t)
	s, bob, first := phoneAndFriend(t)
	first.fill("Message", "half a thought")
	second := first.visit(s.web.URL() + "/")
	second.awaits("Starling is open in another tab")
	second.phoneScreen("elsewhere")
	second.press("Use it here")
	first.awaits("Starling is open in another tab")
	second.awaits("half a thought")
	second.press("Bob")
	second.write("From the second tab")
	bob.eventually("From the second tab", "log", "Alice")
	first.tap("button", "Use it here")
	first.awaits("From the second tab")
	second.awaits("Starling is open in another tab")
}

func TestWebAppUpdatesAtomically(t *testing.T) {
	testenv.Long(t)
	s, bob, p := phoneAndFriend(t)
	old, next := copyApp(t), copyApp(t)
	next.publishNextSchema()
	next.edit("index.html", "<html ", `<html data-next `)
	const update = `navigator.serviceWorker.ready.then(async (r) => {
		await r.update();
		if (r.installing) await new Promise((resolve) => r.installing.onstatechange = resolve);
		return Boolean(r.waiting);
	})`
	const isNext = `'next' in document.documentElement.dataset`

	// A download that mixes two versions is discarded.
	program := next.read("app/starling.wasm")
	next.put("app/starling.wasm", old.read("app/starling.wasm"))
	s.serve(next)
	if eval[bool](p, update) {
		t.Fatal("a version with another's program is offered")
	}
	p.reload("Welcome aboard")
	if eval[bool](p, isNext) {
		t.Fatal("the page is of the incomplete version")
	}

	next.put("app/starling.wasm", program)
	poll(func() bool { return eval[bool](p, update) })
	p.sees("A new version of Starling is ready")
	p.press("Bob")
	p.fill("Message", "a draft")
	p.seesNo("A new version of Starling is ready")
	p.back()
	p.sees("A new version of Starling is ready")
	p.phoneScreen("update")
	p.tap("button", "Restart")
	// The list is on the page before the restart too, and is shown from storage before the new client has migrated the profile.
	p.awaitsTrue(isNext)
	if !poll(func() bool {
		return eval[bool](p, `import('/static/socket.js').then(({tab}) => tab.state.screen === 'main')`)
	}) {
		p.fail("the new version does not open the profile")
	}
	p.sees("Draft")

	// The old version refuses the migrated profile, and leaves it as it is.
	s.serve(old)
	poll(func() bool { return eval[bool](p, update) })
	p.tap("button", "Restart")
	p.awaits("This copy of Starling is too old")
	p.phoneScreen("too-old")
	bob.run("send", "Alice", "During the update")
	s.serve(next)
	p.tap("button", "Update")
	p.awaits("Bob")
	p.press("Bob")
	p.sees("Welcome aboard", "During the update")
}

func TestWebAppExplainsAnEviction(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	p := newPhone(t, android).visit(s.invitation())
	p.awaits("Add Starling to your home screen")
	p.press("Continue in this browser")
	p.fill("Your name", "Alice")
	p.press("Create account")
	p.awaits("Save your recovery phrase")
	words := eval[[]string](p, `[...document.querySelectorAll('.words li')].map((li) => li.textContent)`)

	// The app comes back after the user has left it for another page.
	p.do(chromedp.Navigate("about:blank"), chromedp.Navigate(s.web.URL()))
	p.awaits("Save your recovery phrase")

	// A browser evicts only sites that are not open.
	p.close()
	b := newPhoneAt(t, p.profile)
	call(b.open("about:blank"), storage.ClearDataForOrigin, storage.ClearDataForOriginParams{Origin: s.web.URL(),
		StorageTypes: "file_systems,local_storage,indexeddb,service_workers,cache_storage"})
	p = b.visit(s.web.URL() + "/")
	p.awaits("The browser has erased Starling’s data")
	p.phoneScreen("evicted")
	p.press("Link or restore")
	p.find("button", "Link to my other device")
	p.press("Restore from a recovery phrase")
	p.fill("Recovery phrase", strings.Join(words, " "))
	p.click("checkbox", "I have no other device left")
	p.phoneScreen("restore")
	p.press("Restore", "Settings", "Profile")
	p.sees("Alice")
}

func TestFileSystemSurvivesACrashAtEveryStep(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1})
	s.serve(copyApp(t))
	p := newPhone(t, iPhone).visit(s.web.URL() + "/") // it stays on the first screen
	if tried := eval[int](p, `import('/testdata/crashes.js').then((m) => m.check())`); tried < 500 {
		t.Errorf("tried %d pairs of crashes, want at least 500", tried)
	}
}

func TestKillDuringSignUpKeepsTheInvitation(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	link := s.invitation() // for one account
	p := newPhone(t, android).visit(link)
	p.awaits("Add Starling to your home screen")
	p.press("Continue in this browser")
	p.fill("Your name", "Alice")
	ids := p.processes()
	p.tap("button", "Create account")
	admitted := func() int {
		roster, err := s.Roster(t.Context())
		must(t, err)
		return roster.Admitted()
	}
	if !poll(func() bool { return admitted() == 1 }) {
		p.fail("the invitation was not used")
	}
	signal(ids, syscall.SIGKILL)
	p.close()

	p = newPhoneAt(t, p.profile).visit(link)
	p.until(`document.body.dataset.screen`)
	if eval[bool](p, `!document.querySelector('.words')`) { // otherwise the kill came too late
		p.signUp("Alice")
	}
	if n := admitted(); n != 1 {
		t.Errorf("the cluster has %d users, want 1", n)
	}
}
