package advice

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// An adminHistory is the JSON of markerAdmins. Apart from Told it derives from the log and the nodes' timestamps, so all
// devices that have read the same commits agree on it.
type adminHistory struct {
	Head       [32]byte              // the hash of the last commit that it includes
	Generation ident.GroupGeneration // after that commit
	Began      unixms.Time           // when that generation did
	// Active has for each admin the time of its promotion, or of its newest commit or leaf key.
	Active map[ident.AccountID]unixms.Time
	// Former has the accounts whose role of admin a rejoin has ended, with the time of their readmission, or 0 before it.
	Former map[ident.AccountID]unixms.Time
	Told   unixms.Time // the start of the inactivity of which the user was told
}

func newAdminHistory() adminHistory {
	return adminHistory{Active: map[ident.AccountID]unixms.Time{}, Former: map[ident.AccountID]unixms.Time{}}
}

// apply adds a commit that was stored at a time, given the members before and after it.
func (h *adminHistory) apply(d *groups.Described, at unixms.Time, before, after []*groups.Member) {
	// Admins commit a leaf key with the next generation. If that was overdue, the key's owner was not online to start it.
	leafSent := min(at, h.Began.Add(member.GenerationLife+member.Day))
	h.Head = d.Hash
	if d.Generation != h.Generation {
		h.Generation = d.Generation
		h.Began = at
	}
	if d.Void {
		return
	}
	earlier := adminsOf(before)
	h.applyToFormer(d, at, earlier)
	active := map[ident.AccountID]unixms.Time{}
	for id, m := range adminsOf(after) {
		switch was := earlier[id]; {
		case was == nil, d.Author == id:
			active[id] = at
		case was.LeafNumber != m.LeafNumber:
			active[id] = max(h.Active[id], leafSent)
		default:
			active[id] = h.Active[id]
		}
	}
	h.Active = active
}

func (h *adminHistory) applyToFormer(d *groups.Described, at unixms.Time, admins map[ident.AccountID]*groups.Member) {
	ch := d.Change
	for _, t := range ch.Targets {
		_, former := h.Former[t.Account]
		if d.Kind == groups.KindRemove && ch.Return && (former || admins[t.Account] != nil) {
			h.Former[t.Account] = 0
		} else { // an admin has decided on the account
			delete(h.Former, t.Account)
		}
	}
	for _, a := range ch.Adds {
		_, former := h.Former[a.Member.Account]
		if former && a.Serial == 0 && a.Replaces != 0 {
			h.Former[a.Member.Account] = at
		} else {
			delete(h.Former, a.Member.Account)
		}
	}
}

func adminsOf(members []*groups.Member) map[ident.AccountID]*groups.Member {
	admins := map[ident.AccountID]*groups.Member{}
	for _, m := range members {
		if m.Role == groups.Admin {
			admins[m.Account] = m
		}
	}
	return admins
}

// otherAdmins returns the admins besides the account of s.
func otherAdmins(s *groups.State) (all []ident.AccountID) {
	for _, m := range s.Members() {
		if m.Role == groups.Admin && m.Account != s.Self() {
			all = append(all, m.Account)
		}
	}
	return all
}

// hasAdminHistory reports whether the log of s can show anything about other admins, present or readmitted.
func hasAdminHistory(s *groups.State) bool {
	return len(otherAdmins(s)) > 0 || s.HasFormerMembers()
}
