package store

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/starling-swarm/starling/internal/private"
)

// To SQLite, a truncated, damaged or missing log looks like a shorter one, so the database would silently
// roll back. Every writing transaction is therefore counted in the database, and the count is also stored in
// a separate file, the mark. A database with a lower count than its mark has lost data.
//
// The mark is written after the transaction and never synced, so at worst it lags.

const (
	markEnding = "-mark"
	markLabel  = "starling/v1/store-mark\x00"
	markSize   = 8 + 8 + bootSize
	bootSize   = 16
)

// mark is a lower bound on a database's transaction count.
type mark struct {
	commits uint64         // transactions
	durable uint64         // those that survive a power loss
	boot    [bootSize]byte // boot ID when commits was written: within one boot, none may be missing
}

// thisBoot returns an ID of the machine's current boot, or zero if it is unavailable.
func thisBoot() (boot [bootSize]byte) {
	if id, err := os.ReadFile("/proc/sys/kernel/random/boot_id"); err == nil {
		sum := sha256.Sum256(id)
		copy(boot[:], sum[:])
	}
	return boot
}

// least returns the minimum transaction count of a database with this mark.
func (m mark) least(boot [bootSize]byte) uint64 {
	if m.boot == boot && boot != [bootSize]byte{} {
		return max(m.commits, m.durable)
	}
	return m.durable
}

// encode returns commits u64 | durable u64 | boot 16, encrypted.
func (m mark) encode(key private.Key) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, markSize), m.commits)
	b = binary.BigEndian.AppendUint64(b, m.durable)
	return seal(key, markLabel, append(b, m.boot[:]...))
}

// decodeMark decodes a mark. ok is false for invalid input: a damaged mark imposes no bound.
func decodeMark(key private.Key, b []byte) (m mark, ok bool) {
	b = unseal(key, markLabel, b)
	if len(b) != markSize {
		return m, false
	}
	m.commits, m.durable = binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])
	copy(m.boot[:], b[16:])
	return m, true
}

// besideVersion is the first byte of the database's sidecar files.
const besideVersion = 1

// seal returns version u8 | nonce 24 | XChaCha20-Poly1305(b), with the version and a label as additional
// data.
func seal(key private.Key, label string, b []byte) []byte {
	k := key.Reveal()
	aead, err := chacha20poly1305.NewX(k[:])
	if err != nil {
		panic(err) // the key has 32 bytes
	}
	out := make([]byte, 1+aead.NonceSize(), 1+aead.NonceSize()+len(b)+aead.Overhead())
	out[0] = besideVersion
	rand.Read(out[1:])
	return aead.Seal(out, out[1:], b, append([]byte(label), besideVersion))
}

// unseal decrypts the output of seal. It returns nil for invalid input.
func unseal(key private.Key, label string, b []byte) []byte {
	k := key.Reveal()
	aead, err := chacha20poly1305.NewX(k[:])
	if err != nil || len(b) < 1+aead.NonceSize() || b[0] != besideVersion {
		return nil
	}
	nonce, sealed := b[1:1+aead.NonceSize()], b[1+aead.NonceSize():]
	out, err := aead.Open(nil, nonce, sealed, append([]byte(label), besideVersion))
	if err != nil {
		return nil
	}
	return out
}

// markFile is the file that stores a mark.
type markFile struct {
	path string
	key  private.Key
	f    *os.File
}

func (m *markFile) load() (mark, error) {
	b, err := os.ReadFile(m.path)
	if errors.Is(err, fs.ErrNotExist) {
		return mark{}, nil
	}
	found, _ := decodeMark(m.key, b)
	return found, err
}

// save writes a mark. On failure the previous one remains, which is a weaker bound.
func (m *markFile) save(now mark) {
	b := now.encode(m.key)
	if m.f == nil {
		f, err := os.OpenFile(m.path, os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			return
		}
		m.f = f
		_ = f.Truncate(int64(len(b))) // a damaged one may be longer
	}
	_, _ = m.f.WriteAt(b, 0)
}

func (m *markFile) close() {
	if m.f != nil {
		_ = m.f.Close()
	}
}
