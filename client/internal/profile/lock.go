//go:build !js

package profile

import "github.com/gofrs/flock"

func newLock(path string) fileLock { return flock.New(path, flock.SetPermissions(0o600)) }
