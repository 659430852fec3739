package browser

import (
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/text/locale"
)

// This part of the tour has a cluster of its own.
func TestClubIsAccessibleTranslatedAndFits(t *testing.T) {
	desktopOnly(t, "launcher")
	testenv.Long(t)
	for _, language := range tourLanguages {
		t.Run(language, func(t *testing.T) { (&tour{t: t, language: language}).club() })
	}
}

// club visits the screens that differ in a group of 400 with a long history.
func (tr *tour) club() {
	c := newClub(tr.t)
	c.run("group", "posting", c.Group, "admins")
	p := tr.open(c.user)
	p.until(`document.querySelector('#list .row')`)
	p.ask("open", "peer", c.Requester)
	tr.banner(p, "club-request", ".obstacle .shared")
	p.ask("open", "peer", c.Group)
	tr.check(p, "club", ".files.tiled")
	if tr.language == locale.English {
		p.sees("and 2 others asked to join")
	}
	ref := func(selector string) string {
		return eval[string](p, `[...document.querySelectorAll('`+selector+`')].pop().closest('.msg').dataset.message`)
	}
	album, poll := ref(".files.tiled"), ref(".poll")
	cheered := eval[string](p, `[...document.querySelectorAll('.msg')].find((m) => m.innerText.includes('We won the cup')).dataset.message`)
	for _, dialog := range [][]string{{"info", "message", cheered}, {"votes", "message", poll}, {"viewer", "file", album + ".6"},
		{"member", "member", c.Marias[0]}} {
		p.ask("dialog", "name", dialog[0], dialog[1], dialog[2])
		tr.check(p, "club-"+dialog[0], "dialog[open]")
		p.keys(kb.Escape)
	}
	eval[bool](p, `[...document.querySelectorAll('.event summary')].pop().scrollIntoView({block: 'center'}), true`)
	tr.check(p, "club-joins", ".event summary")

	for _, panel := range []string{"details", "members", "media", "files", "links"} {
		p.ask("panel", "name", panel)
		// The Tab key scrolls, so a list that is not loaded whole would grow during the audit.
		p.until(`(document.querySelector('#details .more')?.scrollIntoView(), !document.querySelector('#details .more'))`)
		eval[bool](p, `document.querySelector('#details .scroll').scrollTop = 0, true`)
		tr.check(p, "club-"+panel, "#details .panel")
	}
	p.ask("panel", "name", "details")
	p.until(`[...document.querySelectorAll('.item:has([data-do="group.approve"]) .name')].filter(
		(name) => !name.innerText.startsWith('05')).length === 4`)
	p.ask("panel")
	eval[bool](p, `document.querySelector('#text').focus(), true`)
	p.keys("@mar")
	tr.check(p, "club-mention", "#suggestions button")
	eval[bool](p, `import('/static/find.js').then((find) => find.startFinding()).then(() => true)`)
	p.keys("gate")
	tr.check(p, "club-find", `.found[tabindex="0"]`) // the Tab key enters the thread at the match

	member := tr.open(c.maria)
	member.until(`document.querySelector('#list .row')`)
	member.ask("open", "peer", c.Group, "end", "1")
	tr.check(member, "club-announcements", ".obstacle")
}
