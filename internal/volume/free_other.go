//go:build !linux && !darwin && !freebsd && !windows

package volume

import "errors"

func measure(string) (free, total uint64, err error) { return 0, 0, errors.ErrUnsupported }
