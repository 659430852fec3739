package masterkey

import (
	"bytes"
	"errors"
	"slices"
	"testing"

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

// Earlier releases derived the key from another form of the password than its text.
func TestPasswordsOfEarlierReleasesOpen(t *testing.T) {
	testenv.Slow(t)
	key := private.KeyOf([private.Size]byte{1})
	b := lock(key, "another", "")
	head, master := b[:lockedHead], key.Reveal()
	nonce := b[lockedHead : lockedHead+24]
	for form, passwords := range map[string][]string{
		"\ufeffcafé":             {"\ufeffcafé", "cafe\u0301"}, // 0.2, from a file with a byte order mark
		"café":                   {"caf\xe9\r\n", "café\n"},    // 0.7, from Windows-1252
		"p\x00w\x00\r\x00\n\x00": {"pw\n"},                     // 0.7, from unmarked UTF-16
	} {
		old := wrapper(form, b[10:10+saltSize], usualCost).Seal(slices.Concat(head, nonce), nonce, master[:],
			append([]byte(lockedLabel), head...))
		for _, password := range passwords {
			if got, err := unlock(old, password); err != nil || got.Reveal() != master {
				t.Errorf("%q for a key from %q: got %v, want the key", password, form, err)
			}
		}
	}
}
