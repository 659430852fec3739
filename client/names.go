package client

import (
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/input"
)

// Aliases for the types in this package's API, for programs outside this module.
type (
	AccountID = ident.AccountID // 33 bytes; as text 05 and 64 hexadecimal digits
	GroupID   = ident.GroupID   // 33 bytes; as text 03 and 64 hexadecimal digits
	Peer      = ident.Peer      // the other party of a conversation: an AccountID or a GroupID
	DeviceID  = ident.DeviceID  // 16 bytes
	MessageID = ident.MessageID // 16 bytes; unique only per author
	NodeID    = ident.NodeID    // 32 bytes
	ClusterID = ident.ClusterID // 32 bytes
	Path      = ident.Path      // guard, middle and exit of a circuit

	// ClusterFile identifies a cluster and the keys that are trusted to sign its directory.
	ClusterFile = directory.ClusterFile
)

// ParseAccountID reads an account's 66 hexadecimal digits. Errors: ErrInvalid.
func ParseAccountID(s string) (AccountID, error) { return ident.ParseAccountID(s) }

// ParseGroupID reads a group's 66 hexadecimal digits. Errors: ErrInvalid.
func ParseGroupID(s string) (GroupID, error) { return ident.ParseGroupID(s) }

// ParsePeer reads the 66 hexadecimal digits of an account or a group. Errors: ErrInvalid.
func ParsePeer(s string) (Peer, error) { return ident.ParsePeer(s) }

// ParseMessageID reads a UUID or 32 hexadecimal digits. Errors: ErrInvalid.
func ParseMessageID(s string) (MessageID, error) { return ident.ParseMessageID(s) }

// ParseClusterFile parses a cluster file, as distributed by the cluster's operator. Errors: ErrInvalid.
func ParseClusterFile(b []byte) (*ClusterFile, error) {
	text, err := input.Text(b)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, "read cluster file", err)
	}
	return directory.ParseClusterFile(text)
}

// Kinds of errors, for errors.Is.
const (
	ErrInvalid         = fault.Invalid         // a limit or format is violated; do not retry
	ErrUnauthenticated = fault.Unauthenticated // no valid signature
	ErrDenied          = fault.Denied          // not allowed
	ErrNotFound        = fault.NotFound        // it does not exist
	ErrExists          = fault.Exists          // it exists already, or nothing is left to do
	ErrStale           = fault.Stale           // a concurrent change won; read again
	ErrLimited         = fault.Limited         // a quota or rate limit; retry later
	ErrUnavailable     = fault.Unavailable     // the cluster is unreachable; retrying is safe
	ErrCorrupt         = fault.Corrupt         // data failed an integrity check
	ErrInternal        = fault.Internal        // a bug in this program
)
