package starlingtest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
)

// The values of client.GroupMember.Status that Sync looks for.
const (
	statusMember  = "member"
	statusInvited = "invited"
)

func memberOf(g client.Group, id client.AccountID) (client.GroupMember, bool) {
	i := slices.IndexFunc(g.Members, func(m client.GroupMember) bool { return m.Account == id })
	if i < 0 {
		return client.GroupMember{}, false
	}
	return g.Members[i], true
}

// bestInformed returns, for each group, the device of a member with its newest state.
func bestInformed(views []*view) map[string]*view {
	best := map[string]*view{}
	for _, v := range views {
		for id, g := range v.groups {
			if g.Status == client.GroupJoined && v.knowsMoreThan(best[id], id) {
				best[id] = v
			}
		}
	}
	return best
}

func (v *view) knowsMoreThan(other *view, group string) bool {
	if other == nil {
		return true
	}
	if v.online != other.online {
		return v.online
	}
	return v.groups[group].Commits > other.groups[group].Commits
}

// groupProblems lists the groups about which v disagrees with other devices.
func (v *view) groupProblems(views []*view) (problems []string) {
	best := bestInformed(views)
	for _, id := range slices.Sorted(maps.Keys(best)) {
		other := best[id]
		if v.groups[id].Status == client.GroupJoined {
			problems = append(problems, v.disagreements(id, other)...)
			problems = append(problems, v.missedDepartures(id, views)...)
		} else if v.missesAdmission(id, other) {
			problems = append(problems, fmt.Sprintf("has not joined the group %q, in which %s lists it", other.groups[id].Name, other))
		}
	}
	return problems
}

func (v *view) disagreements(group string, other *view) []string {
	own := v.cluster.describeGroup(v.groups[group])
	theirs := v.cluster.describeGroup(other.groups[group])
	if own == theirs {
		return nil
	}
	return []string{fmt.Sprintf("has the group %s; %s has %s", own, other, theirs)}
}

func (c *Cluster) describeGroup(g client.Group) string {
	members := slices.SortedFunc(slices.Values(g.Members), func(a, b client.GroupMember) int {
		return strings.Compare(c.nameOf(a.Account)+a.Account.String(), c.nameOf(b.Account)+b.Account.String())
	})
	var items []string
	for _, m := range members {
		standing := m.Status
		if m.Status == statusMember {
			standing = string(m.Role)
		}
		items = append(items, fmt.Sprintf("%s %s (%s)", c.nameOf(m.Account), m.Account.Short(), standing))
	}
	return fmt.Sprintf("%q with %s", g.Name, strings.Join(items, ", "))
}

// missedDepartures lists the accounts that v takes for members, although they have left. No other member need be left to show that.
func (v *view) missedDepartures(group string, views []*view) (problems []string) {
	if v.online {
		return nil
	}
	g := v.groups[group]
	for _, other := range views {
		m, _ := memberOf(g, other.account.id)
		status := other.groups[group].Status
		ended := status == client.GroupLeft || status == client.GroupRemoved || status == client.GroupDisbanded
		mayBeStale := !other.online && other.groups[group].Commits < g.Commits
		if m.Status == statusMember && ended && !mayBeStale {
			problems = append(problems, fmt.Sprintf("lists %s in the group %q, whose status there is %q", other, g.Name, status))
		}
	}
	return problems
}

// missesAdmission reports whether v, which has not joined a group, has yet to learn of an invitation or an admission that other shows.
func (v *view) missesAdmission(group string, other *view) bool {
	if v.online && !other.online {
		return false
	}
	m, _ := memberOf(other.groups[group], v.account.id)
	switch v.groups[group].Status {
	case client.GroupInvited, client.GroupWaiting:
		return m.Status == statusMember
	case client.GroupReturning: // it may have to wait for an admin's approval
		return false
	case "":
		if m.Status == statusMember {
			return true
		}
	}
	return !v.online && m.Status == statusInvited && m.Invitation == "sent"
}
