// Package core provides what all parts of the client share: transactions on the store, the device's keys, the
// shared documents, the account's certificates, and verified requests to the cluster.
//
// Update runs a transaction with an Effects value, which collects events and wake-ups and releases them once
// the transaction is on disk. If it fails, in-memory caches are discarded; see Hooks.Rollback.
//
// The store serializes transactions, which also guard the documents: see Docs. A Keyring may be locked inside a transaction,
// never the other way around. The package owns the rows of the documents, the journal
// and the cursor of the own mailbox.
package core
