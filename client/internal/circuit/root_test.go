package circuit

import (
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
)

func TestOnlyTheRootKeyStartsANewLinksSigners(t *testing.T) {
	const set = directory.AdminSets
	admin, signers := []directory.Signature{{Signer: directory.AdminSigner}}, []directory.Signature{{Signer: 0}}
	appointed, elected := []directory.SignerSet{{Number: set, Votes: admin}}, []directory.SignerSet{{Number: 1, Votes: signers}}
	for name, c := range map[string]struct {
		signed directory.Signed
		set    uint64
		want   bool
	}{
		"the founders":                    {directory.Signed{}, 0, false},
		"their successors":                {directory.Signed{Sets: elected}, set, false},
		"founders who attach the new set": {directory.Signed{Sets: appointed}, 0, false},
		"a charter of the founders":       {directory.Signed{Charters: []directory.Charter{{Votes: signers}}, Sets: appointed}, set, false},
		"the new set":                     {directory.Signed{Sets: appointed}, set, true},
		"a charter of the new set":        {directory.Signed{Charters: []directory.Charter{{Votes: signers, Sets: appointed}}}, set, true},
		"a charter of the root key":       {directory.Signed{Charters: []directory.Charter{{Votes: admin}}}, set, true},
	} {
		if got := fromRoot(&c.signed, c.set*directory.VersionsPerSet); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
