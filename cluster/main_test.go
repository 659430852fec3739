package cluster

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestMain fails if a node leaves a goroutine behind: Run owns all of them. memberlist's shutdown does not
// wait for a probe under way, which ends by itself within a second.
func TestMain(m *testing.M) {
	testenv.SideBySide(3)
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).triggerFunc"))
}
