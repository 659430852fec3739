package browser

import (
	"archive/zip"
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// openSmall opens the app on a touch screen of 360 by 740 pixels.
func (u *user) openSmall() *page {
	p := u.open(chromedp.Flag("force-prefers-reduced-motion", true), chromedp.Flag("blink-settings",
		"primaryHoverType=1,availableHoverTypes=1,primaryPointerType=2,availablePointerTypes=2"))
	p.resize(360, 740)
	return p
}

// inView waits until the last element with a selector is wholly on the screen, and nothing covers its corners.
func (p *page) inView(selector string) {
	p.t.Helper()
	p.until(fmt.Sprintf(`((e) => {
		const box = e?.getBoundingClientRect(), menu = document.querySelector('dialog');
		const cover = menu && !menu.contains(e) && menu.getBoundingClientRect();
		return box && box.top >= 0 && box.bottom <= innerHeight && (!cover || box.bottom <= cover.top);
	})([...document.querySelectorAll(%q)].pop())`, selector))
}

func TestFirstMinuteFitsAPhone(t *testing.T) {
	desktopOnly(t, "launcher")
	testenv.Long(t)
	needBrowser(t)
	host := newUser(t, "Annemarie Oberhausen-Lindqvist")
	host.run("group", "create", "Riverside Rowing Club")
	link := host.json("invite", "create", "--group", "Riverside Rowing Club", "--no-admission")["link"].(string)
	p := newDevice(t).openSmall()
	p.fill("Invitation link", link)
	p.press("Continue")
	p.sees("invites you to", "Riverside Rowing Club")
	p.inView("#start .primary")
	p.shot("first-welcome")
	p.fill("Your name", "Maria")
	p.press("Create account")
	p.sees("Save your recovery phrase")
	for _, selector := range []string{"#start h1", "#start .words", "#start .primary", "#start .plain"} {
		p.inView(selector)
	}
	p.shot("first-phrase")
	p.press("Remind me later")
	p.sees("Chats")
}

func TestMenusLeaveTheirSubjectInView(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	bob.run("send", alice.id, strings.Repeat("A long story. ", 60))
	bob.run("send", alice.id, "Hold this one")
	p := alice.openSmall()
	p.press("Bob")
	p.until(`document.querySelector('#rows').innerText.includes('Hold this one')`)
	if n := eval[int](p, `[...document.querySelectorAll('#composer .icon')].filter((e) => e.checkVisibility()).length`); n != 3 {
		t.Errorf("the composer has %d icons, want 3", n)
	}
	p.shot("composer")

	finger := p.touch("StaticText", "Hold this one")
	p.find("dialog", "Message menu")
	finger()
	p.inView(".msg .bubble")
	p.shot("long-press")
	p.back()
	p.until(`document.querySelector('#scroller').getBoundingClientRect().top ===
		document.querySelector('#thread').getBoundingClientRect().top`)

	p.press("Attach")
	p.sees("Attach files", "Take a picture", "Poll", "Location", "Contact")
	p.shot("attach")
	p.back()

	p.press("Emoji", "thumbs up", "red heart", "thumbs up")
	p.until(`document.querySelector('#text').value === '👍❤️👍' && document.querySelector('dialog.emoji')`)
	p.until(`document.querySelector('#text').getBoundingClientRect().top >=
		document.querySelector('dialog').getBoundingClientRect().bottom`)
	p.shot("emoji-stays")
	p.keys(kb.Escape)
	p.hasFocusOn("textbox Message")
}

func TestAlbumViewerAndSearchOfAChat(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	album := []string{"send", alice.id, "The regatta, see https://example.org/results"}
	for i := range 20 {
		album = append(album, "-f", picture(t, fmt.Sprintf("%d.png", i), 400+i, 300))
	}
	bob.run(album...)
	for i := range 3 {
		bob.run("send", alice.id, fmt.Sprint("Regatta day ", i))
	}
	p := alice.openSmall()
	p.press("Bob")
	p.sees("Regatta day 2", "+15")
	if height := eval[int](p, `document.querySelector('.files').offsetHeight`); height > 320 {
		t.Errorf("the album is %d pixels tall, want at most 320", height)
	}
	p.shot("album")
	saved := p.saved("link", "Save all")
	if archive, err := zip.NewReader(bytes.NewReader(saved), int64(len(saved))); err != nil || len(archive.File) != 20 {
		t.Errorf("Save all: got %+v, %v, want 20 files", archive, err)
	}

	p.press("Chat menu", "Media and files")
	p.until(`document.querySelectorAll('.month .gallery button').length === 20`)
	p.shot("gallery-media")
	p.press("Links")
	p.sees("https://example.org/results")
	p.shot("gallery-links")
	p.press("Media", "7.png")
	p.until(`document.querySelector('.frame[data-state="shown"]') && document.querySelector('.viewer').innerText.includes('The regatta')`)
	p.shot("viewer")
	p.press("Show in chat")
	p.until(`!document.querySelector('dialog, .panel')`)
	p.inView(".files")

	p.press("Chat menu", "Search in this chat")
	p.keys("regatta")
	p.sees("1 of 4")
	p.press("Older match", "Older match", "Older match", "Older match")
	p.sees("4 of 4")
	p.until(`document.querySelector('.found mark').textContent === 'regatta'`)
	p.shot("find")
	p.press("Newer match")
	p.until(`document.querySelector('.found').innerText.includes('Regatta day 0')`)
	p.back()
	p.find("button", "Chat menu")
	p.until(`!document.querySelector('#rows mark')`)
}

func TestMentionsAuthorsAndCards(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	alice.run("contact", "nick", bob.id, "Grumpy")
	group := alice.json("group", "create", "Choir", "--public")["group_id"].(string)
	link := alice.json("group", "link", group, "--uses", "9")["link"].(string)
	var marias []*user
	for _, u := range []*user{bob, newUser(t, "Anna Maria"), newUser(t, "Maria"), newUser(t, "Maria")} {
		u.run("group", "join", link)
		marias = append(marias, u)
	}
	marias = marias[2:]
	marias[1].run("send", group, "Hello all")
	p := alice.openSmall()
	p.press("Choir")
	// A device that was just linked can have the history before it has followed the group to its present members.
	p.sees("Hello all", "and 2 others joined", "5 members")

	p.click("textbox", "Message")
	p.keys("@mar")
	p.until(`[...document.querySelectorAll('#suggestions button')].map((b) => b.innerText[0]).join('') === 'MMA'`)
	p.shot("mentions")
	second := eval[string](p, `document.querySelector('#suggestion-1').dataset.member`)
	p.keys(kb.ArrowDown)
	p.keys(kb.Enter)
	p.keys("and @gru")
	p.find("option", "Grumpy")
	p.keys(kb.Enter)
	p.until(`document.querySelector('#text').value === '@Maria and @Bob '`)
	p.press("Send")
	for _, u := range append(marias, bob) {
		u.eventually("@Maria and @Bob", "log", group)
		meant := u == bob || u.id == second
		if got := strings.Contains(u.run("log", group, "-n", "1", "--json"), `"mentions_me":true`); got != meant {
			t.Errorf("%s is mentioned: %v, want %v", u.id[:10], got, meant)
		}
	}

	eval[bool](p, `document.querySelector('button.author').click(), true`)
	p.find("dialog", "Member menu")
	p.shot("author")
	p.press("Share contact")
	p.click("checkbox", "Choir")
	p.press("Send")
	p.until(`document.querySelector('.preview.contact')`)
	p.shot("card")
	bob.eventually("starling:"+marias[1].id, "log", group)
}
