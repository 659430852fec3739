package browser

import (
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestTypingInOtherScriptsAndWithEmoticons(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	alice.run("group", "create", "Walkers", bob.id)
	bob.eventually("Walkers", "group", "list")
	p := alice.open()
	p.press("Walkers")
	for _, text := range []string{"see you :-P", "haha :DDD", "oh :oo"} {
		p.fill("Message", text)
		p.settle()
		p.keys(kb.Enter)
		bob.eventually(text, "log", "Walkers")
	}

	p.fill("Message", ":tada:")
	p.composes("🎉")
	p.keys("!")
	p.composes("🎉!")

	p.fill("Message", "にほん")
	call(p, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: "rawKeyDown", Key: "Enter", Code: "Enter",
		WindowsVirtualKeyCode: 229}) // as Safari confirms a word
	p.settle()
	p.composes("にほん")

	for typed, want := range map[string]string{"＠b": "@Bob ", "ねえ@b": "ねえ@Bob "} {
		p.fill("Message", typed)
		p.find("option", "Bob")
		p.keys(kb.Enter)
		p.composes(want)
	}
}
