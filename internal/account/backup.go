package account

import (
	"bytes"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/binary"
	"io"
	"slices"

	"filippo.io/edwards25519"
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// BackupKey returns the key of the backup record in the vault.
func BackupKey() [envelope.KeySize]byte { return [envelope.KeySize]byte{0x05} }

// BackupCopies is the namespace of the backup record's copy.
const BackupCopies envelope.Namespace = 0xffff

// BackupRecord leads to the account's history backup (docs/internals/formats/devices.md, section 7.9).
type BackupRecord struct {
	Summary []byte           // every device of the account can read it
	Holders []ident.DeviceID // the devices that can read Index, as the phrase can
	Index   []byte           // nil if the reader cannot

	// Renewing has the devices whose slots also need the newest data key. OpenBackup leaves it empty.
	Renewing []ident.DeviceID
	// DataKey is the generation of that key, or 0 if no slot needs one. SealBackup ignores it.
	DataKey ident.Generation
}

// slotsVersion is that of slots which can need a data key.
const slotsVersion = 2

// indexNonce returns the nonce of an index, whose key is used only once. It names the data key of the slots, because
// the record's format has no field for that.
func indexNonce(gen ident.Generation) []byte {
	nonce := make([]byte, 24)
	nonce[0] = slotsVersion
	binary.BigEndian.PutUint32(nonce[1:], uint32(gen))
	return nonce
}

// dataKeyOf returns the generation that a sealed index names, or 0 if it has the random nonce of an earlier release.
func dataKeyOf(index []byte) ident.Generation {
	p := cryptobyte.String(index)
	var gen ident.Generation
	if !p.Skip(1) || !p.ReadUint32((*uint32)(&gen)) || !bytes.HasPrefix(index, indexNonce(gen)) {
		return 0
	}
	return gen
}

// backupOverhead is the length of a backup record without its padded plaintext.
const backupOverhead = 1 + 24 + 16

// backupContext returns the outer key of a backup record and its associated data. Only the account's devices and the
// phrase know the vault's public key, so nodes see nothing of the X25519 slots inside.
func (s *State) backupContext() (key [32]byte, aad []byte) {
	return derive(s.vaultPK, labelBackup), append([]byte(labelBackup), s.account[:]...)
}

// SealBackup encrypts r under a new key. Errors: Denied (this device is not part of the account), NotFound (a holder
// is not), Invalid (too long, or a holder's key is not valid), Internal (rng failed).
func (s *State) SealBackup(rng io.Reader, r BackupRecord) ([]byte, error) {
	if s.gen == nil || s.revoked || len(s.vault) == 0 {
		return nil, fault.New(fault.Denied, "seal backup record", "this device is not part of the account")
	}
	key, err := newSecret(rng)
	if err != nil {
		return nil, err
	}
	defer key.wipe()
	outer, aad := s.backupContext()
	wrap, err := boxSeal(s.vaultPK, aad, key.b[:])
	if err != nil {
		return nil, err
	}
	slots, err := s.backupSlots(rng, &key, r.Holders, r.Renewing)
	if err != nil {
		return nil, err
	}
	var dataKey ident.Generation
	if len(r.Renewing) > 0 {
		dataKey = s.VaultGen()
	}
	index, err := sealBytes(bytes.NewReader(indexNonce(dataKey)), key.b, aad, r.Index)
	if err != nil {
		return nil, err
	}
	var b cryptobyte.Builder
	b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(r.Summary) })
	b.AddBytes(wrap)
	b.AddBytes(slots)
	b.AddBytes(index)
	inner, err := b.Bytes()
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, "seal backup record", err)
	}
	plain, err := padded(nil, inner, backupOverhead)
	if err != nil {
		return nil, err
	}
	sealed, err := sealBytes(rng, outer, aad, plain)
	return append([]byte{formatVersion}, sealed...), err
}

