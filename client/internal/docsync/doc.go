// Package docsync keeps the documents that an account's devices share (contacts, profile, settings) in step
// through the account's mailbox. It stores local changes as deltas, merges those of other devices, compacts
// deltas into snapshots, and cleans up after a removed device. Package devicesync defines the merge.
package docsync
