//go:build linux || darwin

package circuit

import (
	"time"

	"golang.org/x/sys/unix"
)

// suspended returns how long the machine has been suspended since it started.
var suspended = func() time.Duration {
	var all, awake unix.Timespec
	if unix.ClockGettime(clockWithSleep, &all) != nil || unix.ClockGettime(clockAwake, &awake) != nil {
		return 0
	}
	return time.Duration(all.Nano() - awake.Nano())
}
