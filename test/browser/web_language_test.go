package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/text/locale"
)

func TestWebAppsOwnScreensAreTranslatedAndAccessible(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	for _, language := range []string{locale.Pseudo, "ar"} {
		p := newPhone(t, android, chromedp.Flag("accept-lang", language)).visit(s.invitation())
		p.resize(360, 740)
		if !poll(func() bool { // the page reloads meanwhile
			shown, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string](`document.querySelector('#gate').dataset.show`))
			return shown == "install"
		}) {
			p.fail("no screen for installing")
		}
		for _, name := range eval[[]string](p, `[...document.querySelectorAll('#gate section')].map((s) => s.dataset.for)`)[1:] {
			eval[bool](p, fmt.Sprintf(`import('/app/gate.js').then((gate) => !gate.show(%q))`, name))
			p.shot(language + "-gate-" + name)
			p.checkNames(name)
			p.audit(name, "clipped")
			if language == locale.Pseudo {
				p.audit(name, "untranslated")
				p.audit(name, "shapes")
				p.auditKeyboard(name)
			}
		}
		p.close()
	}
}

func TestClosedAppNotifiesInTheChosenLanguage(t *testing.T) {
	testenv.Long(t)
	f, p, bob := newAlice(t)
	p.click("radio", "Name only")
	f.acceptOffer(p)
	p.ask("setting", "name", "language", "value", "ru")
	p.sees("Чаты")
	if !poll(func() bool { return strings.Contains(f.stored("language"), "ru") }) {
		p.fail("the service worker does not know the language")
	}
	f.knows("Bob", true)
	f.closeApp(p)
	bob.run("send", "Alice", "Are you asleep?")
	f.deliver("Bob: Новое сообщение")
	bob.run("send", "Alice", "Wake up")
	f.deliver("Bob: 2 новых сообщения")
}
