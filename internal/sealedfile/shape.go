package sealedfile

import (
	"encoding/binary"

	"golang.org/x/crypto/chacha20poly1305"
)

// Shape holds the properties of a chunk that a storage node can see.
type Shape struct {
	Key    [16]byte
	Length int // of the sealed chunk, in bytes
}

// IsChunk reports whether some file has a chunk of this shape. No other blob that clients store has one.
func (s Shape) IsChunk() bool {
	if [12]byte(s.Key[:]) != [12]byte{} || s.Length <= chacha20poly1305.Overhead || s.Length > SealedSize {
		return false
	}
	return s.Length == SealedSize || paddedFile(s.end()) == s.end()
}

// Exceeds reports whether only files of more than size bytes have a chunk of this shape.
func (s Shape) Exceeds(size uint64) bool {
	return s.IsChunk() && s.end() > paddedFile(min(size, MaxSize))
}

// end returns the offset in the padded file at which the chunk ends.
func (s Shape) end() uint64 {
	index := uint64(binary.BigEndian.Uint32(s.Key[12:]))
	return index*ChunkSize + uint64(s.Length-chacha20poly1305.Overhead)
}
