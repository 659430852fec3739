package core

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestPasswordIsWholeOrNot ends the setting and the removal of a password between any two of their steps: the
// profile opens as before, or as it should from then on.
func TestPasswordIsWholeOrNot(t *testing.T) {
	usualCost = cost{passes: 1, kib: 64, lanes: 1}
	dir := t.TempDir()
	p, err := MakeProfile(dir, "")
	ok(t, err)
	ok(t, p.SetStage(StageReady))
	ok(t, p.Close())
	opens := func(password string) error {
		t.Helper()
		p, err := OpenProfile(dir, password)
		if err != nil {
			return err
		}
		if s, err := p.Stage(); s != StageReady {
			t.Errorf("stage %q, %v: want what was written before", s, err)
		}
		return p.Close()
	}
	wants := func(when string) {
		t.Helper()
		var locked *Locked
		if err := opens(""); !errors.As(err, &locked) || locked.Wrong || locked.Entry != "entry" {
			t.Errorf("%s, no password: got %v, want it to be asked for", when, err)
		}
		if err := opens("other"); !errors.As(err, &locked) || !locked.Wrong || !errors.Is(err, fault.Denied) {
			t.Errorf("%s, another password: got %v, want it to be wrong", when, err)
		}
		ok(t, opens("secret"))
	}
	key := filepath.Join(dir, "key")
	plain, err := os.ReadFile(key)
	ok(t, err)
	ok(t, SetPassword(dir, "", "secret", "entry"))
	wants("password set")
	ok(t, os.WriteFile(key, make([]byte, 73), 0o600))
	wants("the old key overwritten, not removed yet")
	ok(t, os.WriteFile(key, plain, 0o600))
	ok(t, opens("")) // neither step after the first was done, or the last one of a removal
	ok(t, SetPassword(dir, "", "secret", "entry"))
	if _, err := RepairProfile(dir, ""); !errors.Is(err, fault.Denied) {
		t.Errorf("repair without the password: got %v, want denied", err)
	}
	if r, err := RepairProfile(dir, "secret"); err != nil || len(r.Damaged) > 0 {
		t.Errorf("repair: got %+v, %v, want no damage", r, err)
	}
	ok(t, SetPassword(dir, "secret", "", ""))
	ok(t, opens(""))
}

func FuzzUnlock(f *testing.F) {
	usualCost = cost{passes: 1, kib: 64, lanes: 1}
	whole := lock(private.KeyOf([private.Size]byte{1}), "secret", "entry")
	f.Add(whole)
	f.Fuzz(func(t *testing.T, b []byte) {
		_, err := unlock(b, "")
		var locked *Locked
		if !errors.As(err, &locked) && !errors.Is(err, fault.Corrupt) {
			t.Fatalf("got %v, want locked or corrupt", err)
		}
		if len(b) == len(whole) && bytes.Equal(b[:lockedHead], whole[:lockedHead]) && !bytes.Equal(b, whole) {
			if _, err := unlock(b, "secret"); err == nil {
				t.Fatal("a changed file opens")
			}
		}
	})
}

// Releases that did not normalize passwords derived the key from the bytes of the file.
func TestPasswordsOfEarlierReleasesOpen(t *testing.T) {
	testenv.Slow(t)
	const saved, typed = "\ufeffcafé", "cafe\u0301"
	key := private.KeyOf([private.Size]byte{1})
	b := lock(key, "another", "")
	head, master := b[:lockedHead], key.Reveal()
	nonce := b[lockedHead : lockedHead+24]
	old := wrapper(saved, b[10:10+saltSize], usualCost).Seal(slices.Concat(head, nonce), nonce, master[:],
		append([]byte(lockedLabel), head...))
	for _, password := range []string{saved, typed} {
		if got, err := unlock(old, password); err != nil || got.Reveal() != master {
			t.Errorf("%q: got %v, want the key", password, err)
		}
	}
}
