package callwire

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"math"

	"github.com/pion/transport/v5/replaydetector"
	"golang.org/x/crypto/chacha20poly1305"
)

const (
	// MaxDatagram is the size of the largest datagram on any link. With IPv6 and UDP headers it fits through
	// PPPoE and WireGuard, and it carries a browser's video packet in one piece.
	MaxDatagram = 1350
	// MaxPayload is the size of the largest payload that relays carry.
	MaxPayload = 1290

	counterSize = 4
	// replayWindow is how many datagrams may overtake one that is still accepted.
	replayWindow = 1024
)

// Labels of the keys that are derived here.
const (
	labelTicket = "starling/v1/call-ticket\x00"
	labelLeg    = "starling/v1/call-leg\x00"
	labelTrunk  = "starling/v1/call-trunk\x00"
	labelTunnel = "starling/v1/call-tunnel\x00"
)

func derive(secret []byte, info string, size int) []byte {
	key, err := hkdf.Key(sha256.New, secret, nil, info, size)
	if err != nil {
		panic(err) // only for sizes above 8,160 bytes
	}
	return key
}

// A duplex encrypts numbered datagrams with one key for each direction, and rejects replays.
type duplex struct {
	out, in cipher.AEAD
	sent    uint32
	last    uint32 // the highest counter that may be sent
	seen    replaydetector.ReplayDetector
}

// newDuplex takes two keys, the initiator's first.
func newDuplex(keys []byte, initiator bool) duplex {
	const size = chacha20poly1305.KeySize
	first, _ := chacha20poly1305.New(keys[:size]) // fails only for other key sizes
	second, _ := chacha20poly1305.New(keys[size : 2*size])
	if !initiator {
		first, second = second, first
	}
	return duplex{out: first, in: second, last: math.MaxUint32, seen: replaydetector.New(replayWindow, math.MaxUint32)}
}

func nonceOf(counter []byte) []byte {
	return append(make([]byte, chacha20poly1305.NonceSize-counterSize, chacha20poly1305.NonceSize), counter...)
}

// seal returns header, a counter and the ciphertext. It returns nil once the counter is exhausted.
func (d *duplex) seal(header, plain []byte) []byte {
	if d.sent >= d.last {
		return nil
	}
	d.sent++
	b := make([]byte, 0, len(header)+counterSize+len(plain)+d.out.Overhead())
	b = binary.BigEndian.AppendUint32(append(b, header...), d.sent)
	return d.out.Seal(b, nonceOf(b[len(header):]), plain, header)
}

// open decrypts a datagram whose header has the given size. plain is nil unless it is authentic. fresh is
// false if its counter was seen before or is too old.
func (d *duplex) open(b []byte, header int) (plain []byte, counter uint32, fresh bool) {
	if len(b) <= header+counterSize+d.in.Overhead() || len(b) > MaxDatagram {
		return nil, 0, false
	}
	plain, err := d.in.Open(nil, nonceOf(b[header:header+counterSize]), b[header+counterSize:], b[:header])
	if err != nil {
		return nil, 0, false
	}
	counter = binary.BigEndian.Uint32(b[header:])
	accept, fresh := d.seen.Check(uint64(counter))
	if fresh {
		accept()
	}
	return plain, counter, fresh
}
