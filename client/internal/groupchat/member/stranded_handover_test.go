package member

import (
	"bytes"
	"crypto/sha256"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestStateIsJoinedFromPartsInAnyOrder(t *testing.T) {
	source := rand.NewChaCha8([32]byte{1})
	whole, other := make([]byte, 2<<20), make([]byte, 3*statePart)
	source.Read(whole)
	source.Read(other)
	own := splitState(whole)
	parts := slices.Concat(own[1:], splitState(other), own[5:7])
	rand.New(source).Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })

	if got := joinState(parts, sha256.Sum256(whole)); got != nil {
		t.Errorf("without the first part: got %d bytes, want none", len(got))
	}
	if got := joinState(append(parts, own[0]), sha256.Sum256(whole)); !bytes.Equal(got, whole) {
		t.Errorf("with all parts: got %d bytes, want the %d that were split", len(got), len(whole))
	}
}
