package account

import "github.com/starling-swarm/starling/internal/fault"

// MaxBlob is the largest bucket, which is also the largest body of an envelope.
const MaxBlob = 98_304

// minBlob and minCopy are the smallest buckets of messages and of copies between an account's devices. They
// differ so that a message and its copy do not have the same size.
const (
	minBlob = 1_536
	minCopy = 1_024
)

// bucket returns the smallest bucket, no smaller than least, that holds n bytes. Buckets grow in steps of 512 up
// to 4,096, then in four steps per power of two.
func bucket(n, least int) (int, error) {
	size := least
	for size < n {
		switch {
		case size < 4_096:
			size += 512
		default:
			octave := 4_096
			for octave*2 <= size {
				octave *= 2
			}
			size += octave / 4
		}
	}
	if size > MaxBlob {
		return 0, fault.New(fault.Invalid, "pad", "has %d bytes, want at most %d", n, MaxBlob)
	}
	return size, nil
}
