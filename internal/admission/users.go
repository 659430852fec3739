package admission

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// inviterAllowance is the number of unused invitations that a steward, or a user with CanInvite, may have.
const inviterAllowance = 100

// allowance returns the number of unused invitations that a user may have.
func (r *Roster) allowance(user Key, p directory.Params) int {
	if r.isInviter(user) {
		return max(inviterAllowance, p.UserInvites())
	}
	return p.UserInvites()
}

// isInviter reports whether a user may invite by a right of their own.
func (r *Roster) isInviter(user Key) bool {
	at, listed := r.find(user)
	return listed && (r.Users[at].CanInvite || r.Users[at].Steward)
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
	u, err := r.user(c.Subject)
	if err != nil {
		return false, err
	}
	canInvite := c.Uses == 1
	if c.Time == u.SetAt && c.Text == u.Label && canInvite == u.CanInvite {
		return false, nil
	}
	if err := checkSetting(c, u, now); err != nil {
		return false, err
	}
	u.Label, u.CanInvite, u.SetAt = c.Text, canInvite, c.Time
	return r.put(u, MaxUsers)
}

func (r *Roster) user(k Key) (User, error) {
	at, listed := r.find(k)
	if !listed {
		return User{}, fault.New(fault.NotFound, "", "there is no user %s", k.ID())
	}
	return r.Users[at], nil
}

// checkSetting returns nil if c, a Set or an Appoint, is well-formed and follows the last change of u.
func checkSetting(c *Change, u User, now unixms.Time) error {
	switch {
	case c.Time <= u.SetAt:
		return fault.New(fault.Invalid, "", "user %s has changed meanwhile: try again", u.Key.ID())
	case c.Uses > 1 || c.Time > now.Add(slack):
		return errClock("the change is malformed or from the future")
	}
	return nil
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

// Invitees returns the users whom a user has invited, directly or through others, nearest first. It omits those whom the admin
// has revoked.
func (r *Roster) Invitees(of Key) (admitted []User) {
	invitedBy := map[Key][]User{}
	for _, u := range r.Users {
		invitedBy[u.InvitedBy] = append(invitedBy[u.InvitedBy], u)
	}
	// Only the admin readmits a user, so invitations form no cycle.
	for queue := slices.Clone(invitedBy[of]); len(queue) > 0; queue = queue[1:] {
		if queue[0].RevokedAt == 0 || queue[0].Undoable {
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
	Steward   bool
	// Commitment is that of the invitation by which the user came, while its maker is a steward. Otherwise it is zero.
	Commitment [32]byte
}

// StandingOf returns the standing of the user whom one of keys admits. Errors: those of Check.
func (r *Roster) StandingOf(p directory.Params, keys ...Key) (Standing, error) {
	refusal := ErrStranger()
	for _, k := range keys {
		var user Key
		if user, refusal = r.admittedAs(k); refusal == nil {
			return Standing{ID: user.ID(), Label: r.Labels()[user], CanInvite: r.allowance(user, p) > 0,
				Steward: r.isSteward(user), Commitment: r.commitmentFor(user)}, nil
		}
	}
	return Standing{}, refusal
}
