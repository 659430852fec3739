//go:build !linux && !darwin && !freebsd && !windows && !js

package attachments

import "errors"

// diskSpace is unsupported on this platform, so a full disk is detected only when a write fails.
func diskSpace(string) (free, total int64, err error) { return 0, 0, errors.ErrUnsupported }
