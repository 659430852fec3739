package catalog

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

var (
	someObject = Object{Era: 7, Volume: 1, Size: 300, Key: [32]byte{1}}
	someIndex  = Index{Eras: []Era{{ID: 7, Seed: [32]byte{2}, Volumes: 2}}, Pages: []Object{someObject}}
	somePage   = []Entry{{Kind: Part, Object: someObject, From: 5, To: End, Subject: [16]byte{3}, Messages: 4}}
	someState  = Summary{On: true, Switched: 1, Saved: 2, Writer: ident.DeviceID{3}, From: 4, At: 5, Messages: 6,
		Files: 7, Bytes: 8, MessagesLeft: 9, FilesLeft: 10, FilesAbsent: 11}
)

// Backups outlast releases, so neither the encodings nor the derivations may change.
func TestFormatIsFrozen(t *testing.T) {
	mailbox, authority := someIndex.Eras[0].Keys(1)
	mailboxKey, authorityKey, chunkKey := mailbox.Public(), authority.Public(), someObject.ChunkKey(0)
	sum := sha256.Sum256(slices.Concat(someState.Encode(), someIndex.Encode(), EncodePage(somePage), mailboxKey[:],
		authorityKey[:], chunkKey[:], someObject.Seal(make([]byte, someObject.Size), 0)))
	if got, want := fmt.Sprintf("%x", sum[:16]), "b98f581b90309863151b72a2ec90f74f"; got != want {
		t.Errorf("got the digest %s, want %s", got, want)
	}
}

func TestChunksOpenOnlyInTheirPlace(t *testing.T) {
	for _, o := range []Object{{Size: 1}, {Size: smallChunk}, {Size: smallChunk + 1}, {Size: ExtentSize, Bulk: true}} {
		data, got := bytes.Repeat([]byte("abcdefg"), int(o.Size))[:o.Size], make([]byte, o.Size)
		other := o
		other.Key[0]++
		for i := range o.Chunks() {
			chunk := o.Seal(data, i)
			if err := o.Open(got, i, chunk); err != nil {
				t.Fatal(err)
			}
			if other.Open(got, i, chunk) == nil || i > 0 && o.Open(got, i-1, chunk) == nil {
				t.Errorf("size %d: chunk %d opens in another place", o.Size, i)
			}
		}
		if !bytes.Equal(got, data) {
			t.Errorf("size %d: the data changed", o.Size)
		}
	}
}

func TestLaterSummaryAsksForAnUpgrade(t *testing.T) {
	if _, err := DecodeSummary([]byte{version + 1}); !errors.Is(err, fault.ErrVersion) {
		t.Errorf("got %v, want a version mismatch", err)
	}
}

func FuzzDecodeSummary(f *testing.F) {
	f.Add(someState.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := DecodeSummary(b); err == nil {
			if again, err := DecodeSummary(s.Encode()); err != nil || again != s {
				t.Errorf("got %+v, %v, want %+v", again, err, s)
			}
		}
	})
}

func FuzzDecodeIndex(f *testing.F) {
	f.Add(someIndex.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if x, err := DecodeIndex(b); err == nil {
			if again, err := DecodeIndex(x.Encode()); err != nil || !reflect.DeepEqual(again, x) {
				t.Errorf("the index changes when it is encoded again: %v", err)
			}
		}
	})
}

func FuzzDecodePage(f *testing.F) {
	f.Add(EncodePage(somePage))
	f.Fuzz(func(t *testing.T, b []byte) {
		if page, err := DecodePage(b); err == nil {
			if again, err := DecodePage(EncodePage(page)); err != nil || !slices.Equal(again, page) {
				t.Errorf("the page changes when it is encoded again: %v", err)
			}
		}
	})
}

func FuzzDecompress(f *testing.F) {
	var c Compressor
	f.Add(c.Compress([]byte("records")))
	f.Fuzz(func(t *testing.T, b []byte) {
		if records, err := Decompress(b); err == nil {
			if again, err := Decompress(c.Compress(records)); err != nil || !bytes.Equal(again, records) {
				t.Errorf("the records change when they are compressed again: %v", err)
			}
		}
	})
}
