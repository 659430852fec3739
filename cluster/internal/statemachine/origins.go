package statemachine

import (
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// MailHeader is the number of bytes before the body in a row of TableMail.
const MailHeader = mailHeader

// Origins verifies rows of TableMail that come from another replica, by the hashes in this replica's other tables.
type Origins struct {
	mailboxes map[owner]ident.MailboxID
	envelopes map[string]origin // by key in TableMail
}

type origin struct {
	hash   shortHash
	expiry unixms.Time
}

// OriginTables are the tables that Origins needs, in order. Their keys begin with OwnerPrefix.
var OriginTables = []Table{TableName, TableMail, TableDup}

// OwnerPrefix returns the part of a key of TableMail that names the mailbox.
func OwnerPrefix(key []byte) []byte { return key[:min(len(key), ownerSize)] }

// NewOrigins returns an Origins that verifies no row.
func NewOrigins() *Origins {
	return &Origins{mailboxes: make(map[owner]ident.MailboxID), envelopes: make(map[string]origin)}
}

// Add takes rows in the order of their tables. Of TableMail, pass only the keys of the rows to verify.
func (o *Origins) Add(t Table, key, value []byte) {
	switch {
	case t == TableName && len(key) == ownerSize && len(value) == len(ident.MailboxID{}):
		o.mailboxes[ownerOf(key)] = ident.MailboxID(value)
	case t == TableMail:
		o.envelopes[string(key)] = origin{}
	case t == TableDup && len(key) == ownerSize+len(shortHash{}):
		d, _ := decodeDup(value)
		at := mailKey(ownerOf(key), d.ns, d.seq)
		if _, wanted := o.envelopes[string(at)]; wanted {
			o.envelopes[string(at)] = origin{shortHash(key[ownerSize:]), d.until}
		}
	}
}

// Verify reports whether a row has the key, body and expiry that were stored. No other row has its time of arrival
// and its requested lifetime.
func (o *Origins) Verify(key, value []byte) bool {
	of, ns, _, isKey := splitMailKey(key)
	e, isMail := decodeMail(value)
	return isKey && isMail && o.envelopes[string(key)] == origin{e.hash, e.expiry} &&
		e.hash == short(envelope.HashOf(o.mailboxes[of], ns, e.key, e.body))
}

// VerifyHeader reports whether a header has the hash and the expiry that were stored. Its other fields cannot be verified
// without the body.
func (o *Origins) VerifyHeader(key, header []byte) bool {
	e, ok := decodeHeader(header, len(header))
	return ok && len(header) == MailHeader && o.envelopes[string(key)] == origin{e.hash, e.expiry}
}

// NamespaceOf returns the namespace in a key of TableMail.
func NamespaceOf(key []byte) envelope.Namespace {
	_, ns, _, _ := splitMailKey(key)
	return ns
}
