package admission

import (
	"crypto/sha256"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Limits of orders.
const (
	OrdersPerDay = 10    // of one steward, in any 24 hours
	maxOrders    = 1_024 // that a roster keeps
)

// An Order is the record of a change that a steward has made to a user.
type Order struct {
	Key           Key  // the hash of the change
	Verb          Verb // Remove, Readmit, Allow or Forbid
	Steward, User Key
	At            unixms.Time
	Reversed      bool // by the admin
}

// opposites has the verb that reverses each order.
var opposites = map[Verb]Verb{Remove: Readmit, Readmit: Remove, Allow: Forbid, Forbid: Allow}

func (r *Roster) isSteward(user Key) bool {
	at, listed := r.find(user)
	return listed && r.Users[at].Steward
}

// CheckSteward returns nil if a user is a steward, and the key actor may act for that user. Errors: Denied, Unauthenticated
// (actor is not known as the user's).
func (r *Roster) CheckSteward(p directory.Params, user, actor Key) error {
	at, listed := r.find(user)
	switch {
	case listed && actor == user && r.Users[at].ListedAt != 0 && r.Users[at].Steward:
		return errRemoved()
	case actor != user && (!listed || !r.speaksFor(actor, r.Users[at])):
		return ErrStranger() // it learns nothing about the user
	case !listed || !r.Users[at].Steward:
		return denied(reason.NoSteward, reason.PrefixNoSteward+": its admin can run swarmd user set "+user.ID()+" --steward")
	case !p.InviteOnly():
		// Accounts do not tell an open cluster which devices they have removed.
		return ErrOpen()
	}
	return nil
}

// ErrOpen returns the error for a steward of a cluster that needs no invitations. Errors: Denied.
func ErrOpen() error {
	return fault.New(fault.Denied, "", "an open cluster has no stewards: its admin can run swarmd admission invite-only")
}

// AppointUser returns the change that makes u a steward, or ends that.
func AppointUser(u User, steward bool, now unixms.Time) Change {
	c := Change{Verb: Appoint, Subject: u.Key, Time: max(now, u.SetAt+1)}
	if steward {
		c.Uses = 1
	}
	return c
}

func (r *Roster) appoint(c *Change, p directory.Params, now unixms.Time) (bool, error) {
	u, err := r.user(c.Subject)
	if err != nil {
		return false, err
	}
	steward := c.Uses == 1
	if c.Time == u.SetAt && steward == u.Steward {
		return false, nil
	}
	if err := checkSetting(c, u, now); err != nil {
		return false, err
	}
	if steward && u.RevokedAt != 0 {
		return false, fault.New(fault.Invalid, "", "user %s is revoked", u.Key.ID())
	}
	// A restore forgets SetAt, and with it that an appointment has ended.
	if steward && (c.Time < now.Add(-slack) || c.Time <= p.RestoredAt()) {
		return false, errOutdated()
	}
	if i := r.invitation(u.Via); !steward && i >= 0 && r.Invitations[i].Steward {
		// She could otherwise return the invitation, and use it again with another key.
		r.Invitations = slices.Clone(r.Invitations)
		r.Invitations[i].Withdrawn = true
	}
	u.Steward = steward
	u.SetAt = c.Time
	return r.put(u, MaxUsers)
}

// WithoutStewards returns r with all appointments ended. A cluster that stops being open needs that, because it has not
// been told which devices its stewards have removed.
func (r *Roster) WithoutStewards() *Roster {
	next := *r
	next.Users = slices.Clone(r.Users)
	for i := range next.Users {
		next.Users[i].Steward = false
	}
	return &next
}

func errOutdated() error {
	return errClock("the change is outdated or from the future")
}

// OrdersLeft returns how many orders a steward may give now.
func (r *Roster) OrdersLeft(steward Key, now unixms.Time) int {
	return max(0, OrdersPerDay-len(r.recentOrders(steward, now)))
}

// recentOrders returns a steward's orders of the last 24 hours.
func (r *Roster) recentOrders(steward Key, now unixms.Time) []Order {
	return slices.DeleteFunc(slices.Clone(r.Orders), func(o Order) bool { return o.Steward != steward || now.Sub(o.At) >= day })
}

// order applies and records a steward's order. Each one changes the user's entry, so none matches twice.
func (r *Roster) order(c *Change, p directory.Params, now unixms.Time) (bool, error) {
	o := Order{Key: sha256.Sum256(c.body()), Verb: c.Verb, Steward: c.Steward, User: c.Subject, At: now}
	if r.findOrder(o.Key) >= 0 {
		return false, nil // the answer was lost
	}
	u, err := r.user(c.Subject)
	if err != nil {
		return false, err
	}
	switch {
	case now.Sub(c.Time).Abs() > slack:
		return false, errOutdated()
	case u.entry().digest(p) != c.Digest:
		return false, fault.New(fault.Invalid, "", "the user's entry has changed meanwhile: list the users again").
			Because(reason.UserChanged)
	case u.Steward:
		return false, fault.New(fault.Invalid, "", "only the admin can change a steward").Because(reason.IsSteward)
	}
	if changed, err := r.carryOut(c.Verb, u, now); err != nil || !changed {
		return false, err
	}
	if recent := r.recentOrders(c.Steward, now); len(recent) >= OrdersPerDay {
		wait := recent[0].At.Add(day).Sub(now).Truncate(time.Minute) + time.Minute
		return false, fault.New(fault.Limited, "", "a steward gives at most ten orders a day: try again in %dh%02dm, or ask the admin",
			wait/time.Hour, wait%time.Hour/time.Minute).Because(reason.TooManyOrders)
	}
	if len(r.Orders) >= maxOrders {
		if now.Sub(r.Orders[0].At) < day {
			return false, fault.New(fault.Limited, "", "the stewards have given %d orders today: ask the admin", maxOrders)
		}
		r.Orders = r.Orders[1:]
	}
	r.Orders = append(slices.Clip(r.Orders), o)
	return true, nil
}

func (r *Roster) findOrder(k Key) int {
	return slices.IndexFunc(r.Orders, func(o Order) bool { return o.Key == k })
}

// carryOut makes the change that an order or its reversal asks for.
func (r *Roster) carryOut(verb Verb, u User, now unixms.Time) (bool, error) {
	if u.RevokedAt != 0 && !u.Undoable {
		return false, fault.New(fault.Invalid, "",
			"the admin has revoked the user, and only a new invitation from the admin undoes that").Because(reason.RevokedByAdmin)
	}
	before := u
	switch {
	case verb == Remove && u.RevokedAt == 0:
		r.exclude(&u, now)
		u.Undoable = true
	case verb == Readmit:
		u.RevokedAt = 0
		u.Undoable = false
	case verb == Allow || verb == Forbid:
		u.CanInvite = verb == Allow
	}
	if u == before {
		return false, nil
	}
	u.SetAt++
	return r.put(u, MaxUsers)
}

// Superseded reports whether the admin has since revoked, invited or appointed the user of an order. Reversing the order then
// leaves the user unchanged.
func (r *Roster) Superseded(o Order) bool {
	u, err := r.user(o.User)
	return err != nil || u.JoinedAt > o.At || u.Steward || u.RevokedAt != 0 && !u.Undoable
}

func (r *Roster) reverse(c *Change, now unixms.Time) (bool, error) {
	at := r.findOrder(c.Subject)
	if at < 0 {
		return false, fault.New(fault.NotFound, "", "there is no order %s", c.Subject.ID())
	}
	o := r.Orders[at]
	if o.Reversed {
		return false, nil
	}
	if !r.Superseded(o) {
		at, _ := r.find(o.User)
		if _, err := r.carryOut(opposites[o.Verb], r.Users[at], now); err != nil {
			return false, err
		}
	}
	r.Orders = slices.Clone(r.Orders)
	r.Orders[at].Reversed = true
	return true, nil
}
