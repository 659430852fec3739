package browser

import (
	"github.com/chromedp/chromedp/kb"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
)

// This file has the tour's screens about what a user loses or withdraws.

// Names that break layouts: one has no space, and the others are about as long as they may be.
const (
	longLabel = "МойСтарыйТелефонСТреснувшимЭкран"
	longName  = "Анастасия Владимировна Константинопольская-Преображенская"
	longText  = "Встречаемся в субботу в половине восьмого у северного входа, возьмите тёплые вещи, термос и что-нибудь к чаю."
)

// losePhone removes the phone that has the only copy of the recovery phrase.
func (tr *tour) losePhone() {
	phone := newDevice(tr.t)
	p := tr.open(phone)
	tr.step(p, "cluster")
	p.ask("start.cluster", "link", shared.cluster.ClusterFile().Link().String())
	tr.step(p, "choose")
	p.ask("start.create", "name", longName)
	tr.step(p, "phrase")
	p.ask("setup", "next", "")
	tr.check(p, "phrase-unsaved", ".banner.advice")
	p.ask("device.pair")
	tr.check(p, "pair-unsaved", "dialog .banner")
	lost := phone.deviceID()
	phone.run("device", "rename", lost, longLabel)
	laptop := phone.linkNew("Ноутбук в кабинете на втором этаже")
	p.close()

	p = tr.open(laptop)
	tr.banner(p, "phrase-elsewhere", `.banner [data-name="phrase-check"]`)
	p.ask("page", "name", "devices")
	tr.check(p, "devices-unsaved", `[data-name="revoke"]`)
	for _, name := range []string{"revoke", "revoke-anyway", "revoke-lost"} {
		tr.dialog(p, name, "device", lost)
	}
	p.ask("device.revoke", "device", lost)
	p.until(`!document.querySelector('[data-name="revoke"]')`)
	p.ask("page", "name", "security")
	tr.check(p, "phrase-gone", ".settings p.item")
}

// returnToOwnLaptop restores an account on its former device.
func (tr *tour) returnToOwnLaptop() {
	laptop, phone := newUser(tr.t, longName), newDevice(tr.t)
	words := write(tr.t, "words", []byte(laptop.phrase))
	phone.run("--cluster", shared.cluster.ClusterFile().Link().String(), "restore", "--no-wait", "--words-file", words)
	phone.run("settings", "set", "quiet", "on")
	phone.run("send", laptop.id, longText, "--at", "2d")
	phone.run("sync", "push")
	_ = laptop.command("sync", "pull").Run() // it fails, because the laptop learns that it is excluded
	laptop.run("restore", "--no-wait", "--words-file", words)

	p := tr.open(laptop)
	tr.banner(p, "intruder-question", `.banner [data-intruder]`)
	p.ask("open", "peer", laptop.id)
	tr.check(p, "scheduled-held", ".later")
	p.ask("page", "name", "devices")
	tr.check(p, "leftovers-open", ".leftovers [data-only_me]")
	eval[bool](p, `document.querySelector('.leftovers [data-only_me]').click(), true`)
	p.until(`!document.querySelector('[data-intruder]')`)
}

// offerBackup shows the second offer, which needs a message that is a week old.
func (tr *tour) offerBackup() {
	alice, bob := newUser(tr.t, "Алиса"), newUser(tr.t, longName)
	alice.run("contact", "add", bob.id)
	keys, err := hostile.StealKeys(filepath.Join(bob.home, "profiles", "default"))
	must(tr.t, err)
	to, err := ident.ParseAccountID(alice.id)
	must(tr.t, err)
	late := &hostile.Thief{Keys: keys, Do: shared.ends.Do, Backdate: 8 * 24 * time.Hour}
	must(tr.t, late.Send(tr.t.Context(), to, hostile.Text(longText)))

	p := tr.open(alice)
	tr.banner(p, "backup-offer", `.banner [data-name="backup-on"]`)
}

// endLinks shows what leaving and removing say about links.
func (tr *tour) endLinks() {
	alice, bob := newUser(tr.t, "Алиса"), newUser(tr.t, longName)
	group := alice.json("group", "create", longName, "--public")["group_id"].(string)
	bob.run("group", "join", alice.json("group", "link", group, "--uses", "5")["link"].(string))
	bob.run("send", group, longText)
	alice.eventually(longText, "log", group)
	alice.run("group", "promote", group, bob.id)
	bob.run("group", "link", group)

	p := tr.open(alice)
	p.until(`document.querySelector('#list .row')`)
	p.ask("open", "peer", group)
	p.until(`document.querySelector('.msg')`)
	p.ask("dialog", "name", "expel", "member", bob.id)
	tr.check(p, "expel-links", `dialog [name="revoke_links"]`)
	p.ask("dialog", "name", "leave")
	tr.check(p, "leave-links", `dialog [data-do="group.leave"] b`)
	p.ask("dialog", "name", "invite-form", "group", group)
	tr.check(p, "links-of-others", `dialog [data-do="group.unlink"]`)
	p.keys(kb.Escape)

	// Bob is no contact of hers.
	tr.dialog(p, "fellow", "member", bob.id)
	p.ask("dialog", "name", "group-new")
	tr.check(p, "group-of-fellows", `dialog [value="`+bob.id+`"]`)
	p.keys(kb.Escape)
	p.ask("reply.private", "message", eval[string](p, `document.querySelector('.msg').dataset.message`))
	tr.check(p, "private-reply", `.quoting`)
	p.ask("open", "peer", "")
	p.ask("search", "text", string([]rune(longName)[:3]))
	tr.check(p, "found-fellow", `#list [data-name="fellow"]`)
}