// backupSlots encrypts key to the signing keys of devices, which keeps their siblings out. Those keys never change, so
// the slots of renewing devices also need the data key, which keeps old copies of the devices out.
func (s *State) backupSlots(rng io.Reader, key *secret, holders, renewing []ident.DeviceID) ([]byte, error) {
	const op = "seal backup record"
	seed, err := newSecret(rng)
	if err != nil {
		return nil, err
	}
	own := newDHKey(seed.b)
	public := own.public()
	out := append(public[:], byte(len(holders)))
	for _, id := range holders {
		i := slices.IndexFunc(s.devices, func(d Device) bool { return d.ID == id })
		if i < 0 {
			return nil, fault.New(fault.NotFound, op, "the account has no device %s", id)
		}
		point, err := new(edwards25519.Point).SetBytes(s.devices[i].sign[:])
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, op, err)
		}
		shared, err := own.exchange([32]byte(point.BytesMontgomery()))
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, op, err)
		}
		if slices.Contains(renewing, id) {
			shared = append(shared, s.vault[0].key.b[:]...)
		}
		slot := maskBackupKey(key.b, shared, public, id)
		out = slices.Concat(out, id[:], slot[:])
	}
	return out, nil
}

// maskBackupKey encrypts or decrypts a slot. The index that the key opens authenticates it.
func maskBackupKey(key [32]byte, shared []byte, ephemeral [32]byte, id ident.DeviceID) [32]byte {
	pad := derive(shared, labelBackupSlot, append(ephemeral[:], id[:]...)...)
	subtle.XORBytes(key[:], key[:], pad[:])
	return key
}

// OpenBackup decrypts a backup record with the phrase or, if root is nil, as this device. Errors: Corrupt; Invalid
// with fault.ErrVersion (a later release wrote it).
func (s *State) OpenBackup(body []byte, root *Root) (*BackupRecord, error) {
	const op = "open backup record"
	bad := fault.New(fault.Corrupt, op, "malformed")
	if len(body) == 0 || len(body) > MaxBlob {
		return nil, bad
	}
	if body[0] != formatVersion {
		return nil, fault.Mismatch(op, "it has version %d, want %d: upgrade this device", body[0], formatVersion)
	}
	outer, aad := s.backupContext()
	plain, err := openBytes(op, outer, aad, body[1:])
	if err != nil {
		return nil, err
	}
	inner, ok := unpadded(plain)
	p := cryptobyte.String(inner)
	var summary cryptobyte.String
	var wrap []byte
	var ephemeral [32]byte
	var n uint8
	if !ok || !p.ReadUint8LengthPrefixed(&summary) || !p.ReadBytes(&wrap, slotSize) || !p.CopyBytes(ephemeral[:]) ||
		!p.ReadUint8(&n) || n > MaxDevices {
		return nil, bad
	}
	r := &BackupRecord{Summary: summary, Holders: make([]ident.DeviceID, n)}
	var own *[32]byte
	for i := range r.Holders {
		var slot [32]byte
		if !p.CopyBytes(r.Holders[i][:]) || !p.CopyBytes(slot[:]) {
			return nil, bad
		}
		if r.Holders[i] == s.device {
			own = &slot
		}
	}
	r.DataKey = dataKeyOf(p)
	switch {
	case root != nil:
		vault := root.vaultKey()
		key, err := vault.open(aad, wrap)
		if err != nil || len(key) != 32 {
			return nil, bad
		}
		r.Index, err = openBytes(op, [32]byte(key), aad, p)
		return r, err
	case own != nil:
		for _, key := range s.openBackupSlot(*own, ephemeral, r.DataKey) {
			if index, err := openBytes(op, key, aad, p); err == nil {
				r.Index = index
			}
		}
	}
	return r, nil
}

// openBackupSlot returns the keys that this device's slot may hold. Its writer may not have known that the device renews.
func (s *State) openBackupSlot(slot, ephemeral [32]byte, dataKey ident.Generation) [][32]byte {
	seed := s.sign.seed()
	scalar := sha512.Sum512(seed[:]) // as Ed25519 derives it
	own := newDHKey([32]byte(scalar[:32]))
	shared, err := own.exchange(ephemeral)
	if err != nil {
		return nil
	}
	keys := [][32]byte{maskBackupKey(slot, shared, ephemeral, s.device)}
	if k := s.vaultEntry(dataKey); k != nil && !isMask(*k) {
		keys = append(keys, maskBackupKey(slot, append(shared, k.key.b[:]...), ephemeral, s.device))
	}
	return keys
}
