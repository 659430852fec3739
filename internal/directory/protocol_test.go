package directory

import (
	"errors"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

func TestFeatureIsOffUntilAllNodesHaveItsProtocol(t *testing.T) {
	d := testDirectory(testFile(t, 3), 7)
	last := len(d.Nodes) - 1
	for i := range last {
		d.Nodes[i].Announce(CurrentProtocol + Protocol(i))
	}
	d.Nodes[last].State = Dead
	body, err := d.Encode()
	if err != nil || body[0] != FormatVersion {
		t.Fatalf("got format %d, %v, want the one that nodes of protocol 2 read", body[0], err)
	}
	if d, err = Decode(body); err != nil {
		t.Fatal(err)
	}
	err = d.Require("names", CurrentProtocol)
	if !errors.Is(err, fault.ErrVersion) || !strings.Contains(err.Error(), d.Nodes[last].ID.Short()) ||
		strings.Contains(err.Error(), d.Nodes[0].ID.Short()) || d.Protocol() != BaseProtocol {
		t.Errorf("got %v and protocol %d, want only the last node named", err, d.Protocol())
	}
	d.Nodes[last].State = Removed
	if err := d.Require("names", CurrentProtocol); err != nil || d.Protocol() != CurrentProtocol {
		t.Errorf("without that node: got %v and protocol %d, want the feature on", err, d.Protocol())
	}
}

func FuzzDecodeFormat1(f *testing.F) {
	f.Add([]byte{format1, 0, 0, 0, 1, format1, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := DecodeFormat1(b)
		if err != nil {
			return
		}
		if d, err := s.Decode(); err == nil && d.check() != nil {
			t.Error("a directory that decodes must pass its check")
		}
	})
}
