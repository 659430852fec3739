package masterkey

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func FuzzUnlock(f *testing.F) {
	usualCost = cost{passes: 1, kib: 64, lanes: 1}
	whole := lock(private.KeyOf([private.Size]byte{1}), "secret", "entry")
	f.Add(whole)
	f.Fuzz(func(t *testing.T, b []byte) {
		_, err := unlock(b, "")
		var locked *core.Locked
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
