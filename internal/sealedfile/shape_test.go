package sealedfile_test

import (
	"testing"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/sealedfile"
)

func TestShapeAcceptsEveryChunkWithinALimit(t *testing.T) {
	for size := uint64(0); size < 4<<30; size += size/37 + 1 {
		last := sealedfile.Chunks(size) - 1
		for _, i := range []int{0, last / 2, last} {
			s := sealedfile.Shape{Key: sealedfile.ChunkKey(i), Length: sealedfile.Length(size, i)}
			if !s.IsChunk() || s.Exceeds(size) {
				t.Fatalf("chunk %d of %d bytes: got IsChunk %t and Exceeds %t", i, size, s.IsChunk(), s.Exceeds(size))
			}
			if i == last && size > 1<<20 && !s.Exceeds(size*96/100) {
				t.Fatalf("a file of %d bytes passes a limit that is 4 %% lower", size)
			}
		}
	}
}

func TestOtherBlobsHaveNoChunksShape(t *testing.T) {
	refute := func(what string, index, length int) {
		if (sealedfile.Shape{Key: sealedfile.ChunkKey(index), Length: length}).IsChunk() {
			t.Errorf("%s of %d bytes at index %d counts as a file", what, length, index)
		}
	}
	for length := 1024; length <= envelope.MaxBody; length = sealedfile.Padded(length + 1) {
		for index := range 2048 {
			refute("history", index, length)
		}
	}
	refute("group link", 0, 1641)
	for extra := range 500 {
		refute("device's offer", 1, 2500+extra)
		refute("answer to an offer", 2, 1100+extra)
	}
}
