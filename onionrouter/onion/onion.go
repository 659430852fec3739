// Package onion implements the create packet and the cells that carry a request from a client to a swarm
// without any hop learning both ends. A node that is several hops of a path may still learn them.
// The package exists for Starling's own commands, and has no stable API.
//
// A client calls Build for a path and sends the packet. Each relay calls OpenCreate, forwards Create.Inner,
// and wraps the returning CREATED with Hop.SealCreated. Pending.Finish turns the answer into a Circuit.
// Fixed-size cells then travel both ways, through Circuit.Seal and Circuit.Open at the client, and
// Hop.Forward, Hop.Backward and Hop.SealOwn at a hop. A Message splits a body into cells, and a Reassembler
// joins them.
//
// The package does no I/O and keeps no replay state: the caller must drop create packets whose ReplayTag it
// has seen. Nothing is safe for concurrent use, but the two directions of a Hop or Circuit are independent.
// Randomness for keys and padding is an argument; crypto/hpke draws its own. Layouts, labels and the key
// schedule: docs/internals/formats/onion.md, section 2.
package onion

import (
	"time"

	"github.com/starling-swarm/starling/internal/fault"
)

// Version and Suite are the first bytes of every header. A hop rejects other values.
const (
	Version = 1
	Suite   = 1 // MLKEM768-X25519, HKDF-SHA256, AES-256-GCM
)

// Hops is the number of hops of a circuit: guard, middle, exit and storage node.
const Hops = 4

// Sizes in bytes.
const (
	CellSize    = 2_048  // a MSG cell, and a CREATED, on every link
	BulkSize    = 16_368 // a BULK cell: with its headers it fits one HTTP/2 frame and one TLS record
	CreateSize  = 6_144  // a create packet, on every link
	PublicSize  = 1_216  // an onion key
	SeedSize    = 32     // its private half
	PayloadSize = CellSize - Hops*layerOverhead
	DataSize    = PayloadSize - payloadHeader // data of one MSG cell: 1,974
	TagSize     = 32                          // a circuit tag

	gcmTag        = 16
	layerOverhead = 1 + gcmTag
	payloadHeader = 6
	encSize       = 1_120
	solSize       = 8
	headerSize    = 128
	createLayer   = solSize + encSize + gcmTag + headerSize // 1,272
	shareSize     = 32
	createdPlain  = 1 + 8 + 32                        // status, time, digest
	createdLayer  = shareSize + createdPlain + gcmTag // 89
)

// Class is the kind of cells that a circuit carries, which fixes their size. The zero value counts as MSG.
type Class uint8

const (
	MSG  Class = 1 // requests, pushes, acknowledgements
	Bulk Class = 2 // files
)

// CellSize returns the bytes of a cell on every link.
func (c Class) CellSize() int {
	if c == Bulk {
		return BulkSize
	}
	return CellSize
}

// dataSize returns how many bytes of a message fit into one cell.
func (c Class) dataSize() int { return c.CellSize() - Hops*layerOverhead - payloadHeader }

// MaxEarly bounds the early count of a header, MaxLifetime a circuit's life.
const (
	MaxEarly    = 8
	MaxLifetime = 24 * time.Hour
)

// BucketSeconds is the length of the time bucket that a create packet names.
const BucketSeconds = 300

// BucketOf returns the time bucket that contains t.
func BucketOf(t time.Time) uint32 { return uint32(t.Unix() / BucketSeconds) }

// Labels of everything that is hashed, derived or sealed here.
const (
	labelCreate   = "starling/v1/onion-create\x00"
	labelReplay   = "starling/v1/onion-replay\x00"
	labelTag      = "starling/v1/onion-tag\x00"
	labelExport   = "starling/v1/onion-export\x00"
	labelForward  = "starling/v1/onion-forward\x00"
	labelBackward = "starling/v1/onion-backward\x00"
	labelEarly    = "starling/v1/onion-early\x00"
	labelRatchet  = "starling/v1/onion-ratchet\x00"
)

// layerSize returns the bytes of hop j's layer in a cell of the given size.
func layerSize(cell, hop int) int { return cell - layerOverhead*(hop-1) }

// createSize returns the bytes of CREATE_j, createdSize those of CREATED_j.
func createSize(hop int) int  { return createLayer * (Hops + 1 - hop) }
func createdSize(hop int) int { return CellSize - createdLayer*(hop-1) }

// allZero reports whether b holds zero bytes only.
func allZero(b []byte) bool {
	var v byte
	for _, c := range b {
		v |= c
	}
	return v == 0
}

func invalid(op, format string, args ...any) error {
	return fault.New(fault.Invalid, op, format, args...)
}
