package browser

import (
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/version"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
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

func TestPhoneFollowsANewAdminOnlyAfterAWarning(t *testing.T) {
	testenv.Long(t)
	s, bob, phone := phoneAndFriend(t)
	must(t, s.Stop(0))
	plan := node.Plan{Out: s.Dir()}
	loaded, err := node.Load(node.Layers{File: filepath.Join(plan.NodeDir(1), node.ConfigFile)})
	must(t, err)
	file, err := node.Refound(loaded.Config, func() (private.SigningKey, error) {
		return node.NewIdentity(filepath.Join(t.TempDir(), node.AdminKeyFile))
	})
	must(t, err)
	must(t, s.Restart(t.Context(), 0))
	must(t, s.SetWeb(t.Context(), s.serving, s.web))
	link := file.Link().String()
	bob.run("net", "accept", link, "--yes")
	bob.run("send", "Alice", "Under the new link")

	phone.back()
	phone.press("Settings", "Profile")
	phone.sees("Version " + version.Number)
	phone.phoneScreen("version")
	phone.press("Back to settings", "Network")
	phone.sees("The server has a new administrator")
	phone.press("Use a new server link")
	phone.fill("Server link", link)
	phone.press("Continue")
	phone.sees("Anybody can make such a link")
	phone.phoneScreen("new-admin")
	phone.press("Use link")
	phone.sees("Connected to")
	phone.press("Back to settings", "Close settings")
	phone.sees("Under the new link")
}
