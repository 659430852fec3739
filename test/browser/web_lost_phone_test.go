package browser

import (
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestLostPhoneComesBackWithTheAddressAndThePhrase goes from the sign-up to the deletion of the account.
func TestLostPhoneComesBackWithTheAddressAndThePhrase(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	bob := s.user("Bob")
	old := newPhone(t, android).visit(bob.json("invite", "create")["web_link"].(string))
	old.awaits("Add Starling to your home screen")
	old.press("Continue in this browser")
	old.fill("Your name", "Alice")
	old.press("Create account")
	old.awaits("Save your recovery phrase")
	words := eval[string](old, `[...document.querySelectorAll('.words li')].map((li) => li.textContent).join(' ')`)
	old.sees("can then read all your messages")
	old.click("checkbox", "Back up my messages")
	old.phoneScreen("phrase-backup")
	sheet := string(old.saved("button", "Save as a file"))
	if !strings.Contains(sheet, "\n"+words+"\n") || !strings.Contains(sheet, s.web.URL()) {
		t.Errorf("the file has %q, want the words and the address", sheet)
	}
	eval[bool](old, `window.print = () => {}, true`)
	old.press("Print")
	call(old, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
	old.sees("Starling recovery phrase of Alice", s.web.URL(), strings.Fields(words)[23])
	old.seesNo("Remind me later")
	old.shot("phrase-print")
	call(old, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "screen"})
	old.press("Remind me later")
	old.until(`!document.querySelector('.sheet')`)

	bob.eventually("Alice", "contact", "list")
	bob.run("send", "Alice", "before the loss")
	bob.run("group", "create", "Family", "Alice")
	bob.eventually("2 members", "group", "show", "Family")
	old.sees("before the loss")
	old.press("Settings", "Backup", "Back up now")
	old.sees("Backed up", "Last backup")
	old.phoneScreen("backup")
	old.close()
	bob.run("send", "Alice", "after the loss")

	p := newPhone(t, android).visit(s.web.URL() + "/")
	p.awaits("Add Starling to your home screen")
	p.press("Continue in this browser")
	p.phoneScreen("welcome")
	p.press("Restore from a recovery phrase")
	p.fill("Recovery phrase", words)
	p.press("Back", "Restore from a recovery phrase", "Restore")
	p.sees("Approve this device")
	p.press("Back")
	p.until(`document.querySelector('textarea').value.split(' ').length === 24`)
	p.press("Restore")
	p.sees("Approve this device")
	p.phoneScreen("approve")
	p.press("I have no other device left")
	p.sees("before the loss")
	p.click("StaticText", "Family")
	p.sees("Ask an admin to approve your return: Bob")
	p.seesNo("0 members")
	p.phoneScreen("returning")

	bob.run("send", "Family", "while you were away")
	computer := bob.openDesktop()
	computer.click("StaticText", "Alice")
	computer.sees("may not have 1 message", "The recipient has a new device")
	computer.screen("stranded")
	computer.press("Send again")
	computer.seesNo("may not have")
	computer.click("StaticText", "Family")
	for began := time.Now(); !strings.Contains(computer.text(), "asks to return") && time.Since(began) < 2*time.Minute; {
		time.Sleep(time.Second) // the phone first waits for other devices
	}
	computer.screen("return-request")
	computer.press("Approve")
	p.sees("while you were away")
	p.press("Back to chats")
	p.sees("after the loss")

	p.press("Settings", "Backup")
	p.sees("restored from the backup of")
	p.press("Back to settings", "Security", "Delete my account")
	p.fill("Recovery phrase", sheet)
	p.fill("Type “delete”", "no")
	p.press("Delete for good")
	p.sees("ype “delete” to confirm")
	p.phoneScreen("account-delete")
	p.fill("Type “delete”", "delete")
	p.press("Delete for good")
	p.sees("Your account was deleted", "Welcome to Starling")
	computer.click("StaticText", "Alice")
	computer.sees("Alice has deleted their account")
	computer.screen("contact-deleted")
}
