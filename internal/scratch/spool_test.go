package scratch

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

func TestSpoolReturnsWhatWasWrittenAndStoresNoPlaintext(t *testing.T) {
	want := bytes.Repeat([]byte("secret!"), inMemory/3)
	s := &Spool{Max: int64(len(want))}
	defer s.Close()
	for part := range slices.Chunk(want, 1001) {
		if _, err := s.Write(part); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Write([]byte{0}); !errors.Is(err, fault.Limited) {
		t.Errorf("past the limit: got %v, want Limited", err)
	}
	if got, err := io.ReadAll(s); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes, %v; want the %d written", len(got), err, len(want))
	}
	part := make([]byte, 100)
	for _, at := range []int{inMemory - 5, inMemory + 21} {
		if _, err := s.ReadAt(part, int64(at)); err != nil || !bytes.Equal(part, want[at:at+100]) {
			t.Errorf("at %d: got %q, %v", at, part, err)
		}
	}
	if _, err := s.file.ReadAt(part, 0); err != nil || bytes.Contains(part, []byte("secret")) {
		t.Errorf("the file holds %q, %v; want ciphertext", part, err)
	}
}
