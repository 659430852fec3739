package conv

import (
	"bytes"
	"errors"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/unixms"
)

// MuteScope says which mentions pass a mute. A reply to one of the account's messages in a group counts as a mention, and so does
// @all. The numbers are stored.
type MuteScope uint8

// The scopes.
const (
	// MuteUnstated is that of a mute which release 0.7 has set. Only mentions by name pass, and only while a client runs.
	MuteUnstated MuteScope = iota
	// MuteMessages lets mentions pass.
	MuteMessages
	// MuteMentionsToo lets nothing pass.
	MuteMentionsToo
)

// Mute returns the end and the scope of a conversation's mute.
func (c *Conversations) Mute(tx *store.Tx, subject string) (until unixms.Time, scope MuteScope) {
	until = c.core.Millis(tx, devicesync.ConvMuted, subject)
	stated, _ := c.core.Docs(tx).Get(devicesync.ConvMuteScope, subject)
	// A scope belongs to one mute, because a device of release 0.7 sets only the end.
	if rest, ok := bytes.CutPrefix(stated, devicesync.Uint(uint64(until))); ok && len(rest) == 1 {
		scope = MuteScope(rest[0])
	}
	return until, scope
}

// SetMute mutes a conversation until a time; 0 unmutes it. The caller saves the documents.
func (c *Conversations) SetMute(tx *store.Tx, now unixms.Time, subject string, until unixms.Time, scope MuteScope) error {
	var stated []byte
	if until != 0 {
		stated = append(devicesync.Uint(uint64(until)), byte(scope))
	}
	docs := c.core.Docs(tx)
	return errors.Join(docs.Set(now, devicesync.ConvMuted, subject, devicesync.Uint(uint64(until))),
		docs.Set(now, devicesync.ConvMuteScope, subject, stated))
}
