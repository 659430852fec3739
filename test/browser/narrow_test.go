package browser

import (
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestGroupFitsANarrowScreen(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	group := alice.json("group", "create", "Familie Weber", bob.id)["group_id"].(string)
	alice.run("send", group, "the holiday", "-f", picture(t, "1.png", 300, 200), "-f", picture(t, "2.png", 301, 200),
		"-f", picture(t, "3.png", 302, 200))
	p := alice.open()
	p.resize(360, 740)
	p.press("Familie Weber")
	p.sees("the holiday")
	p.until(`[...document.querySelectorAll('#head .name')].some((name) => name.scrollWidth <= name.clientWidth)`)
	p.until(`document.querySelectorAll('.picture')[2].offsetWidth > 2 * document.querySelector('.picture').offsetWidth`)

	p.menuOf("the holiday")
	p.press("Select")
	p.sees("1 selected")
	p.until(`new Set([...document.querySelectorAll('.selection button')].map((b) => b.offsetTop)).size === 1`)
	p.shot("narrow-selection")
	p.press("Delete…")
	p.back()
	p.until(`!document.querySelector('dialog[open]') && history.state.dialog`)
	p.back()
	p.find("textbox", "Message")

	p.press("Chat menu", "Search in this chat")
	p.until(`document.activeElement.id === 'find-text' && history.state.dialog`)
	p.back()
	p.press("Chat menu", "Details", "Bob", "Message")
	p.find("textbox", "Message")
	p.seesNo("Safety number")

	p.press("Back to chats")
	p.click("searchbox", "Search")
	p.keys("nothing like it")
	p.seesNo("Familie Weber")
	p.back()
	p.sees("Familie Weber")
	p.until(`document.body.dataset.pane === 'list'`)
}
