package hostile

import (
	"crypto/hpke"
	"encoding/binary"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Forged is a message in another account's name.
type Forged struct {
	From       ident.AccountID
	Generation ident.Generation // of the keys that it says it was written with
	ID         ident.MessageID
	SentAt     unixms.Time
	Body       []byte
}

// Seal encrypts the message to an account's day key, which everybody can read, without what would prove its
// sender (docs/internals/formats/envelopes.md, section 6). Errors: the record's key is none.
func (f Forged) Seal(to *account.EpochRecord) ([]byte, error) {
	const size, overhead = 1536, 1 + 1120 + 16
	key, err := hpke.MLKEM768X25519().NewPublicKey(to.Kem)
	if err != nil {
		return nil, err
	}
	info := append([]byte("starling/v1/dm\x00"), to.Account[:]...)
	info = binary.BigEndian.AppendUint32(info, uint32(to.G))
	info = binary.BigEndian.AppendUint32(info, to.Day)
	enc, sender, err := hpke.NewSender(key, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), info)
	if err != nil {
		return nil, err
	}
	plain := binary.BigEndian.AppendUint32(f.From[:], uint32(f.Generation))
	plain = append(plain, f.ID[:]...)
	plain = binary.BigEndian.AppendUint64(plain, uint64(f.SentAt))
	plain = binary.BigEndian.AppendUint32(plain, uint32(to.G))
	plain = append(plain, 0, 0) // no certificates
	plain = append(plain, byte(len(f.Body)>>16), byte(len(f.Body)>>8), byte(len(f.Body)))
	plain = append(plain, f.Body...)
	plain = append(plain, make([]byte, size-overhead-len(plain))...)
	sealed, err := sender.Seal([]byte{1}, plain)
	if err != nil {
		return nil, err
	}
	return append(append([]byte{1}, enc...), sealed...), nil
}
