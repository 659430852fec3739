package browser

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestMailOfARemovedDeviceIsShownAsUnproven(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	carol := newUser(t, "Carol")
	p, carols := bob.open(), carol.open() // the web app is a further device, and gets no earlier unverified mail
	writeAsThief(t, alice, []*user{bob, carol}, "I have a <b>new</b> bank account", "Please send the money today")
	bob.eventually("(unverified): I have a <b>new</b>", "request", "show", "alice")

	p.press("Message requests", "Claims to be Alice")
	p.sees("Nothing proves that", "I have a <b>new</b> bank account")
	p.screen("claim")

	p = carols
	p.press("Message requests", alice.id[:10]+"…")
	p.sees("unverified")
	p.screen("late-request")
}

// writeAsThief sends texts with the keys that the owner had before a recovery.
func writeAsThief(t *testing.T, owner *user, recipients []*user, texts ...string) {
	keys, err := hostile.StealKeys(filepath.Join(owner.home, "profiles", "default"))
	must(t, err)
	thief := &hostile.Thief{Keys: keys, Do: shared.ends.Do}
	restore := newDevice(t).command("--cluster", filepath.Join(shared.cluster.Dir(), "cluster.json"),
		"restore", "--no-wait", "--yes", "--words-file", "-")
	restore.Stdin = strings.NewReader(owner.phrase)
	if out, err := restore.CombinedOutput(); err != nil {
		t.Fatalf("restore: %v\n%s", err, out)
	}
	for _, to := range recipients {
		id, err := ident.ParseAccountID(to.id)
		must(t, err)
		for _, text := range texts {
			must(t, thief.Send(t.Context(), id, hostile.Text(text)))
		}
	}
}
