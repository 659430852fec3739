package member

import (
	"encoding/binary"
	"encoding/json"

	"github.com/starling-swarm/starling/devicesync"
)

// A Codec converts the note of a task to its stored bytes and back. docs/internals/formats lists the encodings.
type Codec[T any] struct {
	Encode func(T) []byte
	Decode func([]byte) (note T, ok bool) // the zero value and false if the bytes are malformed
}

// None is the type of an empty note.
type None struct{}

// NumberCodec stores a number in 8 bytes. It reads any other length as 0.
func NumberCodec[T ~uint32 | ~uint64 | ~int64]() Codec[T] {
	return Codec[T]{
		Encode: func(n T) []byte { return devicesync.Uint(uint64(n)) },
		Decode: func(b []byte) (T, bool) { return T(devicesync.AsUint(b)), true },
	}
}

// FixedCodec stores a struct of exported integer fields in their order, big-endian.
func FixedCodec[T any]() Codec[T] {
	return Codec[T]{
		Encode: func(note T) []byte { return encoded(binary.Append(nil, binary.BigEndian, note)) },
		Decode: func(b []byte) (note T, ok bool) {
			if len(b) != binary.Size(note) {
				return note, false
			}
			_, err := binary.Decode(b, binary.BigEndian, &note)
			return note, err == nil
		},
	}
}

// JSONCodec stores a note as JSON, so the names of its fields must not change.
func JSONCodec[T any]() Codec[T] {
	return Codec[T]{
		Encode: func(note T) []byte { return encoded(json.Marshal(note)) },
		Decode: func(b []byte) (T, bool) {
			var note, zero T
			if json.Unmarshal(b, &note) != nil {
				return zero, false
			}
			return note, true
		},
	}
}

// encoded returns b. Only the type of a note can make its encoding fail, never its value, so an error is a bug.
func encoded(b []byte, err error) []byte {
	if err != nil {
		panic(err)
	}
	return b
}
