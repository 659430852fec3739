package account

import (
	"io"
	"math"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The mark of a deleted account is a recover certificate of the last generation, without a device group or day records
// (docs/internals/formats/accounts.md, section 5.14). Only the phrase can sign it, nobody can delete it or follow it
// with another.

const lastGeneration ident.Generation = math.MaxUint32

func (c *Cert) isMark() bool { return c.Kind == CertRecover && c.G == lastGeneration }

// Deleted reports whether the chain ends with the mark of a deleted account. c may be nil.
func (c *Chain) Deleted() bool { return c != nil && c.Head().isMark() }

// Deleted reports whether the device knows that its account was deleted.
func (s *State) Deleted() bool { return s.chain.Deleted() }

// DecodeMark returns the mark of a deleted account as a chain, or false if b is none that the account has signed.
func DecodeMark(id ident.AccountID, b []byte) (*Chain, bool) {
	cert, err := DecodeCert(b)
	if err != nil || !cert.isMark() {
		return nil, false
	}
	chain, err := VerifyChain(id, []*Cert{cert})
	return chain, err == nil
}

func (r *Root) lastKeys() generation {
	return expand(derive(r.vault.b[:], labelDeleted), r.ID(), lastGeneration, 0)
}

// LastAuthority returns the key that controls the mailbox of the deleted account.
func (r *Root) LastAuthority() Signer {
	keys := r.lastKeys()
	return &keys.auth
}

// Deletion builds the batch that stores the mark. It must be signed by the returned key. Errors: Denied (the phrase is
// of another account), NotFound (there is no such account), Internal (rng failed).
func (s *State) Deletion(rng io.Reader, root *Root, now time.Time) (*Change, *MailboxKey, error) {
	const op = "delete account"
	if root.ID() != s.account {
		return nil, nil, fault.New(fault.Denied, op, "the phrase belongs to another account")
	}
	if s.chain == nil {
		return nil, nil, fault.New(fault.NotFound, op, "no such account: it has no certificate")
	}
	keys := root.lastKeys()
	cert, err := newCert(Cert{Kind: CertRecover, Account: s.account, G: lastGeneration, Prev: s.chain.Head().Hash(),
		Ask: keys.ask.public(), Sx: keys.sx.public(), Auth: keys.auth.Public(), Created: unixms.Of(now)}, nil, root)
	if err != nil {
		return nil, nil, err
	}
	body, err := wrapRecord(rng, s.account, envelope.Certs, [envelope.KeySize]byte{}, cert.raw)
	if err != nil {
		return nil, nil, err
	}
	key := root.MailboxKey(s.cluster)
	return &Change{G: lastGeneration, Request: &envelope.Request{Mailbox: s.mailbox, Authority: key.Public(),
		Ops: []envelope.Op{
			envelope.Store{Namespace: envelope.Certs, IfHead: new(s.head), Body: body},
			envelope.SetAuthority{Change: envelope.Recover, Key: cert.Auth},
		}}}, key, nil
}
