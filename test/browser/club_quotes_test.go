package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestArrowLeadsBackToTheReply(t *testing.T) {
	testenv.Long(t)
	c := newClub(t)
	p := c.open()
	p.press("Riverside Rowing Club")
	p.resize(360, 740)
	eval[bool](p, `window.message = (text) =>
		[...document.querySelectorAll('.msg')].find((m) => m.querySelector('.text').textContent.startsWith(text)); true`)
	shows := func(text string) {
		t.Helper()
		p.until(fmt.Sprintf(`((m, view) => m && m.top < view.bottom && m.bottom > view.top)(
			message(%q)?.getBoundingClientRect(), document.querySelector('#scroller').getBoundingClientRect())`, text))
	}
	jumpFrom := func(reply, quoted string) {
		t.Helper()
		p.until(fmt.Sprintf(`message(%q)`, reply))
		p.click("button", eval[string](p, fmt.Sprintf(
			`[...message(%q).querySelectorAll('.quote bdi')].map((part) => part.textContent).join(' ')`, reply)))
		shows(quoted)
	}
	const reply, answer, question = "Is that still the code?", "The code of the gate is 1847", "What is the code of the gate?"

	jumpFrom(reply, answer)
	jumpFrom(answer, question)
	p.find("button", "Back to the reply")
	p.shot("back-to-the-reply")
	p.press("Back to the reply")
	shows(answer)
	p.press("Back to the reply")
	shows(reply)
	p.until(`document.querySelector('#to-end').hidden`)

	// A reply that is gone is skipped.
	jumpFrom(reply, answer)
	deleted := eval[string](p, fmt.Sprintf(`message(%q).dataset.message`, answer))
	jumpFrom(answer, question)
	c.run("delete", deleted)
	p.press("Back to the reply")
	shows(reply)

	// The user scrolls past a reply.
	quoted := eval[string](p, `message('I am the Maria who coxes').dataset.message`)
	c.run("send", c.Group, "Which Maria?", "--reply", quoted)
	c.run("send", c.Group, "A long one"+strings.Repeat("\nand more", 100))
	jumpFrom("Which Maria?", "I am the Maria who coxes")
	p.find("button", "Back to the reply")
	distance := eval[float64](p, `message('Which Maria?').getBoundingClientRect().bottom`)
	call(p, input.SynthesizeScrollGesture, input.SynthesizeScrollGestureParams{X: 180, Y: 500, YDistance: -distance, Speed: 4000,
		GestureSourceType: "mouse"})
	p.press("Go to the newest message")
	p.until(`document.querySelector('#to-end').hidden`)

	// Another chat has no way back.
	p.resize(1200, 800)
	jumpFrom("Which Maria?", "I am the Maria who coxes")
	p.find("button", "Back to the reply")
	p.click("StaticText", "Message requests")
	p.click("StaticText", "Hello Alice, may I borrow the single on Sunday?")
	p.until(`message('Hello Alice') && document.querySelector('#to-end').hidden`)
}
