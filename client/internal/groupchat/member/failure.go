package member

import (
	"time"
)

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
