package browser

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/text/locale"
)

// A tour visits every screen in one language, and checks each.
type tour struct {
	t        *testing.T
	language string
	visited  []string // names of templates
}

func (tr *tour) open(u *user) *page {
	p := u.openDesktop(chromedp.Flag("accept-lang", tr.language))
	if tr.language != locale.English {
		p.do(chromedp.EmulateViewport(360, 740))
	}
	if tr.language == locale.Pseudo { // a phone's controls are larger
		call(p, emulation.SetTouchEmulationEnabled, emulation.SetTouchEmulationEnabledParams{Enabled: true})
	}
	return p
}

// check waits for a selector, and checks the screen.
func (tr *tour) check(p *page, name, selector string) {
	tr.t.Helper()
	p.until(`document.querySelector('` + selector + `')?.checkVisibility()`)
	eval[bool](p, `document.getAnimations().forEach((a) => a.effect.target.matches('dialog') && a.finish()), true`)
	tr.visited = append(tr.visited, name)
	p.shot(tr.language + "-" + name)
	p.checkNames(name)
	p.audit(name, "clipped")
	switch tr.language {
	case locale.English:
		p.audit(name, "shapes")
		p.auditKeyboard(name)
	case locale.Pseudo:
		p.audit(name, "untranslated")
	}
}

// banner is check for a button of a banner.
func (tr *tour) banner(p *page, name, selector string) {
	tr.t.Helper()
	p.until(`document.querySelector('` + selector + `')`)
	eval[bool](p, `document.querySelector('.banner button').focus(), true`) // a page without chats loads without a focus
	tr.check(p, name, selector)
}

func (tr *tour) dialog(p *page, name string, pairs ...string) {
	tr.t.Helper()
	p.ask("dialog", append(pairs, "name", name)...)
	tr.closeDialog(p, name)
}

func (tr *tour) closeDialog(p *page, name string) {
	tr.t.Helper()
	tr.check(p, "dialog-"+name, "dialog[open]")
	p.keys(kb.Escape)
	p.until(`!document.querySelector('dialog')`)
}

func (tr *tour) step(p *page, name string) {
	tr.t.Helper()
	if !poll(func() bool {
		return eval[string](p, `import('/static/socket.js').then((socket) => socket.tab.state.step || '')`) == name
	}) {
		p.fail("no step %s", name)
	}
	tr.check(p, "start-"+name, "#start .card")
}

var tourLanguages = []string{locale.English, locale.Pseudo, "de", "ar", "ru"}

// English is checked by keyboard on a wide screen, and the other languages at 360 pixels. With -shots, the
// screenshots are named by the language.
func TestEveryScreenIsAccessibleTranslatedAndFits(t *testing.T) {
	desktopOnly(t, "launcher")
	testenv.Long(t)
	needBrowser(t)
	for _, language := range tourLanguages {
		t.Run(language, func(t *testing.T) {
			tr := &tour{t: t, language: language}
			moved := tr.moveGroup()
			alice := newDevice(t)
			p := tr.open(alice)
			tr.setUp(p, alice)
			tr.chats(p, alice)
			tr.settings(p, alice)
			tr.takeBack()
			tr.claim()
			tr.continueBackup()
			tr.losePhone()
			tr.returnToOwnLaptop()
			tr.offerBackup()
			tr.endLinks()
			tr.newHost()
			tr.runServer()
			moved()
			tr.checkComplete()
		})
	}
}

// takeBack answers the questions that a thief of the phrase leaves behind.
func (tr *tour) takeBack() {
	owner, thief := newUser(tr.t, "Алиса"), newDevice(tr.t)
	words := filepath.Join(tr.t.TempDir(), "words")
	if err := os.WriteFile(words, []byte(owner.phrase), 0o600); err != nil {
		tr.t.Fatal(err)
	}
	thief.run("--cluster", shared.cluster.ClusterFile().Link().String(), "restore", "--no-wait", "--words-file", words)
	thief.run("backup", "on")
	thief.run("settings", "set", "receipts", "off")
	thief.run("account", "rename", "Ева")
	owner.run("device", "revoke", "thief", "--words-file", words)

	p := tr.open(owner)
	tr.banner(p, "backup-paused", `.banner [data-name="backup-off"]`)
	p.ask("backup.switch", "value", "off")
	p.until(`!document.querySelector('.banner [data-name="backup-off"]')`)
	p.ask("page", "name", "devices")
	tr.check(p, "leftovers", ".leftovers")
	p.ask("device.reviewed")
	p.until(`!document.querySelector('.leftovers')`)
}

