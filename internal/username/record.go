package username

import (
	"io"
	"slices"
	"time"

	"golang.org/x/crypto/chacha20poly1305"
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Life is how long a record is valid. Nodes keep it 30 days longer, in which only its holder can replace it.
const Life = 365 * 24 * time.Hour

const recordVersion = 1

// Record says that an account holds a name.
type Record struct {
	Name      Name // as it was claimed
	Account   ident.AccountID
	Authority [32]byte // the key that controls the name's mailbox
	Until     unixms.Time
	Vouch     [account.VouchSize]byte // the account's signature over Statement
}

// fields returns version u8 | name, padded with zeros to 32 | account 33 | authority 32 | until u64. All
// records have one size, so that nodes do not learn the length of a name.
func (r *Record) fields() []byte {
	var name [MaxLength]byte
	copy(name[:], r.Name)
	var b cryptobyte.Builder
	b.AddUint8(recordVersion)
	b.AddBytes(name[:])
	b.AddBytes(r.Account[:])
	b.AddBytes(r.Authority[:])
	b.AddUint64(uint64(r.Until))
	return b.BytesOrPanic()
}

// Statement returns the bytes that the account signs. They include the mailbox, and thereby the cluster.
func (k *Keys) Statement(r *Record) []byte {
	return slices.Concat([]byte(labelRecord), k.Mailbox[:], r.fields())
}

// Seal encrypts r. Errors: Internal (rng failed).
func (k *Keys) Seal(rng io.Reader, r *Record) ([]byte, error) {
	nonce := make([]byte, chacha20poly1305.NonceSizeX)
	if _, err := io.ReadFull(rng, nonce); err != nil {
		return nil, fault.Wrap(fault.Internal, "encrypt username record", err)
	}
	key := k.record.Reveal()
	aead, _ := chacha20poly1305.NewX(key[:]) // fails only for another key size
	return aead.Seal(nonce, nonce, append(r.fields(), r.Vouch[:]...), nil), nil
}

// Open decrypts and decodes a record. Everybody who knows the name can make one that opens, so the caller
// must check its Vouch. Errors: Corrupt.
func (k *Keys) Open(sealed []byte) (*Record, error) {
	if len(sealed) >= chacha20poly1305.NonceSizeX {
		key := k.record.Reveal()
		aead, _ := chacha20poly1305.NewX(key[:])
		plain, err := aead.Open(nil, sealed[:aead.NonceSize()], sealed[aead.NonceSize():], nil)
		if r, ok := decodeRecord(plain); err == nil && ok && r.Name.Skeleton() == k.skeleton {
			return r, nil
		}
	}
	return nil, fault.New(fault.Corrupt, "read username record", "it is malformed, or of a later version")
}

func decodeRecord(b []byte) (*Record, bool) {
	s := cryptobyte.String(b)
	r := new(Record)
	var version uint8
	var name []byte
	var until uint64
	if !s.ReadUint8(&version) || version != recordVersion || !s.ReadBytes(&name, MaxLength) ||
		!s.CopyBytes(r.Account[:]) || !s.CopyBytes(r.Authority[:]) || !s.ReadUint64(&until) ||
		until > 1<<47 ||
		!s.CopyBytes(r.Vouch[:]) || !s.Empty() {
		return nil, false
	}
	for len(name) > 0 && name[len(name)-1] == 0 {
		name = name[:len(name)-1]
	}
	parsed, err := Parse(string(name))
	r.Name, r.Until = parsed, unixms.Time(until)
	return r, err == nil && string(parsed) == string(name) && account.CheckID(r.Account) == nil
}

// Verify checks the account's signature on r against the account's certificate log. A signature stays valid
// after the account's keys change, so that a name resolves without interruption. Errors: those of
// account.Chain.CheckVouch.
func (k *Keys) Verify(r *Record, log []account.LoggedCert) error {
	g, err := account.VouchGeneration(r.Vouch[:])
	if err != nil {
		return err
	}
	later := func(l account.LoggedCert) bool { return l.Cert.G > g }
	chain, err := account.ChainOfLog(r.Account, slices.DeleteFunc(slices.Clone(log), later))
	if err != nil {
		return err
	}
	return chain.CheckVouch(k.Statement(r), r.Vouch[:])
}
