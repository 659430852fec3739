// Package statemachine implements the replicated state of a swarm: its mailboxes and the effect of each
// command.
//
// A replica passes the commands of each committed Raft entry to Apply, which reads and writes ordered tables
// in one transaction (Tx). Any replica can serve read-only requests with Read, and subscriptions with
// VerifySubscribe and ReadAfter. Package mailstore provides the transactions, durability and snapshots.
//
// The package is deterministic: time comes only from the commands (Stamp), every replica verifies signatures,
// and nothing depends on map order. Layouts: docs/internals/formats, sections 3 and 8.
package statemachine
