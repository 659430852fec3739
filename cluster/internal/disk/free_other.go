//go:build !linux && !darwin && !freebsd

package disk

import "errors"

// freeBytes is unsupported on this platform, so a full disk is detected only when a write fails.
func freeBytes(string) (free, total uint64, err error) { return 0, 0, errors.ErrUnsupported }
