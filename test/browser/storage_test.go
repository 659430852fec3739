package browser

import (
	"crypto/rand"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func randomFile(t testing.TB, name string, size int) string {
	data := make([]byte, size)
	rand.Read(data)
	return write(t, name, data)
}

func TestStoragePageShowsAndFreesFiles(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	bob.run("send", "Alice", "While you were away", "-f", randomFile(t, "minutes.pdf", 300_000))
	p := alice.open()
	p.press("Settings", "Storage")
	p.sees("1 file") // nobody has opened it
	p.click("radio", "Never")
	p.until(`document.querySelector('input[value=off]').hasAttribute('checked')`)
	bob.run("send", "Alice", "Three more", "-f", picture(t, "beach.png", 900, 500), "-f", picture(t, "hill.png", 500, 900),
		"-f", randomFile(t, "plan.zip", 2e6))
	p.press("Close settings", "Bob")
	p.until(`document.querySelectorAll('.chip [data-time], .doc [data-time]').length === 3`)
	p.screen("not-downloaded")

	p.press("Settings", "Storage")
	p.click("radio", "Up to 5 MB")
	p.sees("4 files")
	p.screen("storage")
	p.press("Free the space of Bob")
	p.sees("can be downloaded again")
	p.screen("storage-free")
	p.press("Remove 4 files")
	p.sees("No files are on this device")

	p.press("Close settings", "Bob")
	p.until(`document.querySelectorAll('.chip [data-time], .doc [data-time]').length === 4`)
	p.press("Picture beach.png")
	p.until(`document.querySelector('.stage img').naturalWidth === 900`)
	p.press("Close")
	p.until(`document.querySelectorAll('.chip [data-time], .doc [data-time]').length === 3`)
}
