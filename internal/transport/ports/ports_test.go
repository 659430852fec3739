package ports

import "testing"

// TestPortsOfACrashedNodeAreKept takes ports that nobody listens on, as those of a node that crashed: another
// cluster gets others, until they are returned.
func TestPortsOfACrashedNodeAreKept(t *testing.T) {
	const n = 50
	var bases []int
	seen := map[int]bool{}
	for range 20 {
		base, err := Take(n)
		if err != nil {
			t.Fatal(err)
		}
		bases = append(bases, base)
		for p := base; p < base+n; p++ {
			if seen[p] {
				t.Fatalf("port %d is given twice", p)
			}
			seen[p] = true
		}
	}
	for _, base := range bases {
		held, ok := guard(base, n)
		release(held)
		if ok {
			t.Errorf("another process could have the ports from %d on", base)
		}
		Return(base)
		if guards.of[base] != nil {
			t.Errorf("the ports from %d on are still taken", base)
		}
	}
}
