// Package rpc provides a node's two listeners, their dialers, credentials and interceptors, and the mapping
// between fault kinds and gRPC codes.
//
// The peer listener uses mutual TLS 1.3. Each certificate is self-signed by a node's Ed25519 key and checked
// by pin, not by date. ALPN selects the protocol: "h2" for gRPC, "starling-raft/1" for Raft, and
// "starling-link/1" for circuits. On the client listener only the server has a certificate, pinned by NodeID;
// there "starling-call/1" selects the call relay.
//
// Each listener rejects methods that are not on its list. A peer's Trust is looked up on every call, so a
// removed node is cut off at once.
//
// An error that crosses a connection is a *fault.Error on both ends. The text of an unclassified error never
// leaves the node.
package rpc
