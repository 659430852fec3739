package admission

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// inviterAllowance is the number of unused invitations that a user with CanInvite may have.
const inviterAllowance = 100

// allowance returns the number of unused invitations that a user may have.
func (r *Roster) allowance(user Key, p directory.Params) int {
	if at, listed := r.find(user); listed && r.Users[at].CanInvite {
		return max(inviterAllowance, p.UserInvites())
	}
	return p.UserInvites()
}

// SetUser returns the change that gives u a label, and allows or forbids u to invite.
func SetUser(u User, label string, canInvite bool, now unixms.Time) Change {
	c := Change{Verb: Set, Subject: u.Key, Time: max(now, u.SetAt+1), Text: label}
	if canInvite {
		c.Uses = 1
	}
	return c
}

func (r *Roster) set(c *Change, now unixms.Time) (bool, error) {
	at, listed := r.find(c.Subject)
	if !listed {
		return false, fault.New(fault.NotFound, "", "there is no user %s", c.Subject.ID())
	}
	u := r.Users[at]
	canInvite := c.Uses == 1
	switch {
	case c.Time == u.SetAt && c.Text == u.Label && canInvite == u.CanInvite:
		return false, nil
	case c.Time <= u.SetAt:
		return false, fault.New(fault.Invalid, "", "user %s has changed meanwhile: try again", u.Key.ID())
	case c.Uses > 1 || c.Time > now.Add(slack):
		return false, fault.New(fault.Invalid, "", "the change is malformed or from the future: "+reason.TextCheckClock)
	}
	u.Label, u.CanInvite, u.SetAt = c.Text, canInvite, c.Time
	return r.put(u, MaxUsers)
}

// Labels returns a distinct label for each user. Users without a label, and those who share one, get digits of their
// key appended. Revoked users do not change the labels of admitted ones.
func (r *Roster) Labels() map[Key]string {
	labels := make(map[Key]string, len(r.Users))
	for _, u := range r.Users {
		labels[u.Key] = u.Label
	}
	for _, size := range []int{2, 6, len(Key{})} { // a chosen label may imitate a shorter suffix
		admitted, all := map[string]int{}, map[string]int{}
		for _, u := range r.Users {
			folded := strings.ToLower(labels[u.Key])
			all[folded]++
			if u.RevokedAt == 0 {
				admitted[folded]++
			}
		}
		for _, u := range r.Users {
			folded := strings.ToLower(labels[u.Key])
			if folded == "" || admitted[folded] > 1 || u.RevokedAt != 0 && all[folded] > 1 {
				labels[u.Key] = cmp.Or(u.Label, "user") + "-" + hex.EncodeToString(u.Key[:size])
			}
		}
	}
	return labels
}

// Invitees returns the admitted users whom a user has invited, directly or through others, nearest first.
func (r *Roster) Invitees(of Key) (admitted []User) {
	invitedBy := map[Key][]User{}
	for _, u := range r.Users {
		invitedBy[u.InvitedBy] = append(invitedBy[u.InvitedBy], u)
	}
	// Only the admin readmits a user, so invitations form no cycle.
	for queue := slices.Clone(invitedBy[of]); len(queue) > 0; queue = queue[1:] {
		if queue[0].RevokedAt == 0 {
			admitted = append(admitted, queue[0])
		}
		queue = append(queue, invitedBy[queue[0].Key]...)
		delete(invitedBy, queue[0].Key)
	}
	return admitted
}

// Standing is the part of a user's entry that the user may see.
type Standing struct {
	ID        string // as Key.ID
	Label     string // as in Labels
	CanInvite bool
}

// StandingOf returns the standing of the user whom one of keys admits. Errors: those of Check.
func (r *Roster) StandingOf(p directory.Params, keys ...Key) (Standing, error) {
	refusal := ErrStranger()
	for _, k := range keys {
		var user Key
		if user, refusal = r.admittedAs(k); refusal == nil {
			return Standing{ID: user.ID(), Label: r.Labels()[user], CanInvite: r.allowance(user, p) > 0}, nil
		}
	}
	return Standing{}, refusal
}
