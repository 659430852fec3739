package dirview

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
)

// versions returns signed directories 1 to n of a cluster with 5 signers, each signed by the first t signers.
func versions(t *testing.T, n, signatures int) (*directory.ClusterFile, []*directory.Signed) {
	t.Helper()
	var keys [][32]byte
	for i := range 5 {
		keys = append(keys, signingKeyOf(fmt.Sprint("node", i)).Public())
	}
	f, err := directory.NewClusterFile("test", signingKeyOf("admin").Public(), keys, 0, [32]byte{2}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var out []*directory.Signed
	for v := range n {
		d := &directory.Directory{Cluster: f.ID, Version: uint64(v + 1), IssuedAt: 1, ValidUntil: 2}
		body, err := d.Encode()
		if err != nil {
			t.Fatal(err)
		}
		s := &directory.Signed{Body: body}
		for i := range signatures {
			s.Signatures = append(s.Signatures, directory.Signature{Signer: uint8(i),
				Sig: directory.Sign(signingKeyOf(fmt.Sprint("node", i)), body)})
		}
		out = append(out, s)
	}
	return f, out
}

func TestViewTakesNewerSignedDirectoriesOnly(t *testing.T) {
	f, signed := versions(t, 3, 4)
	_, weak := versions(t, 4, 3)
	path := filepath.Join(t.TempDir(), "directory.bin")
	v, err := Open(f, path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := v.Adopt(signed[1]); err != nil || v.Version() != 2 {
		t.Fatalf("version 2: got %d, %v", v.Version(), err)
	}
	if err := v.Adopt(weak[3]); !errors.Is(err, fault.Denied) || v.Version() != 2 {
		t.Errorf("3 of 5 signatures: got version %d, %v; want denied", v.Version(), err)
	}
	if err := v.Adopt(signed[0]); err != nil || v.Version() != 2 {
		t.Errorf("rolled back: got version %d, %v; want 2 still", v.Version(), err)
	}
	again, err := Open(f, path, slog.New(slog.DiscardHandler))
	if err != nil || again.Version() != 2 {
		t.Fatalf("after a restart: got version %d, %v; want 2", again.Version(), err)
	}
	changed := again.Changes()
	if err := again.Adopt(signed[2]); err != nil {
		t.Fatal(err)
	}
	<-changed
	if d, _, err := again.Wait(context.Background(), 2); err != nil || d.Version != 3 {
		t.Errorf("wait: got %v, %v; want version 3", d, err)
	}
}

func TestDamagedDirectoryIsFetchedAgain(t *testing.T) {
	f, signed := versions(t, 1, 4)
	path := filepath.Join(t.TempDir(), "directory.bin")
	log := slog.New(slog.DiscardHandler)
	v, err := Open(f, path, log)
	if err != nil {
		t.Fatal(err)
	}
	if err := v.Adopt(signed[0]); err != nil {
		t.Fatal(err)
	}
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	other, err := directory.NewClusterFile("other", [32]byte{1}, [][32]byte{{9}}, 0, [32]byte{2}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(other, path, log); !errors.Is(err, fault.Denied) {
		t.Errorf("another cluster's data: got %v, want denied", err)
	}
	try := func(what string, at int, b []byte) {
		t.Helper()
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		v, err := Open(f, path, log)
		if err != nil || v.Version() != 0 {
			t.Fatalf("%s %d: got %v, want an empty view", what, at, err)
		}
		if err := v.Adopt(signed[0]); err != nil || v.Version() != 1 {
			t.Fatalf("%s %d: got version %d (%v) after it was fetched again, want 1", what, at, v.Version(),
				err)
		}
	}
	for at := 0; at < len(good); at += 7 {
		flipped := bytes.Clone(good)
		flipped[at] ^= 4
		try("flipped byte", at, flipped)
	}
	for _, at := range []int{0, 1, 4, len(good) / 2, len(good) - 1} {
		try("cut at", at, good[:at])
	}
}

func signingKeyOf(seed string) private.SigningKey {
	return private.KeyOf(sha256.Sum256([]byte(seed))).Signing()
}

func TestViewKeepsARevocation(t *testing.T) {
	f, signed := versions(t, 2, 4)
	v, err := Open(f, filepath.Join(t.TempDir(), "directory.bin"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	first, second := signingKeyOf("admin"), signingKeyOf("bob")
	revocation := directory.Charter{Keys: []directory.AdminKey{{Name: "bob", Key: second.Public()}}}
	revocation.Votes = []directory.Signature{revocation.Vote(f.ID, directory.AdminSigner, first)}
	revoked := *signed[0]
	revoked.Charters = []directory.Charter{revocation}
	for _, s := range []*directory.Signed{signed[0], &revoked, signed[1]} { // the last was signed before the revocation
		if err := v.Adopt(s); err != nil {
			t.Fatal(err)
		}
	}
	set := directory.SignerSet{Number: directory.AdminSets, Group: directory.AdminSets, Signers: f.Signers[:1], T: 1}
	set.Votes = []directory.Signature{set.Vote(f.ID, directory.AdminSigner, first)}
	seized := *signed[1]
	seized.Sets = []directory.SignerSet{set}
	if err := v.Adopt(&seized); !errors.Is(err, fault.Denied) {
		t.Errorf("a recovery by the revoked key: got %v, want denied", err)
	}
	if v.Version() != 2 || v.Admins().Operates(first.Public()) || !v.Admins().Operates(second.Public()) {
		t.Errorf("got version %d and keys %v, want 2 and only the second key", v.Version(), v.Admins().Keys)
	}
}
