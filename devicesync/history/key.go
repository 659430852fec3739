package history

import "github.com/starling-swarm/starling/internal/private"

// Key is an Ed25519 key of the one-time mailbox, as [Manifest.MailboxKey] and [Manifest.Authority] return it.
type Key = private.SigningKey
