package statemachine

import (
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// The mailbox of a username holds one record and nothing else. Everybody who knows the name has its claim
// key, so that key can only create the mailbox. The mailbox is dropped with its record, which frees the name.

func errNamesOff() *fault.Error {
	return fault.New(fault.Denied, "store username", "usernames are turned off in this cluster")
}

// isName reports whether m is the mailbox of a username.
func (m *mailbox) isName() bool { return len(m.heads) == 1 && m.heads[0].ns == envelope.Name }

// admitClaim checks the stamp of a claim.
func (x *run) admitClaim(record envelope.Store) *fault.Error {
	if !x.config.Names {
		return errNamesOff()
	}
	hash := envelope.HashOf(x.id, record.Namespace, record.Key, record.Body)
	return envelope.CheckClaimStamp(record.Admission, x.id, hash, x.now, x.config.NameStampBits)
}

// mayStoreName returns the reason, if any, why the signer cannot replace the record of a username.
func (x *run) mayStoreName() *fault.Error {
	switch {
	case !x.config.Names:
		return errNamesOff()
	case x.who == mailboxKey && !x.born:
		return stale(x.box.head(envelope.Name).seq, "the username is taken")
	}
	return nil
}
