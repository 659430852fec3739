package backup

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
)

// stream returns a backup of two swarms, and the size of its header.
func stream(t testing.TB) (p []byte, header int) {
	h := &Header{Cluster: new(directory.ClusterFile), Swarms: []Swarm{
		{ID: 1, Size: 5, SHA256: sha256.Sum256([]byte("first"))},
		{ID: 2, Size: 6, SHA256: sha256.Sum256([]byte("second"))}}}
	var b bytes.Buffer
	if err := h.Write(&b); err != nil {
		t.Fatal(err)
	}
	return append(b.Bytes(), "firstsecond"...), b.Len()
}

func verify(p []byte) error {
	r := bytes.NewReader(p)
	h, err := ReadHeader(r)
	if err != nil {
		return err
	}
	return h.ReadSwarms(r, Discard)
}

func TestOnlyAWholeStreamVerifies(t *testing.T) {
	p, header := stream(t)
	if err := verify(p); err != nil {
		t.Fatal(err)
	}
	bad := [][]byte{append(slices.Clone(p), 0)}
	for i := range p {
		bad = append(bad, p[:i])
		if i >= header {
			bad = append(bad, slices.Concat(p[:i], []byte{p[i] ^ 1}, p[i+1:]))
		}
	}
	for _, b := range bad {
		if err := verify(b); !errors.Is(err, fault.Corrupt) {
			t.Fatalf("%q: got %v, want corrupt", b, err)
		}
	}
	p[len(magic)]++
	if err := verify(p); !errors.Is(err, fault.ErrNewer) {
		t.Errorf("next version: got %v, want newer", err)
	}
}

func FuzzBackup(f *testing.F) {
	p, _ := stream(f)
	f.Add(p)
	f.Fuzz(func(t *testing.T, p []byte) {
		if err := verify(p); err != nil && !errors.Is(err, fault.Corrupt) && !errors.Is(err, fault.ErrNewer) {
			t.Errorf("got %v, want corrupt or newer", err)
		}
		if h, err := ReadHeader(bytes.NewReader(p)); err == nil {
			if _, err := h.Open(); !errors.Is(err, fault.Corrupt) {
				t.Errorf("header without a signed directory: got %v, want corrupt", err)
			}
		}
	})
}
