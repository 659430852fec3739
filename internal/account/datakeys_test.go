package account

import (
	"crypto/rand"
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestOnlyARemovalChangesTheTokenKey(t *testing.T) {
	alice := newPerson(t, 1, testStart)
	first := alice.devices[0]
	for _, removed := range []bool{false, true} {
		want := first.TokenKey().Public()
		for range 2 * maxVaultKeys {
			alice.rotate(first, Rotation{Renew: true}, testStart)
		}
		if first.VaultGen() != first.G() {
			t.Fatalf("generation %d has the data key of %d", first.G(), first.VaultGen())
		}
		before, _ := first.SpentDataKeys()
		first.DropDataKeys(before)
		laptop := alice.link("laptop", testStart)
		for _, s := range []*State{reload(t, first), laptop} {
			if s.TokenKey().Public() != want || s.HasRemoved() != removed {
				t.Errorf("%s takes a renewal for a removal", s.label)
			}
		}
		alice.rotate(first, Rotation{Remove: []ident.DeviceID{laptop.device}, Renew: true}, testStart)
		if first.TokenKey().Public() == want || !first.HasRemoved() {
			t.Error("a removal keeps the token key")
		}
	}
}

func TestOnlyRenewingDevicesNeedTheDataKeyForTheBackup(t *testing.T) {
	alice := newPerson(t, 1, testStart)
	first, earlier := alice.devices[0], alice.link("earlier", testStart)
	copied := reload(t, first)
	alice.rotate(first, Rotation{Renew: true}, testStart)
	forged := func(ident.DeviceID) []byte { return first.RenewalProof() }
	body, err := first.SealBackup(rand.Reader, BackupRecord{Holders: []ident.DeviceID{first.device, earlier.device},
		Renewing: first.Renewing(forged), Index: []byte("index")})
	if err != nil {
		t.Fatal(err)
	}
	earlier.vault = nil
	for s, want := range map[*State]string{first: "index", earlier: "index", copied: ""} {
		if r, err := s.OpenBackup(body, nil); err != nil || string(r.Index) != want || r.DataKey != first.VaultGen() {
			t.Errorf("%s in generation %d: got %+v, %v, want the index %q", s.label, s.G(), r, err, want)
		}
	}
}
