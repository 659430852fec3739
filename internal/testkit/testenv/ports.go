package testenv

import (
	"testing"

	"github.com/starling-swarm/starling/internal/transport/ports"
)

// Ports returns the first of n consecutive free loopback ports. No other test, in this process or another,
// gets them until t ends.
func Ports(t testing.TB, n int) int {
	t.Helper()
	base, err := ports.Take(n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ports.Return(base) })
	return base
}
