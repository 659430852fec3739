//go:build !js

package attachments

import "github.com/starling-swarm/starling/internal/volume"

// diskSpace is volume.Free.
func diskSpace(dir string) (free, total int64, err error) {
	left, size, err := volume.Free(dir)
	return int64(left), int64(size), err
}