// claim shows what the thief of a contact's device has written.
func (tr *tour) claim() {
	alice, bob := newUser(tr.t, "Алиса"), newUser(tr.t, "Борис")
	alice.run("contact", "add", bob.id)
	bob.run("contact", "add", alice.id)
	alice.run("send", bob.id, "Привет")
	bob.eventually("Привет", "log", alice.id)
	writeAsThief(tr.t, alice, []*user{bob}, "Новый счёт")
	bob.eventually("(unverified)", "request", "show", alice.id)
	p := tr.open(bob)
	p.press("Алиса")
	p.until(`document.querySelector('.msg')`)
	tr.dialog(p, "claim", "peer", alice.id)
}

// continueBackup continues a backup whose only writer was revoked.
func (tr *tour) continueBackup() {
	phone := newUser(tr.t, "Алиса")
	phone.run("backup", "on")
	laptop := phone.linkNew("Laptop", "--no-history")
	laptop.run("--yes", "device", "revoke", phone.deviceID())

	p := tr.open(laptop)
	tr.banner(p, "backup-abandoned", `.banner [data-name="backup-continue"]`)
	tr.dialog(p, "backup-continue")
	p.ask("backup.continue", "phrase", phone.phrase)
	p.until(`!document.querySelector('.banner [data-name="backup-continue"]') && !document.querySelector('.banner.history')`)
	p.ask("page", "name", "backup")
	tr.check(p, "backup-continued", `[data-do="backup.now"]`)
}

func (tr *tour) setUp(p *page, alice *user) {
	tr.step(p, "cluster")
	p.ask("start.step", "name", "import")
	tr.step(p, "import")
	p.ask("start.step", "name", "cluster")
	p.ask("start.cluster", "link", shared.cluster.ClusterFile().Link().String())
	tr.step(p, "choose")
	p.ask("start.link")
	tr.step(p, "link")
	p.ask("start.step", "name", "restore")
	tr.step(p, "restore")
	p.ask("start.create", "name", "Алиса")
	tr.step(p, "phrase")
	alice.phrase = eval[string](p, `[...document.querySelectorAll('.words li')].map((w) => w.textContent).join(' ')`)
	p.ask("setup", "next", "confirm")
	tr.step(p, "confirm")
	p.ask("setup", "next", "")
	tr.check(p, "welcome", "#list .empty")
	alice.id = alice.json("account", "show")["account_id"].(string)
}

func (tr *tour) chats(p *page, alice *user) {
	bob, stranger := newUser(tr.t, "Борис"), newUser(tr.t, "سارة")
	alice.run("contact", "add", bob.id)
	bob.run("contact", "add", alice.id)
	stranger.run("send", alice.id, "مرحبا!")
	group := alice.json("group", "create", "Поход", bob.id)["group_id"].(string)
	alice.run("send", group, "Hello all")
	alice.run("group", "pin", "last:"+group)
	alice.run("group", "link", group)
	bob.run("send", alice.id, "A view, ||hidden|| and https://example.org", "-f", picture(tr.t, "view.png", 400, 200))
	p.ask("open", "peer", bob.id)
	p.until(`document.querySelector('.picture')`)
	message := eval[string](p, `document.querySelector('.msg').dataset.message`)
	alice.run("send", bob.id, "مرحبا، كيف حالك؟")
	p.ask("react", "message", message, "emoji", "👍")
	p.ask("reply", "message", message)
	tr.check(p, "chat", ".reactions")
	p.ask("reply")
	p.ask("select", "message", message)
	tr.check(p, "selection", ".selection")
	p.ask("select")
	for name, button := range map[string]string{"menu-chat": "#head", "menu-message": ".msg", "menu-insert": "#composer"} {
		eval[bool](p, `document.querySelector('`+button+` [data-local="menu"]').click(), true`)
		tr.closeDialog(p, name)
	}
	for _, name := range []string{"new", "me", "forward", "delete", "export", "info", "later", "timer", "nick",
		"block", "remove", "clear", "keys", "mute", "emoji", "free", "share-to", "group-new", "cards", "card-to"} {
		tr.dialog(p, name, "peer", bob.id, "message", message, "title", "Борис")
	}
	tr.dialog(p, "viewer", "file", message+".0")
	tr.dialog(p, "link", "link", "https://example.org")
	tr.polls(p, alice, bob)
	p.ask("safety", "peer", bob.id)
	tr.closeDialog(p, "safety")
	for _, name := range []string{"details", "media", "files", "links"} {
		p.ask("panel", "name", name)
		tr.check(p, name, "#details .panel")
	}
	p.ask("open", "peer", group)
	p.ask("panel", "name", "details")
	tr.check(p, "group-details", "#details .panel")
	p.ask("panel")
	tr.check(p, "group", ".pinned")
	p.ask("dialog", "name", "mute", "peer", group)
	tr.closeDialog(p, "group-mute")
	p.ask("dialog", "name", "info", "message", eval[string](p, `document.querySelector('.msg').dataset.message`))
	tr.closeDialog(p, "group-readers")
	for _, name := range []string{"group-add", "group-edit", "share", "expel", "leave", "clear-mailbox",
		"take-over", "group-continue", "group-contacts", "disband", "member", "pinned", "admin-choose", "admins-demote"} {
		tr.dialog(p, name, "member", bob.id, "link", "starling:group/x")
	}
	invitation := alice.json("invite", "create", "--group", group, "--no-admission", "--label", "view")
	tr.dialog(p, "invite", "id", invitation["id"].(string))
	tr.dialog(p, "invite-form", "group", group, "members", "1")
	tr.dialog(p, "cluster-link", "link", invitation["link"].(string), "contact", "true")
	p.ask("open", "peer", stranger.id)
	tr.check(p, "request", ".obstacle")
	p.ask("open")
	tr.check(p, "list", "#list .folder")
	p.ask("search", "text", "view")
	tr.check(p, "search", "#list mark")
	p.ask("search")
}

