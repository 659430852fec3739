package admin

import (
	"testing"

	"github.com/starling-swarm/starling/groups"
)

// Every member of the largest group sends a leaf key each week.
func TestMembersOfALargeGroupTakeTurnsWithLeafKeys(t *testing.T) {
	behind := make([]uint32, groups.MaxMembers)
	for week := range 60 {
		var all []waitingLeaf
		for i := range behind {
			behind[i]++
			all = append(all, waitingLeaf{LeafUpdate: groups.LeafUpdate{Number: uint32(i)}, behind: behind[i]})
			if behind[i] > 16 {
				t.Fatalf("in week %d member %d has waited for %d weeks, want at most 16", week, i, behind[i])
			}
		}
		for _, u := range chooseLeaves(all, groups.MaxLeaves) {
			behind[u.Number] = 0
		}
	}
}

func TestOnlyUrgentLeafKeysExceedTheRation(t *testing.T) {
	all := []waitingLeaf{{behind: 1 << 30}, {behind: 5}, {LeafUpdate: groups.LeafUpdate{Number: 7}, urgent: true}}
	for ration, want := range []int{1, 1, 2, 3} {
		if got := chooseLeaves(all, ration); len(got) != want || got[0].Number != 7 {
			t.Errorf("with a ration of %d: got %v, want %d keys and the urgent one first", ration, got, want)
		}
	}
}
