package inbox

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// Hooks are the calls from this package to those above it. client/wiring.go sets all of them before the first transaction.
type Hooks struct {
	// Mail lists the kinds of body that do not become part of a conversation. Their handlers run inside the transaction that
	// advances the cursor, as do Copies, Delta, LinkRequest and Profile.
	Mail []MailKind
	// Copies has the handler of each kind of copy from the account's other devices. Other kinds are skipped.
	Copies map[account.CopyKind]CopyHandler
	// Delta applies another device's change to the documents. It returns only store errors.
	Delta func(tx *store.Tx, fx *core.Effects, delta []byte, e envelope.Envelope) error
	// LinkRequest applies a request to join from a device that has proved knowledge of the recovery phrase.
	LinkRequest func(*store.Tx, *core.Effects, *account.LinkRequest)
	// Profile sees a verified message with a profile before the Apply of its kind, unless it is a replay or its sender is blocked.
	Profile MailHandler
	// Knows reports, inside a transaction, whether an account that is no contact is no stranger either.
	Knows func(*store.Tx, ident.AccountID) bool
	// ConversationOf returns, inside a transaction, the ID under which a group is shown.
	ConversationOf func(*store.Tx, ident.GroupID) ident.GroupID
	// Credentials are asked about a stranger's mail, inside a transaction, until one answers true.
	Credentials []Credential
	// Prepare runs outside a transaction before a batch is applied, with its mail that has a credential and is from no contact.
	Prepare func(context.Context, []*Claim)
	// HiddenReceipt runs inside the transaction of a receipt, with the IDs that no conversation shows. It returns those that it
	// does not know either.
	HiddenReceipt func(tx *store.Tx, fx *core.Effects, from ident.AccountID, ids [][]byte) [][]byte
	// Accepted runs inside the transaction that learns an account's first access key, which shows that it has accepted this one.
	Accepted func(*store.Tx, *core.Effects, ident.PeerKey)
	// Missing runs inside the transaction of a receipt that reports messages as missing.
	Missing func(*store.Tx, *core.Effects, ident.AccountID, []ident.MessageID)
	// ReadAhead applies the current documents before mail that is older than their changes. It runs outside a transaction.
	ReadAhead func(context.Context) error
	// Synced runs outside a transaction when Sync has reached the head of the mailbox, with the result of reading the manifest
	// of the documents' snapshot.
	Synced func(ctx context.Context, manifest envelope.Result) error
}
