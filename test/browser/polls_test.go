package browser

import (
	"strings"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/emulation"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestPollIsCreatedAnsweredAndClosed(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	alice, bob := friends(t)
	p := alice.open()
	p.press("Bob", "Attach", "Poll")
	p.fill("Question", "Which <b>day</b>?")
	p.fill("Option 1", "Friday")
	p.press("Send")
	p.sees("at least two different options")
	p.fill("Option 2", "Saturday")
	p.fill("Option 3", "<i>Sunday</i>")
	p.click("checkbox", "Allow several answers")
	p.press("Send")
	p.sees("Which <b>day</b>?", "<i>Sunday</i>", "Choose one or more")

	// The second tap comes before the page shows the first.
	eval[bool](p, `[0, 1].forEach((i) => document.querySelectorAll('.poll .option')[i].click()), true`)
	bob.eventually("1 vote for Friday: Alice\n  · 1 vote for Saturday: Alice", "log", alice.id)
	bob.run("poll", "vote", "last", "2")
	p.press("Friday 1 vote")
	p.find("button", "Friday 0 votes")
	p.find("button", "Saturday 2 votes")
	p.press("Show votes")
	p.until(`document.querySelectorAll('dialog .roll')[1]?.innerText.includes('Bob')`)
	p.press("Close", "Close poll")
	p.sees("cannot be reopened")
	p.press("Close poll")
	p.sees("This poll is closed")
	p.until(`document.querySelectorAll('.poll .option:disabled').length === 3`)
	bob.eventually("closed poll, several answers, 2 voters\n  · 2 votes for Saturday", "log", alice.id)
}

func TestLocationIsSentAfterAConfirmation(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	alice, bob := friends(t)
	p := alice.open()
	permit := func(setting cdpbrowser.PermissionSetting) {
		call(p, cdpbrowser.SetPermission, cdpbrowser.SetPermissionParams{
			Permission: &cdpbrowser.PermissionDescriptor{Name: "geolocation"}, Setting: setting})
	}
	call(p, emulation.SetGeolocationOverride, emulation.SetGeolocationOverrideParams{
		Latitude: new(52.5163), Longitude: new(13.3777), Accuracy: new(12.0)})
	permit(cdpbrowser.PermissionSettingDenied)
	p.press("Bob", "Attach", "Location", "Use my current location")
	p.sees("Your location is not available")
	p.fill("Latitude, longitude", "at home")
	p.press("Send")
	p.sees("Enter a latitude and a longitude")

	permit(cdpbrowser.PermissionSettingGranted)
	p.press("Use my current location")
	p.sees("Accurate to about")
	if log := bob.run("log", alice.id); strings.Contains(log, "geo:") {
		t.Errorf("before the confirmation, Bob has %s", log)
	}
	p.press("Send")
	bob.eventually("geo:52.5163,13.3777", "log", alice.id)

	bob.run("send", alice.id, "Call +49 30 1234567 or write to bob@example.org")
	for _, address := range []string{"geo:52.5163,13.3777", "tel:+49301234567", "mailto:bob@example.org"} {
		p.until(`document.querySelector('.msg a[href="` + address + `"]')`)
	}
	p.click("link", "Show on a web map")
	p.sees("It leads to www.openstreetmap.org")
	p.until(`performance.getEntriesByType('resource').every((r) => new URL(r.name).origin === location.origin)`)
}

// polls visits a poll and a location in the open chat with bob.
func (tr *tour) polls(p *page, alice, bob *user) {
	poll := alice.json("poll", "create", bob.id, "Когда идём в поход?", "В пятницу",
		"В субботу, если не будет дождя и все успеют собраться")["id"].(string)
	alice.run("poll", "vote", poll, "2")
	bob.run("poll", "vote", poll, "1")
	bob.run("send", alice.id, "+49 30 1234567, boris@example.org", "--location", "52.5163,13.3777")
	tr.check(p, "poll", ".location")
	for _, name := range []string{"poll", "votes", "poll-close", "location"} {
		tr.dialog(p, name, "message", poll)
	}
}
