package repair

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/client/internal/masterkey"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/internal/fault"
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
	dir := t.TempDir()
	p, err := profile.Make(dir, "")
	ok(t, err)
	ok(t, p.SetStage(profile.StageReady))
	ok(t, p.Close())
	opens := func(password string) error {
		t.Helper()
		p, err := profile.Open(dir, password)
		if err != nil {
			return err
		}
		if s, err := p.Stage(); s != profile.StageReady {
			t.Errorf("stage %q, %v: want what was written before", s, err)
		}
		return p.Close()
	}
	wants := func(when string) {
		t.Helper()
		var locked *masterkey.Locked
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
	ok(t, profile.SetPassword(dir, "", "secret", "entry"))
	wants("password set")
	ok(t, os.WriteFile(key, make([]byte, 73), 0o600))
	wants("the old key overwritten, not removed yet")
	ok(t, os.WriteFile(key, plain, 0o600))
	ok(t, opens("")) // neither step after the first was done, or the last one of a removal
	ok(t, profile.SetPassword(dir, "", "secret", "entry"))
	if _, err := Profile(dir, ""); !errors.Is(err, fault.Denied) {
		t.Errorf("repair without the password: got %v, want denied", err)
	}
	if r, err := Profile(dir, "secret"); err != nil || len(r.Damaged) > 0 {
		t.Errorf("repair: got %+v, %v, want no damage", r, err)
	}
	ok(t, profile.SetPassword(dir, "secret", "", ""))
	ok(t, opens(""))
}
