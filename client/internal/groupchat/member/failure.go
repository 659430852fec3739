package member

import (
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/fault"
)

// StoreFailure returns the cause of err if the local store has failed, which ends Run, and nil otherwise. A
// transaction can also fail because of one group's data or because the device was revoked. Such errors are
// retried, so that they do not stop the rest of the client. Package client watches for damage to the store.
func StoreFailure(err error) error {
	var broken *core.StoreError
	if errors.As(err, &broken) && fault.KindOf(broken.Cause) == fault.Internal {
		return broken.Cause
	}
	return nil
}

// RetryAfter returns the time until a failed step is repeated. It is a day on a device that is out of its account, which
// no retry brings back.
func (c *Engine) RetryAfter(delay time.Duration) time.Duration {
	if c.Core.Keys.CheckActive("retry") != nil {
		return Day
	}
	return delay
}

// fail makes Run return err.
func (c *Engine) fail(err error) {
	select {
	case c.failed <- err:
	default:
	}
}
