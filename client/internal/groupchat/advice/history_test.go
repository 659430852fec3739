package advice

import (
	"testing"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestAdminHistoryFollowsTheLog(t *testing.T) {
	alice, bob := ident.AccountID{5, 1}, ident.AccountID{5, 2}
	day := func(n int64) unixms.Time { return unixms.Time(n * member.Day.Milliseconds()) }
	asAdmin := func(leaf uint32) *groups.Member {
		return &groups.Member{Account: bob, Role: groups.Admin, LeafNumber: leaf}
	}
	asMember := &groups.Member{Account: bob, Role: groups.Plain, LeafNumber: 1}
	target := []groups.Target{{Account: bob}}
	rekey := groups.Change{Kind: groups.KindRekey}
	role := groups.Change{Kind: groups.KindRole, Targets: target}
	removal := groups.Change{Kind: groups.KindRemove, Targets: target}
	rejoin := groups.Change{Kind: groups.KindRemove, Targets: target, Return: true}
	addition := groups.Change{Kind: groups.KindAdd, Adds: []groups.Addition{{Member: asMember, Replaces: 1}}}

	h := newAdminHistory()
	var before []*groups.Member
	for i, step := range []struct {
		name           string
		day            int64
		author         ident.AccountID
		change         groups.Change
		bob            *groups.Member // afterwards
		active, former int64          // days
	}{
		{"promotion", 1, alice, role, asAdmin(1), 1, 0},
		{"another admin's commit", 8, alice, rekey, asAdmin(1), 1, 0},
		{"new leaf key", 15, alice, rekey, asAdmin(2), 15, 0},
		{"own commit without a leaf key", 20, bob, rekey, asAdmin(2), 20, 0},
		{"leaf key that is committed late", 60, alice, rekey, asAdmin(3), 28, 0},
		{"removal for a rejoin", 61, alice, rejoin, nil, 0, 0},
		{"readmission", 62, alice, addition, asMember, 0, 62},
		{"removal for a second rejoin", 63, alice, rejoin, nil, 0, 0},
		{"second readmission", 64, alice, addition, asMember, 0, 64},
		{"role given back", 65, alice, role, asAdmin(1), 65, 0},
		{"removal for good", 66, alice, removal, nil, 0, 0},
		{"addition", 67, alice, addition, asMember, 0, 0},
		{"a plain member's removal for a rejoin", 68, alice, rejoin, nil, 0, 0},
		{"its readmission", 69, alice, addition, asMember, 0, 0},
	} {
		after := []*groups.Member{{Account: alice, Role: groups.Admin}}
		if step.bob != nil {
			after = append(after, step.bob)
		}
		d := &groups.Described{Generation: ident.GroupGeneration(i + 1), Kind: step.change.Kind, Author: step.author,
			Change: &step.change}
		h.apply(d, day(step.day), before, after)
		before = after
		if h.Active[bob] != day(step.active) || h.Former[bob] != day(step.former) {
			t.Errorf("%s: got active %d and former %d, want days %d and %d", step.name, h.Active[bob], h.Former[bob], step.active,
				step.former)
		}
	}
}
