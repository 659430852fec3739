package storetest

import (
	"crypto/ed25519"
	"crypto/sha512"
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Account owns a mailbox: it holds the mailbox key and one authority key for each generation.
type Account struct {
	seed    string
	mailbox ed25519.PrivateKey
}

// NewAccount returns the account of a seed. Equal seeds give equal accounts.
func NewAccount(seed string) *Account {
	return &Account{seed: seed, mailbox: keyOf(seed + "/mailbox")}
}

// keys caches the results of keyOf. A suite requests a few keys thousands of times.
var keys sync.Map

func keyOf(seed string) ed25519.PrivateKey {
	if key, ok := keys.Load(seed); ok {
		return key.(ed25519.PrivateKey)
	}
	sum := sha512.Sum512_256([]byte(seed))
	key := ed25519.NewKeyFromSeed(sum[:])
	keys.Store(seed, key)
	return key
}

// Mailbox returns the mailbox's ID, which is its key.
func (a *Account) Mailbox() ident.MailboxID { return ident.MailboxID(public(a.mailbox)) }

// MailboxKey returns the key that signs genesis and recover.
func (a *Account) MailboxKey() ed25519.PrivateKey { return a.mailbox }

// Authority returns the authority key of a generation.
func (a *Account) Authority(generation int) ed25519.PrivateKey {
	return keyOf(fmt.Sprintf("%s/authority/%d", a.seed, generation))
}

// Access returns the n-th access key of the account.
func (a *Account) Access(n int) ed25519.PrivateKey {
	return keyOf(fmt.Sprintf("%s/access/%d", a.seed, n))
}

// AccessEntry returns the store that makes key an access key.
func AccessEntry(key ed25519.PrivateKey) envelope.Store {
	k := public(key)
	return envelope.Store{Namespace: envelope.Access, Key: envelope.AccessEntry(k), Body: k[:]}
}

func public(k ed25519.PrivateKey) [32]byte { return [32]byte(k.Public().(ed25519.PublicKey)) }

// Request returns a request to the mailbox, signed later by key; nil: unsigned.
func (a *Account) Request(key ed25519.PrivateKey, ops ...envelope.Op) *envelope.Request {
	r := &envelope.Request{Mailbox: a.Mailbox(), Ops: ops}
	if key != nil {
		r.Authority = public(key)
	}
	return r
}

// Genesis returns the batch that makes the mailbox with the authority of generation 1.
func (a *Account) Genesis() *envelope.Request {
	return a.Change(envelope.Genesis, 1, 0)
}

// Change returns the batch of a change to a generation's authority: its certificate, which follows the one at
// certsHead, the change, a device group and one day record.
func (a *Account) Change(change envelope.AuthorityChange, generation int,
	certsHead envelope.Seq) *envelope.Request {
	key := a.mailbox
	if change == envelope.Rotate {
		key = a.Authority(generation - 1)
	}
	name := fmt.Sprintf("%d", generation)
	return a.Request(key,
		envelope.Store{Namespace: envelope.Certs, IfHead: &certsHead, Body: []byte("certificate " + name)},
		envelope.SetAuthority{Change: change, Key: public(a.Authority(generation))},
		envelope.Store{Namespace: envelope.Devices, Key: Key(name), TTL: 60 * day,
			Body: []byte("devices " + name)},
		envelope.Store{Namespace: envelope.Days, Key: Key("day"), TTL: 30 * day,
			Body: []byte("day record " + name)},
	)
}

const day = 24 * 3600 // seconds

// Key returns the key of a keyed namespace that begins with name.
func Key(name string) (k [envelope.KeySize]byte) {
	copy(k[:], name)
	return k
}

// contestKey returns the key of the contest of the recovery that began a generation.
func contestKey(generation uint32) (k [envelope.KeySize]byte) {
	binary.BigEndian.PutUint32(k[len(k)-4:], generation)
	return k
}

// Sign makes the signature of a request for a node and a circuit.
type Sign func(node ident.NodeID, tag [32]byte, at unixms.Time, b []byte) envelope.Signed

// Signer returns the Sign of key under label; nil signs nothing.
func Signer(label string, key ed25519.PrivateKey) Sign {
	return func(node ident.NodeID, tag [32]byte, at unixms.Time, b []byte) envelope.Signed {
		s := envelope.Signed{TimeMS: at, Bytes: b}
		if key != nil {
			copy(s.Signature[:], ed25519.Sign(key, envelope.SignedBytes(label, node, tag, at, b)))
		}
		return s
	}
}
