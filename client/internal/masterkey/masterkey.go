// Package masterkey stores the key from which the keys of a profile's files derive, with or without a password. Layout:
// docs/internals/formats/profile.md, section 10.
//
// The caller holds the profile's lock while it changes the key's files.
package masterkey

import (
	"bytes"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/client/internal/secrets"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
)

// The names of the key's file in a profile's directory.
const (
	PlainFile  = "key"
	LockedFile = "key.locked" // encrypted with a password
	// RescueFile has it sealed to the recovery phrase while the password is in the system keyring, which can be reset.
	RescueFile = "key.rescue"
)

const (
	labelStoreKey   = "starling/v1/client-store\x00"
	labelSecretsKey = "starling/v1/client-secrets-key\x00"
)

// FileKeys are the keys that encrypt a profile's files.
type FileKeys struct{ Store, Secrets private.Key }

// Derive returns the keys of a profile's files.
func Derive(master private.Key) FileKeys {
	return FileKeys{Store: derive(master, labelStoreKey), Secrets: derive(master, labelSecretsKey)}
}

// keyCheckSize is the length of the truncated SHA-256 that follows the master key. Older key files lack it.
const keyCheckSize = 8

// Read returns the master key in dir, or false if there is none. If an interrupted change of the password left both files, the
// unencrypted one takes precedence. Errors: Locked, Corrupt, Internal.
func Read(dir, password string) (key private.Key, found bool, err error) {
	const op = "open profile"
	b, err := os.ReadFile(filepath.Join(dir, PlainFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return key, false, fault.Wrap(fault.Internal, op, err)
	}
	hasPlain := err == nil
	if hasPlain {
		if key, err = decodeKey(b); err == nil {
			return key, true, nil
		}
	}
	locked, lerr := os.ReadFile(filepath.Join(dir, LockedFile))
	switch {
	case lerr == nil:
		key, err = unlock(locked, password)
		return key, true, err
	case !errors.Is(lerr, fs.ErrNotExist):
		return key, false, fault.Wrap(fault.Internal, op, lerr)
	case hasPlain:
		return key, true, err
	}
	return key, false, nil
}

// Generate makes a master key, and stores it in dir without a password. Errors: Internal.
func Generate(dir string) (private.Key, error) {
	key, err := private.Draw(rand.Reader)
	if err != nil {
		return key, err
	}
	return key, writeKey(dir, key)
}

// Protect stores the master key of dir with a password, or without one if password is "". entry names the password's entry in the
// system keyring, or is "" if the user types it. The change is atomic across crashes. Errors: Internal.
func Protect(dir string, key private.Key, password, entry string) error {
	locked := filepath.Join(dir, LockedFile)
	if password == "" {
		if err := writeKey(dir, key); err != nil {
			return err
		}
		if err := os.Remove(locked); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fault.Wrap(fault.Internal, "remove password", err)
		}
		return nil
	}
	if err := safefile.Replace(locked, lock(key, password, entry)); err != nil {
		return fault.Wrap(fault.Internal, "set password", err)
	}
	return RemovePlain(dir)
}

// RemovePlain removes the unencrypted key, so that only LockedFile is left. Errors: Internal.
func RemovePlain(dir string) error {
	return secrets.New(filepath.Join(dir, PlainFile), private.Key{}).Remove() // overwritten first
}

// ReadLock describes LockedFile, even if PlainFile takes precedence. It returns nil if there is none. Errors: Corrupt, Internal.
func ReadLock(dir string) (*Locked, error) {
	b, err := os.ReadFile(filepath.Join(dir, LockedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "open profile", err)
	}
	_, err = unlock(b, "")
	if locked, ok := errors.AsType[*Locked](err); ok {
		return locked, nil
	}
	return nil, err
}

// writeKey stores the master key without a password.
func writeKey(dir string, key private.Key) error {
	if err := safefile.Replace(filepath.Join(dir, PlainFile), Encode(key)); err != nil {
		return fault.Wrap(fault.Internal, "write key", err)
	}
	return nil
}

// Encode returns the contents of PlainFile.
func Encode(key private.Key) []byte {
	b := key.Reveal()
	sum := sha256.Sum256(b[:])
	return append(b[:], sum[:keyCheckSize]...)
}

func decodeKey(b []byte) (key private.Key, err error) {
	const op = "open profile"
	if len(b) != private.Size && len(b) != private.Size+keyCheckSize {
		return key, fault.New(fault.Corrupt, op, "the file has %d bytes, want %d", len(b),
			private.Size+keyCheckSize)
	}
	master := [private.Size]byte(b[:private.Size])
	if sum := sha256.Sum256(master[:]); !bytes.HasPrefix(sum[:], b[private.Size:]) {
		return key, fault.New(fault.Corrupt, op, "checksum mismatch")
	}
	return private.KeyOf(master), nil
}

func derive(master private.Key, label string) private.Key {
	var out [private.Size]byte
	m := master.Reveal()
	b, err := hkdf.Key(sha256.New, m[:], nil, label, len(out))
	if err != nil {
		panic(err) // only for outputs over 8,160 bytes
	}
	copy(out[:], b)
	return private.KeyOf(out)
}

// LockOf returns how the master key in dir is locked, or nil if it is not.
func LockOf(dir string) *Locked {
	key, _, err := Read(dir, "")
	key.Wipe()
	locked, _ := errors.AsType[*Locked](err)
	return locked
}
