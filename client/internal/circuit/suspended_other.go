//go:build !linux && !darwin

package circuit

import "time"

// suspended is nil: the time of suspension is not known here.
var suspended func() time.Duration
