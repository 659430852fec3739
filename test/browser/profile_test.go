package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestForgottenPasswordHasAWayOut(t *testing.T) {
	testenv.Long(t)
	alice := newUser(t, "Alice")
	p := alice.open()
	p.press("Settings", "Devices")
	link := eval[string](p, `document.querySelector('.padded code').textContent`)
	p.press("Security", "Set a password")
	p.fill("New password", "correct horse")
	p.fill("Repeat the new password", "correct horse")
	p.press("Save")
	p.click("radio", "After 1 minute")
	if !poll(func() bool { return strings.Contains(p.text(), "Unlock") }) { // one wait is shorter than the minute
		p.sees("Starling is locked")
	}
	p.press("I forgot my password")
	p.screen("forgot")
	p.press("Start again")
	p.fill("Invitation link", link[:len(link)-9])
	p.press("Continue")
	p.sees("The link is incomplete")
	p.fill("Invitation link", "Our server: "+link+". See you there!")
	p.press("Continue", "Restore from a recovery phrase")
	numbered := ""
	for i, word := range strings.Fields(alice.phrase) {
		numbered += fmt.Sprintf("%d. %s\n", i+1, word)
	}
	p.fill("Recovery phrase", numbered)
	p.click("checkbox", "I have no other device left")
	p.press("Restore")
	p.sees("Welcome, Alice")
	if *webMode {
		return // its profiles are in the browser
	}
	if profiles, err := os.ReadDir(filepath.Join(alice.home, "profiles")); err != nil || len(profiles) != 2 {
		t.Errorf("got the profiles %v (%v), want the locked one beside the new one", profiles, err)
	}
}

func TestRemovedDeviceIsLinkedAgain(t *testing.T) {
	testenv.Long(t)
	alice, _ := friends(t)
	p := alice.open()
	p.sees("hello")
	other := newDevice(t)
	other.run("--cluster", filepath.Join(shared.cluster.Dir(), "cluster.json"), "restore", "--no-wait",
		"--words-file", write(t, "words", []byte(alice.phrase)))
	p.press("Link again", "Continue")
	p.sees("Waiting for your other device")
	p.press("Back", "Link again", "Continue")
	p.sees("Waiting for your other device")
	other.run("device", "link", eval[string](p, `document.querySelector('#start code').textContent`), "--yes")
	p.sees("hello")
	p.seesNo("no longer part of it")
}

// exportProfile sets the password "correct horse", and returns the path of an export with the passphrase
// "battery staple".
func (p *page) exportProfile() string {
	p.t.Helper()
	p.press("Settings", "Security", "Set a password")
	p.fill("New password", "correct horse")
	p.fill("Repeat the new password", "correct horse")
	p.press("Save")
	p.sees("Password set")
	p.press("Export the profile")
	p.fill("Passphrase for the file", "battery staple")
	p.fill("Repeat the passphrase", "battery staple")
	p.fill("Your password", "correct horse")
	p.press("Continue")
	return write(p.t, "profile.age", p.download("Save the file"))
}

// importProfile opens a file with the passphrase "battery staple" on the first screen.
func (p *page) importProfile(path string) {
	p.t.Helper()
	p.press("Open an exported profile")
	p.do(chromedp.SetUploadFiles("#start [type=file]", []string{path}))
	p.fill("Passphrase of the file", "wrong")
	p.press("Open")
	p.sees("The passphrase is wrong")
	p.screen("import")
	p.fill("Passphrase of the file", "battery staple")
	p.press("Open")
}

func TestProfileIsExportedWhileItRuns(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	p := alice.open()
	p.sees("hello")
	exported := p.exportProfile()
	p.press("Bob")
	p.say("after the export")
	bob.eventually("after the export", "log")

	// The command opens the page's file, and exports beside the page.
	passphrase := write(t, "passphrase", []byte("battery staple"))
	alice.run("-p", "first", "profile", "import", exported, "--passphrase-file", passphrase)
	if !*webMode {
		second := filepath.Join(t.TempDir(), "second.age")
		if alice.command("profile", "export", second, "--passphrase-file", passphrase, "--no-input").Run() == nil {
			t.Error("the profile was exported without its password")
		}
		alice.run("profile", "export", second, "--passphrase-file", passphrase, "--password-file",
			write(t, "password", []byte("correct horse\n")))
		alice.run("-p", "second", "profile", "import", second, "--passphrase-file", passphrase)
		p.server.stop()
		alice.run("send", bob.id, "from another run", "--password-file", write(t, "password", []byte("correct horse")))
	} else {
		p.reload("Starling is locked")
		p.fill("Password", "correct horse")
		p.press("Unlock", "Bob")
		p.say("from another run")
		bob.eventually("from another run", "log")
		p.close()
	}

	p = newDevice(t).open()
	p.importProfile(exported)
	p.sees("Starling is locked") // the copy keeps the password
	p.fill("Password", "correct horse")
	p.press("Unlock", "Bob")
	p.say("the first store finds the other copy")
	p.press("The other is lost")
	p.fill("Your password", "correct horse")
	p.press("Use this copy", "Bob")
	p.sees("hello")
	p.say("from the copy")
	bob.eventually("from the copy", "log")
}
