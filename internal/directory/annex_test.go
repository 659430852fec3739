package directory

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

var someAnnex = Annex{Confirmed: map[ident.NodeID]Declaration{{1}: {Labels{"ann", "oslo", 7}, true}, {2}: {}}}

func annexed(t *testing.T, annex []byte) *Signed {
	t.Helper()
	n := Node{Roles: RoleRelay, State: Alive, PeerAddr: "a:1"}
	n.ID = ident.NodeIDOf(n.Key[:])
	n.Announce(PlacementProtocol)
	body, err := (&Directory{Nodes: []Node{n}, AnnexDigest: AnnexDigest(annex)}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	s, err := DecodeSigned((&Signed{Body: body, Annex: annex}).Encode())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestAnnexIsCoveredByItsDirectory(t *testing.T) {
	s := annexed(t, append(someAnnex.Encode(), 0, 9, 0, 0, 1, 42)) // with a section of a later release
	if d, err := s.Decode(); err != nil || !reflect.DeepEqual(d.Annex, someAnnex) {
		t.Fatalf("got %+v, %v; want %+v", d, err, someAnnex)
	}
	for i := range s.Annex {
		changed := Signed{Body: s.Body, Annex: slices.Clone(s.Annex)}
		changed.Annex[i]++
		if _, err := changed.Decode(); !errors.Is(err, fault.Invalid) {
			t.Fatalf("byte %d changed: got %v, want invalid", i, err)
		}
	}
}

func TestClientsDoWithoutTheAnnex(t *testing.T) {
	sent, charters := annexed(t, someAnnex.Encode()).EncodeApart()
	s, err := DecodeApart(sent, charters)
	if err != nil || sent[0] != signedVersion || s.Body[0] != FormatVersion {
		t.Fatalf("got %v, want the formats of protocol 2", err)
	}
	if d, err := s.Decode(); err != nil || s.CheckAnnex(d) == nil {
		t.Errorf("got %v, want a directory that a client accepts and a node does not", err)
	}
}

func FuzzDecodeAnnex(f *testing.F) {
	f.Add(someAnnex.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := DecodeAnnex(b)
		if err != nil {
			return
		}
		if again, err := DecodeAnnex(a.Encode()); err != nil || !maps.Equal(again.Confirmed, a.Confirmed) {
			t.Errorf("got %v, %v; want %v", again, err, a)
		}
	})
}
