package browser

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// recordSpeech records what the page's live regions announce.
func (p *page) recordSpeech() {
	eval[bool](p, `window.spoken = [], new MutationObserver((changes) => changes.forEach(({target, addedNodes}) =>
		target.ariaLive && addedNodes.forEach((line) => spoken.push(line.textContent))))
		.observe(document.body, {childList: true, subtree: true}), true`)
}

func (p *page) isTold(text string) {
	p.t.Helper()
	p.until(fmt.Sprintf(`spoken.some((line) => line.includes(%q))`, text))
}

func TestScreenReaderFollowsTheFocusAndHearsMessages(t *testing.T) {
	desktopOnly(t, "first screen without a link")
	testenv.Long(t)
	alice, bob, carol := newDevice(t), newUser(t, "Bob"), newUser(t, "Carol")
	p := alice.open()
	enter := func(control string) {
		p.tabTo(control)
		p.keys(kb.Enter)
	}
	p.hasFocusOn("textbox Invitation link")
	p.keys(shared.cluster.ClusterFile().Link().String())
	p.keys(kb.Enter)
	p.hasFocusOn("textbox Your name")
	p.keys("Alice")
	p.keys(kb.Enter)
	p.hasFocusOn("heading Save your recovery phrase") // a button below would scroll past the warning
	enter("button Remind me later")
	p.hasFocusOn("button New chat")
	p.recordSpeech()

	alice.id = alice.json("account", "show")["account_id"].(string)
	bob.run("contact", "add", alice.id)
	bob.run("send", alice.id, "The butler ||did it||")
	p.isTold("New message request")
	enter("button Message requests")
	p.hasFocusOn("button Back to all chats")
	p.keys(kb.ArrowDown)
	p.keys(kb.Enter)
	enter("button Accept")
	p.hasFocusOn("textbox Message")
	p.tabTo("article Bob: The butler")
	if got := p.focused(); strings.Contains(got, "did it") || !strings.Contains(got, "Spoiler") {
		t.Errorf("got %q, want the spoiler to stay hidden", got)
	}

	p.tabTo("textbox Message")
	p.keys(":thumbs")
	p.isTold("suggestions. Enter inserts 👍")
	p.keys(kb.ArrowDown)
	p.until(`document.querySelector('#text').ariaActiveDescendantElement === document.querySelectorAll('[role=option]')[1]`)
	p.keys(kb.Enter)
	p.keys(kb.Enter)
	alice.run("contact", "add", carol.id)
	carol.run("send", alice.id, "Lunch?")
	p.isTold("In another chat: Carol: Lunch?")
	bob.run("send", alice.id, strings.Repeat("line\n", 100))
	p.isTold("Bob: line")
	p.until(`document.querySelector('#scroller').scrollTop > 1000`)
	end := eval[float64](p, `document.querySelector('#scroller').scrollTop`)
	p.key("PageUp", 33)
	p.until(fmt.Sprintf(`document.querySelector('#scroller').scrollTop < %f`, end-300))
	p.hasFocusOn("textbox Message")

	enter("button Bob")
	p.ask("panel", "name", "details")
	enter("button Close details")
	p.until(`document.activeElement.matches('#head .title')`)
	p.ask("folder")
	p.keys(kb.Escape)
	p.until(`document.activeElement.matches('.row[data-peer="` + bob.id + `"]')`)

	// A dialog hides the page's live region.
	p.ask("dialog", "name", "me")
	enter("button Copy")
	p.until(`document.querySelector('dialog .live').textContent`)
}

// colorsOf returns the number of colours, and the pixels, of the first element that a selector finds.
func (p *page) colorsOf(selector string) (count int, pixels string) {
	box := eval[[]int](p, `(({left, top, right, bottom}) => [left, top, right, bottom].map(Math.round))(
		document.querySelector('`+selector+`').getBoundingClientRect())`)
	shot, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	must(p.t, err)
	screen, err := png.Decode(bytes.NewReader(shot))
	must(p.t, err)
	colors := map[string]bool{}
	var all strings.Builder
	for area, y := image.Rect(box[0], box[1], box[2], box[3]), box[1]; y < area.Max.Y; y++ {
		for x := area.Min.X; x < area.Max.X; x++ {
			color := fmt.Sprint(screen.At(x, y))
			colors[color] = true
			all.WriteString(color)
		}
	}
	return len(colors), all.String()
}

