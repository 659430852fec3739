// Package dirstate implements the state machine of the directory's Raft group: the nodes and their keys, the
// swarms, the slot table, the parameters, and the signatures of each version.
//
// Each member passes committed commands to State.Apply. Every change creates a new version, which each member
// encodes itself, signs, and submits as a Sign command. State.Signed returns the newest version with enough
// signatures. A node's entry comes from a Descriptor that the node signed, so not even the leader can forge
// it.
//
// The package is deterministic: equal commands give equal bytes, and time comes only from the commands.
// Layouts: docs/internals/formats/directory.md, section 4.
package dirstate
