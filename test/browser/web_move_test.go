package browser

import (
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/testenv"
)

func TestPhoneMovesToTheNewAddressWithItsHistory(t *testing.T) {
	testenv.Long(t)
	s, bob, old := phoneAndFriend(t)
	bob.run("send", "Alice", "From the old address")
	old.sees("From the old address")

	s.web.Port = testenv.Ports(t, 1)
	must(t, s.SetWeb(t.Context(), s.serving, s.web))
	link, err := s.Link(s.serving)
	must(t, err)
	old.back()
	old.press("Settings", "Network", "Use a new server link")
	old.fill("Server link", directory.WebLink(s.web.URL(), link.String()))
	old.press("Continue")
	old.sees("It names a new address")
	old.phoneScreen("new-address")
	old.press("Use link")
	old.sees("Starling is now at")
	old.phoneScreen("move")
	old.press("Move now")
	old.sees("Open the new address")
	old.phoneScreen("move-steps")

	moved := newPhone(t, android).visit(eval[string](old, `document.querySelector('dialog a').href`))
	moved.awaits("Add Starling to your home screen")
	moved.press("Continue in this browser", "I made this link: add this device")
	moved.sees("Confirm on your other device")
	old.sees(eval[string](moved, `document.querySelector('.code').textContent`))
	old.press("Link device")
	moved.sees("From the old address")
}
