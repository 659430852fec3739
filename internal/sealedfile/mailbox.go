package sealedfile

import (
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"

	"github.com/starling-swarm/starling/internal/private"
)

// The chunks of a file are stored in one or more one-time mailboxes. The sender derives their keys from a
// separate seed, so that the file's key allows decryption but not modification or deletion.
const (
	labelMailbox   = "starling/v1/file-mailbox\x00"
	labelAuthority = "starling/v1/file-authority\x00"
)

// MailboxKey returns the key that signs the genesis of the file's mailbox i. Its public key is the mailbox ID.
func MailboxKey(seed private.Key, i int) private.SigningKey { return signer(seed, labelMailbox, i) }

// Authority returns the key that signs all requests after the genesis of the file's mailbox i.
func Authority(seed private.Key, i int) private.SigningKey { return signer(seed, labelAuthority, i) }

func signer(seed private.Key, label string, i int) private.SigningKey {
	s := seed.Reveal()
	b, err := hkdf.Key(sha256.New, s[:], nil, string(binary.BigEndian.AppendUint16([]byte(label), uint16(i))),
		private.Size)
	if err != nil {
		panic("sealedfile: hkdf: " + err.Error()) // only for outputs over 8,160 bytes
	}
	return private.KeyOf([private.Size]byte(b)).Signing()
}

// Stripe is the number of mailboxes across which consecutive chunks are striped, so that a sequential transfer
// uses several swarms and circuits.
const Stripe = 4

// MailboxOf returns the index of the mailbox that stores chunk i of a file of size bytes. The first Stripe
// mailboxes are filled round-robin, then the next ones; none gets more than an equal share of the chunks.
func MailboxOf(size uint64, i, mailboxes int) int {
	share := (Chunks(size) + mailboxes - 1) / mailboxes
	first := i / (share * Stripe) * Stripe
	return first + i%min(Stripe, mailboxes-first)
}

// ChunkKey returns the key of chunk i in namespace blobs.
func ChunkKey(i int) (k [16]byte) {
	binary.BigEndian.PutUint32(k[12:], uint32(i))
	return k
}
