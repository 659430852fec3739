package devicesync

import (
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Programs outside this module cannot import these types, and need their names for conversions.
type (
	Time       = unixms.Time      // Unix milliseconds
	Seq        = envelope.Seq     // the position of an envelope in its mailbox
	Generation = ident.Generation // of an account
)
