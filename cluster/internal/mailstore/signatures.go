package mailstore

import (
	"bytes"
	"sync"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// Signatures verifies requests before they enter the log and caches the result until they are applied, so
// that a replica verifies each signature once. The zero value is ready, and safe for concurrent use.
type Signatures struct {
	mu sync.Mutex
	// Unstamped commands, split by cacheKey. When younger exceeds signaturesKept it replaces older, so that
	// commands that are never applied are eventually dropped.
	younger, older map[string][]byte
	size           int
}

// signaturesKept is the size of one cache generation, in bytes of commands.
const signaturesKept = 8 << 20

// Check decodes a command and verifies it as statemachine.Check does. The caller must not change command
// afterwards. Errors: Invalid, Unauthenticated.
func (s *Signatures) Check(command []byte) (statemachine.Command, error) {
	c, signed, err := statemachine.Check(command)
	if err != nil || !signed {
		return c, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.younger == nil || s.size > signaturesKept {
		s.younger, s.older, s.size = make(map[string][]byte), s.younger, 0
	}
	head, rest := cacheKey(command)
	s.younger[string(head)] = rest
	s.size += len(command)
	return c, nil
}

// popVerified reports whether command passed Check, and forgets it.
func (s *Signatures) popVerified(command []byte) bool {
	if s == nil {
		return false
	}
	head, rest := cacheKey(command)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range []map[string][]byte{s.younger, s.older} {
		if checked, ok := m[string(head)]; ok && bytes.Equal(checked, rest) {
			delete(m, string(head))
			return true
		}
	}
	return false
}

// cacheKey splits the unstamped part of a command after its signature. The first part identifies the request.
func cacheKey(command []byte) (head, rest []byte) {
	const signed = 32 + 32 + 8 + 64 // node, circuit, time and signature
	p := statemachine.Unstamped(command)
	n := min(len(p), signed)
	return p[:n], p[n:]
}
