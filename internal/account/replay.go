package account

import (
	"io"
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// Replay builds a request that begins generation Next again on a cluster that has lost it, and returns the
// key that must sign it. Call it before Adopt, which erases that key. group is the generation's device group.
//
// A rotation is signed by the previous authority. A genesis or recover carries a permit instead, for which
// the caller passes the mailbox key; otherwise that is nil. The request is nil if this device has neither
// key. It stores no day records, and its sender sets IfHead. Errors: Internal (rng failed).
func (s *State) Replay(rng io.Reader, group []byte,
	mailboxKey *MailboxKey) (*envelope.Request, []byte, error) {
	l, ok := s.nextCert()
	if !ok {
		return nil, nil, nil
	}
	cert := l.Cert
	change := envelope.SetAuthority{Change: envelope.Rotate, Key: cert.Auth}
	var key []byte
	switch {
	case cert.Kind == CertRotate && s.gen != nil && cert.G == s.gen.g+1:
		seed := s.gen.auth.seed()
		key = seed[:]
	case cert.Kind != CertRotate && mailboxKey != nil:
		change.Change, change.Permit = envelope.Recover, &envelope.Permit{Replaces: s.authoritiesBefore(cert)}
	default:
		return nil, nil, nil
	}
	body, err := wrapRecord(rng, s.account, envelope.Certs, [envelope.KeySize]byte{}, cert.raw)
	if err != nil {
		return nil, nil, err
	}
	r := &envelope.Request{Mailbox: s.mailbox, Ops: []envelope.Op{
		envelope.Store{Namespace: envelope.Certs, IfHead: new(envelope.Seq), Body: body},
		change,
		envelope.Store{Namespace: envelope.Devices, Key: GroupKey(cert.G), Body: group},
	}}
	if change.Permit != nil {
		change.Permit.Signature = mailboxKey.Sign(r.PermitBytes())
	}
	return r, key, nil
}

// authoritiesBefore returns the authorities of the newest generations before cert.
func (s *State) authoritiesBefore(cert *Cert) (keys [][32]byte) {
	for _, l := range s.log {
		if l.Cert.G < cert.G {
			keys = append(keys, l.Cert.Auth)
		}
	}
	return slices.Clone(keys[max(0, len(keys)-envelope.MaxReplaces):])
}

// VaultWrap returns the operation that stores the newest data key, sealed to the phrase. Errors: Denied (this
// device is not part of the account), Internal.
func (s *State) VaultWrap() (envelope.Store, error) {
	if s.gen == nil || len(s.vault) == 0 {
		return envelope.Store{}, fault.New(fault.Denied, "wrap data key",
			"this device is not part of the account")
	}
	wrap, err := wrapVaultKey(s.account, s.vaultPK, &s.vault[0])
	return envelope.Store{Namespace: envelope.Vault, Key: WrapKey(s.vault[0].gen), Body: wrap}, err
}

// Rebase adapts a recover to a mailbox that has lost certificates: head is the sequence number of its newest
// one, and exists is false if the whole mailbox is lost.
func (c *Change) Rebase(head envelope.Seq, exists bool) {
	for i, op := range c.Request.Ops {
		switch op := op.(type) {
		case envelope.Store:
			if op.IfHead != nil {
				*op.IfHead = head
			}
		case envelope.SetAuthority:
			if !exists {
				op.Change = envelope.Genesis
				c.Request.Ops[i] = op
			}
		}
	}
}
