// Package grind runs the client's long computations: Argon2 and proofs of work.
//
// WebAssembly has one thread, which Go cannot preempt, and never returns memory. In a browser these functions
// therefore run in a worker of their own (cmd/internal/app/web/grinder), and block only their caller. The rest
// of the client shares the thread: see Gate and Yield.
package grind

import (
	"golang.org/x/crypto/argon2"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// IDKey is argon2.IDKey.
func IDKey(password, salt []byte, passes, kib uint32, lanes uint8, size uint32) []byte {
	if key := offload("argon2", password, salt, passes, kib, lanes, size); key != nil {
		return key
	}
	return argon2.IDKey(password, salt, passes, kib, lanes, size)
}

// quickBits is the highest difficulty that takes less time than starting a worker.
const quickBits = 14

// Stamp is envelope.SolveStamp.
func Stamp(m ident.MailboxID, h envelope.Hash, now unixms.Time, bits uint8) []byte {
	if bits > quickBits {
		if stamp := offload("stamp", m[:], h[:], int64(now), bits); stamp != nil {
			return stamp
		}
	}
	return envelope.SolveStamp(m, h, now, bits)
}
