//go:build !linux && !darwin && !freebsd

package volume

import "errors"

// Free is unsupported on this platform, so a full disk is detected only when a write fails.
func Free(string) (free, total uint64, err error) { return 0, 0, errors.ErrUnsupported }
