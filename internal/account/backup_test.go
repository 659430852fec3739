package account

import (
	"crypto/rand"
	"errors"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestBackupRecordOpensForItsHoldersAndThePhrase(t *testing.T) {
	alice := newPerson(t, 1, testStart)
	first, kiosk := alice.devices[0], alice.link("kiosk", testStart)
	want := BackupRecord{Summary: []byte("summary"), Holders: []ident.DeviceID{first.device}, Index: []byte("index")}
	body, err := first.SealBackup(rand.Reader, want)
	if err != nil {
		t.Fatal(err)
	}
	alice.rotate(first, Rotation{}, testStart)
	for name, c := range map[string]struct {
		reader *State
		root   *Root
		index  string
	}{
		"a holder, after a rotation": {first, nil, "index"},
		"another device":             {kiosk, nil, ""},
		"the phrase":                 {kiosk, alice.root(), "index"},
	} {
		got, err := c.reader.OpenBackup(body, c.root)
		if err != nil || string(got.Summary) != "summary" || string(got.Index) != c.index ||
			!slices.Equal(got.Holders, want.Holders) {
			t.Errorf("%s: got %+v, %v, want the index %q", name, got, err, c.index)
		}
	}
	bob := newPerson(t, 2, testStart)
	if _, err := bob.devices[0].OpenBackup(body, nil); !errors.Is(err, fault.Corrupt) {
		t.Errorf("another account: got %v, want corrupt", err)
	}
	if _, err := first.OpenBackup(body, bob.root()); !errors.Is(err, fault.Corrupt) {
		t.Errorf("another phrase: got %v, want corrupt", err)
	}
	body[0]++
	if _, err := first.OpenBackup(body, nil); !errors.Is(err, fault.ErrVersion) {
		t.Errorf("a later version: got %v, want a version mismatch", err)
	}
}

// Every device of the account has the outer key, so the input is what lies under it.
func FuzzOpenBackup(f *testing.F) {
	alice := newPerson(f, 1, testStart)
	s, root := alice.devices[0], alice.root()
	body, err := s.SealBackup(rand.Reader, BackupRecord{Holders: []ident.DeviceID{s.device}, Index: []byte("index")})
	if err != nil {
		f.Fatal(err)
	}
	outer, aad := s.backupContext()
	plain, err := openBytes("open", outer, aad, body[1:])
	if err != nil {
		f.Fatal(err)
	}
	f.Add(plain)
	f.Fuzz(func(t *testing.T, plain []byte) {
		sealed, err := sealBytes(rand.Reader, outer, aad, plain)
		if err != nil {
			t.Fatal(err)
		}
		for _, root := range []*Root{nil, root} {
			r, err := s.OpenBackup(append([]byte{formatVersion}, sealed...), root)
			if err == nil && r.Index != nil && string(r.Index) != "index" {
				t.Errorf("got the index %q, which nobody sealed", r.Index)
			}
		}
	})
}
