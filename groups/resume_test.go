package groups

import (
	"slices"
	"testing"
)

func TestDisbandCountsOnlyInTheMembersOwnLog(t *testing.T) {
	b, alice := found(t, 1)
	bob := b.add(t, alice, 2)
	fork, earlier := b.backup(), &user{id: alice.id, State: alice.Clone()}
	b.commit(t, alice, Change{Kind: KindInfo, Info: Info{Name: "seen"}})
	b.mustSync(t, bob)

	b.commit(t, alice, Change{Kind: KindRemove, Targets: target(alice, bob.id)})
	b.commit(t, alice, Change{Kind: KindDisband})
	fork.commit(t, earlier, Change{Kind: KindRekey})
	fork.commit(t, earlier, Change{Kind: KindDisband})
	altered := slices.Clone(b.log)
	last := slices.Clone(altered[len(altered)-1])
	last[len(last)-1] ^= 1
	altered[len(altered)-1] = last

	for _, c := range []struct {
		name string
		log  [][]byte
		want bool
	}{
		{"whole", b.log, true},
		{"before the disband", b.log[:len(b.log)-1], false},
		{"another branch", fork.log, false},
		{"altered", altered, false},
		{"empty", nil, false},
	} {
		if got := bob.DisbandedIn(c.log); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