func TestContrastThemeAndMagnificationHideNothing(t *testing.T) {
	testenv.Long(t)
	alice, _ := friends(t)
	p := alice.open()
	call(p, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
		{Name: "forced-colors", Value: "active"}, {Name: "prefers-color-scheme", Value: "dark"},
		{Name: "prefers-reduced-motion", Value: "reduce"}}})
	p.press("Settings", "Privacy")
	onColors, on := p.colorsOf(`[role="switch"]:checked`)
	offColors, off := p.colorsOf(`[role="switch"]:not(:checked)`)
	if onColors < 2 || offColors < 2 || on == off {
		t.Errorf("got switches of %d and %d colours, want two that are visible and differ", onColors, offColors)
	}
	p.shot("forced-privacy")
	p.press("Bob")
	p.menuOf("hello")
	p.shot("forced-menu")
	p.press("Select")
	p.shot("forced-selection")
	for _, selector := range []string{".bubble", ".mine .bubble", ".row[aria-current]", `.choose[aria-checked="true"]`} {
		p.until(`((s) => parseFloat(s.borderTopWidth) >= 1 && s.borderTopColor !== getComputedStyle(document.body)
			.backgroundColor)(getComputedStyle(document.querySelector('` + selector + `')))`)
	}
	_, chosen := p.colorsOf(`.choose[aria-checked="true"] .i`)
	if _, other := p.colorsOf(`.choose[aria-checked="false"] .i`); chosen == other {
		t.Error("a selected message looks like the others")
	}
	p.keys(kb.Escape)

	// 1280 by 1024 pixels at 400 %, with the longest banner and a phone's controls or not.
	call(p, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{})
	p.do(chromedp.EmulateViewport(320, 256))
	eval[bool](p, `document.querySelector('#banners').append(Object.assign(document.createElement('p'),
		{className: 'banner', textContent: 'You are offline. '.repeat(12)})), true`)
	p.tabTo("button Attach")
	p.shot("magnified")
	p.until(`((box) => Math.min(box.bottom, innerHeight) - Math.max(box.top, 0) > 130)(
		document.querySelector('#scroller').getBoundingClientRect())`)
	p.audit("magnified", "clipped")
}

func TestPageFollowsTheBrowsersLanguageUnlessOneIsSet(t *testing.T) {
	testenv.Long(t)
	desktopOnly(t, "commands for its own profile")
	alice := newUser(t, "Alice")
	p := alice.open(chromedp.Flag("accept-lang", "fi,de-AT,en"))
	p.sees("Willkommen, Alice")
	p.find("searchbox", "Suchen")
	p.until(`document.documentElement.lang === 'de' && document.documentElement.translate`)

	alice.run("settings", "set", "language", "ar")
	p.find("searchbox", "بحث")
	p.until(`document.querySelector('#sidebar').getBoundingClientRect().left > innerWidth / 2`)
	p.press("الإعدادات", "المظهر")
	p.click("radio", "日本語")
	p.sees("ブラウザに合わせる")
	alice.eventually("ja", "settings", "get", "language")

	// The setting is in the profile, and also applies while that is locked.
	p.ask("password", "new", "secret", "again", "secret")
	p.sees("パスワードを設定しました")
	p.ask("lock")
	p.sees("Starling はロックされています")
	p.do(chromedp.Reload())
	p.sees("Starling はロックされています")
	p.ask("unlock", "password", "secret")
	p.until(`document.body.dataset.screen === 'main'`)
	alice.run("settings", "set", "language", "auto")
	p.sees("Willkommen, Alice")
}