func (tr *tour) settings(p *page, alice *user) {
	for _, name := range []string{"index", "profile", "privacy", "notifications", "calls", "appearance", "storage",
		"devices", "backup", "security", "network"} {
		p.ask("page", "name", name)
		tr.check(p, "page-"+name, ".settings")
	}
	for _, name := range []string{"rename", "proxy", "username", "release", "device-add", "relink", "device-rename",
		"revoke", "phrase-ask", "phrase-check", "password", "keyring", "backup", "backup-ready", "resume", "standing",
		"cluster-paste", "cluster-link", "move", "pair-confirm", "push", "push-test", "backup-on", "backup-off",
		"account-delete", "reinstate", "cluster-lost", "contest"} {
		tr.dialog(p, name, "username", "alice", "label", "Телефон", "check", "1234 5678", "step", "delivery")
	}
	p.ask("dialog", "name", "moved", "was", alice.id, "now", alice.id)
	tr.closeDialog(p, "moved")
	p.ask("phrase.show")
	tr.closeDialog(p, "phrase")

	p.ask("device.pair")
	tr.check(p, "dialog-pair", "dialog .copy")
	second := tr.open(newDevice(tr.t))
	second.until(`document.querySelector('#start .card')`)
	second.ask("start.cluster", "link", eval[string](p, `document.querySelector('dialog code').textContent`))
	tr.step(second, "offer")
	second.ask("start.pair", "link", eval[string](second, `document.querySelector('#start form').dataset.link`))
	tr.step(second, "pair")
	second.ask("start.step", "name", "restore")
	second.ask("start.restore", "phrase", alice.phrase)
	tr.step(second, "approve")
	second.close()

	p.ask("password", "new", "secret", "again", "secret")
	p.until(`document.querySelector('#toast').textContent`)
	p.ask("lock")
	tr.step(p, "locked")
	p.ask("start.step", "name", "forgot")
	tr.step(p, "forgot")
}

// checkComplete fails if a dialog or a step of the setup was not visited.
func (tr *tour) checkComplete() {
	names, err := filepath.Glob("../../cmd/internal/app/webui/templates/*.html")
	must(tr.t, err)
	for _, name := range names {
		source, err := os.ReadFile(name)
		must(tr.t, err)
		for _, m := range regexp.MustCompile(`define "((?:dialog|start)-[\w-]+)"`).FindAllStringSubmatch(string(source), -1) {
			// The first lasts a moment and has no controls. The others need a call.
			if m[1] != "start-busy" && !strings.HasPrefix(m[1], "dialog-call") && !slices.Contains(tr.visited, m[1]) {
				tr.t.Errorf("the tour does not visit %s", m[1])
			}
		}
	}
}
