package masterkey

import (
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/starling-swarm/starling/client/internal/grind"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/text/input"
)

// cost holds the Argon2id parameters. usualCost is the second recommendation of RFC 9106: 0.1 s and 64 MiB.
type cost struct {
	passes, kib uint32
	lanes       uint8
}

var usualCost = cost{passes: 3, kib: 64 << 10, lanes: 4}

// mostCost limits the parameters that a damaged file can demand.
var mostCost = cost{passes: 16, kib: 1 << 20, lanes: 16}

const (
	lockedVersion = 1
	saltSize      = 16
	// version u8, passes u32, KiB u32, lanes u8, salt, length of the entry's name u8
	lockedHead  = 1 + 4 + 4 + 1 + saltSize + 1
	lockedTail  = chacha20poly1305.NonceSizeX + private.Size + chacha20poly1305.Overhead
	lockedLabel = "starling/v1/client-locked-key\x00"
)

// lock returns the file contents for a master key encrypted with a password.
func lock(key private.Key, password, entry string) []byte {
	out := binary.BigEndian.AppendUint32([]byte{lockedVersion}, usualCost.passes)
	out = append(binary.BigEndian.AppendUint32(out, usualCost.kib), usualCost.lanes)
	salt := make([]byte, saltSize)
	rand.Read(salt)
	out = append(append(out, salt...), byte(len(entry)))
	head := append(out, entry...)
	nonce := make([]byte, chacha20poly1305.NonceSizeX)
	rand.Read(nonce)
	b := key.Reveal()
	return wrapper(input.Password(password), salt, usualCost).Seal(append(head, nonce...), nonce, b[:],
		append([]byte(lockedLabel), head...))
}

// unlock decrypts the output of lock. Errors: Locked, Corrupt.
func unlock(b []byte, password string) (key private.Key, err error) {
	bad := fault.New(fault.Corrupt, "open profile", "checksum mismatch")
	if len(b) < lockedHead || len(b) != lockedHead+int(b[lockedHead-1])+lockedTail || b[0] != lockedVersion {
		return key, bad
	}
	c := cost{passes: binary.BigEndian.Uint32(b[1:]), kib: binary.BigEndian.Uint32(b[5:]), lanes: b[9]}
	if c.passes < 1 || c.passes > mostCost.passes || c.kib > mostCost.kib || c.lanes < 1 ||
		c.lanes > mostCost.lanes {
		return key, bad
	}
	head, rest := b[:len(b)-lockedTail], b[len(b)-lockedTail:]
	entry := string(head[lockedHead:])
	if password == "" {
		return key, &Locked{Entry: entry}
	}
	nonce, sealed := rest[:chacha20poly1305.NonceSizeX], rest[chacha20poly1305.NonceSizeX:]
	for _, form := range input.Spellings(password) {
		master, err := wrapper(form, b[10:10+saltSize], c).Open(nil, nonce, sealed,
			append([]byte(lockedLabel), head...))
		if err == nil {
			return private.KeyOf([private.Size]byte(master)), nil
		}
	}
	return key, &Locked{Wrong: true, Entry: entry}
}

func wrapper(password string, salt []byte, c cost) cipher.AEAD {
	aead, err := chacha20poly1305.NewX(grind.IDKey([]byte(password), salt, c.passes, c.kib, c.lanes, 32))
	if err != nil {
		panic(err) // the key has 32 bytes
	}
	return aead
}

// Locked is the error for a profile that needs a password. Its kind is Denied.
type Locked struct {
	Wrong bool   // a wrong password was given
	Entry string // the password's entry in the system keyring; "": the user types it
}

func (e *Locked) Error() string {
	if e.Wrong {
		return "the password is wrong"
	}
	return "the profile has a password"
}

// Unwrap returns fault.Denied.
func (e *Locked) Unwrap() error { return fault.Denied }
