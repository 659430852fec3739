package attachments

import (
	"context"
	"io"

	"github.com/starling-swarm/starling/client/internal/store"
)

// Hooks are the calls from this package to those above it. client/wiring.go sets all of them before the first transaction.
type Hooks struct {
	// OpenBackup opens a sealed file in the history backup by its reference name, for a download whose file the nodes have
	// dropped. It runs outside a transaction.
	OpenBackup func(context.Context, store.FileID) (io.ReaderAt, error)
}
