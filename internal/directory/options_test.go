package directory

import (
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestOptionsTravelInTheFormatOfProtocol2(t *testing.T) {
	n := Node{Roles: RoleRelay, State: Alive, PeerAddr: "a:1",
		Rebuilt: []Rebuilt{{Group: 1, Times: 2}, {Group: protocolGroup - 24, Times: 1},
			{Group: protocolGroup - ident.SwarmID(len(Options{})), Times: 1}}} // it tries to set the charter and an option
	n.ID = ident.NodeIDOf(n.Key[:])
	n.Announce(3)
	d := &Directory{Nodes: []Node{n}, Params: Params{StampDifficulty: 8}}
	d.Params.Options[len(Options{})-1] = 7 // of a later release
	if err := FindLimit("name-stamp-bits").Set(&d.Params, 0); err != nil {
		t.Fatal(err)
	}
	body, err := d.Encode()
	if err != nil || body[0] != FormatVersion {
		t.Fatalf("encode: %v", err)
	}
	got, err := Decode(body)
	if err != nil || got.Params != d.Params || !got.Params.Names() || got.Params.NameStampBits() != 0 ||
		len(got.Nodes[0].Rebuilt) != 2 || got.Protocol() != 3 {
		t.Errorf("got %+v, %v; want %+v", got, err, d.Params)
	}
	if p := (Params{StampDifficulty: 8}).Full(); p.Options != (Options{optionKeepDays: DefaultKeepDays + 1}) || p.NameStampBits() != 25 {
		t.Errorf("defaults: got options %v and %d bits", p.Options, p.NameStampBits())
	}
}

func TestRestoreTimeTravelsWithTheOptions(t *testing.T) {
	n := Node{Roles: RoleRelay, State: Alive, PeerAddr: "a:1"}
	n.ID = ident.NodeIDOf(n.Key[:])
	d := &Directory{Nodes: []Node{n}}
	const at = 0x01a0_0000_ffff // with a zero element, which the encoding omits
	d.Params.SetRestoredAt(at)
	body, err := d.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Decode(body); err != nil || got.Params.RestoredAt() != at {
		t.Errorf("got %+v, %v, want a restore at %d", got, err, at)
	}
}

func TestVersionsOfEarlierSignersDoNotCount(t *testing.T) {
	for _, tc := range []struct{ was, is, want uint64 }{
		{7, 10, 3},
		{7, VersionsPerSet + 2, 2},
		{VersionsPerSet + 1, VersionsPerSet + 2, 1},
		{10, 7, 0}, // a copy of the directories was restored
	} {
		if got := (&Directory{Version: tc.is}).VersionsSince(tc.was); got != tc.want {
			t.Errorf("from %d to %d: got %d, want %d", tc.was, tc.is, got, tc.want)
		}
	}
}
