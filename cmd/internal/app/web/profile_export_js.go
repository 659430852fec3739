package main

import (
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall/js"

	"filippo.io/age"
	"golang.org/x/crypto/chacha20poly1305"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/input"
)

// exportKeys implements webui.ExportKeys.
type exportKeys struct{}

func (exportKeys) Recipient(secret string) (age.Recipient, error) {
	return passphrase(input.Password(secret)), nil
}

func (exportKeys) Identities(secret string) (ids []age.Identity, err error) {
	for _, form := range input.Spellings(secret) {
		ids = append(ids, passphrase(form))
	}
	return ids, nil
}

// A passphrase is the recipient and identity of https://age-encryption.org/v1#the-scrypt-recipient-type. Those of
// package age would run scrypt in this worker, which takes seconds and 256 MiB that it would never return.
type passphrase string

const (
	stanzaType    = "scrypt"
	saltLabel     = "age-encryption.org/v1/scrypt"
	saltSize      = 16
	workFactor    = 18 // age's default, as a logarithm
	maxWorkFactor = 20 // as in sessionctl
)

var zeroNonce [chacha20poly1305.NonceSize]byte // each key is used once

func (p passphrase) Wrap(fileKey []byte) ([]*age.Stanza, error) {
	salt := make([]byte, saltSize)
	rand.Read(salt)
	aead, err := p.cipher(salt, workFactor)
	if err != nil {
		return nil, err
	}
	args := []string{base64.RawStdEncoding.EncodeToString(salt), strconv.Itoa(workFactor)}
	return []*age.Stanza{{Type: stanzaType, Args: args, Body: aead.Seal(nil, zeroNonce[:], fileKey, nil)}}, nil
}

func (p passphrase) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	if len(stanzas) != 1 || stanzas[0].Type != stanzaType || len(stanzas[0].Args) != 2 {
		return nil, age.ErrIncorrectIdentity
	}
	salt, saltErr := base64.RawStdEncoding.DecodeString(stanzas[0].Args[0])
	factor, err := strconv.Atoi(stanzas[0].Args[1])
	if saltErr != nil || len(salt) != saltSize || err != nil || factor < 1 || factor > maxWorkFactor {
		return nil, errors.New("invalid scrypt parameters")
	}
	aead, err := p.cipher(salt, factor)
	if err != nil {
		return nil, err
	}
	fileKey, err := aead.Open(nil, zeroNonce[:], stanzas[0].Body, nil)
	if err != nil {
		return nil, age.ErrIncorrectIdentity
	}
	return fileKey, nil
}

// cipher derives the key in the second worker.
func (p passphrase) cipher(salt []byte, factor int) (cipher.AEAD, error) {
	args := []any{toJS([]byte(p)), toJS(append([]byte(saltLabel), salt...)), 1 << factor, 8, 1, chacha20poly1305.KeySize}
	key, err := await(js.Global().Call("grind", "scrypt", args))
	if err != nil || !key.Truthy() {
		return nil, fault.New(fault.Limited, "", "this device has too little free memory for the passphrase")
	}
	return chacha20poly1305.New(fromJS(key))
}

// removeInterruptedCopies deletes the copies of a profile that a killed export or import has left in dir.
func removeInterruptedCopies(dir string) {
	left, _ := filepath.Glob(filepath.Join(dir, ".??port-*")) // the pattern is valid
	for _, path := range left {
		_ = os.RemoveAll(path) // the next start tries again
	}
}
