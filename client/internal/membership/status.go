package membership

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Local holds the facts that a device does not share in a record.
type Local struct {
	Device     ident.DeviceID
	Devices    []ident.DeviceID // of the account
	Generation ident.Generation // of the account
	Removal    unixms.Time      // when the account last removed a device
	Keep       time.Duration    // the lifetime of mail

	Joined   uint64                // the term whose keys the device has; 0: none
	Keys     ident.GroupGeneration // the generation of those keys
	Leaving  bool                  // the device keeps them only to repeat its departure until an admin confirms it
	Replaced bool                  // a successor continues the group
	Unsure   bool                  // a restore may have taken them out of the nodes' log
}

// Status is an account's relation to a group, as one device shows it.
type Status string

// The statuses. Devices with equal records differ only in Joined and Returning, once Next has no action that erases keys.
const (
	Outside   Status = "outside"   // the account has declined, or knows nothing of the group
	Invited   Status = "invited"   // an invitation awaits an answer
	Waiting   Status = "waiting"   // an attempt to join is under way
	Joined    Status = "joined"    // a member, with keys
	Returning Status = "returning" // a member whose keys this device lacks
	Left      Status = "left"
	Removed   Status = "removed"
	Disbanded Status = "disbanded"
)

// A View is the result of Derive.
type View struct {
	Status  Status
	Offer   *Offer   // the best open offer, if the status is Invited or Waiting
	Attempt *Attempt // the newest join, if the status is Waiting
	Cause   string   // why the last join failed, if the status is Removed or Left
}

// Derive returns the status. The time only chooses among several offers.
func Derive(r Record, l Local, now unixms.Time) View {
	switch {
	case l.Joined != 0 && l.Leaving:
		return View{Status: Left}
	case l.Joined != 0 && !r.ends(l.Joined):
		return View{Status: Joined}
	case r.Term.Phase == TermDisbanded:
		return View{Status: Disbanded}
	}
	v := View{Offer: r.bestOffer(now), Attempt: r.currentJoin(l)}
	last := r.outcome()
	switch {
	case v.Attempt != nil:
		v.Status = Waiting
	case v.Offer != nil:
		v.Status = Invited
	case r.IsMember():
		v.Status = Returning
	case last.Canceled, last.Failure == "" && r.Term.Phase == TermNone:
		v.Status = Outside
	case r.Term.Phase == TermLeft:
		v.Status, v.Cause = Left, last.Failure
	default:
		v.Status, v.Cause = Removed, last.Failure
	}
	return v
}

// ends reports whether the membership that began with commit joined has ended.
func (r Record) ends(joined uint64) bool { return r.Term.Ended() && r.Term.Joined >= joined }

// IsMember reports whether the account is a member as far as a device without keys can tell.
func (r Record) IsMember() bool {
	if r.Term.Phase != TermOpen && r.Term.Phase != TermUndone {
		return false
	}
	for _, a := range r.attempts() {
		if a.rejoins() && !r.overtaken(a) {
			return !a.Refused
		}
	}
	return true
}

// overtaken reports whether a term has begun since an attempt and its invitation were made.
func (r Record) overtaken(a Attempt) bool {
	return a.After.compare(r.Term.Position) < 0 && (a.rejoins() || a.Invitation.Head < r.Term.Index())
}

// Exposed reports whether a device that has since been removed from the account may know the attempt's keys.
func (a Attempt) Exposed(l Local) bool { return a.Removal < l.Removal }

// live reports whether the account still wants an attempt to succeed.
func (r Record) live(a Attempt, l Local) bool {
	return !a.Closed && !a.Canceled && !a.Withdrawn && !a.Exposed(l) && !r.overtaken(a)
}

// currentJoin returns the newest live join. Admins ignore a member's join request, so a link that needs one waits until
// the membership is known to have ended.
func (r Record) currentJoin(l Local) *Attempt {
	for _, a := range r.attempts() {
		if !a.rejoins() && r.live(a, l) && (a.Invitation.Direct || !r.IsMember()) {
			return &a
		}
	}
	return nil
}

// outcome returns the newest join since the term that was canceled or has failed, or the zero Attempt.
func (r Record) outcome() Attempt {
	for _, a := range r.attempts() {
		if !a.rejoins() && a.After == r.Term.Position && a.Granted == 0 && (a.Canceled || a.Failure != "") {
			return a
		}
	}
	return Attempt{}
}

// Outdated reports whether an invitation is older than the account's last membership, or than its end. It compares
// places in the log because clocks differ; a current member is never invited.
func (r Record) Outdated(in Invitation) bool {
	if in.Personal {
		return in.Head < r.Term.Index()
	}
	return in.Generation < r.Term.Past
}

// bestOffer returns the offer to show, or nil.
func (r Record) bestOffer(now unixms.Time) *Offer {
	for _, o := range r.rankedOffers(now) {
		// Only a trusted invitation shows that a membership has ended.
		if !r.Outdated(o.Invitation) && !r.replaced(o) && (!r.IsMember() || o.Personal && o.trusted()) {
			return &o
		}
	}
	return nil
}

// rankedOffers returns the open offers, best first. A stranger's offer displaces no other that is still valid.
func (r Record) rankedOffers(now unixms.Time) []Offer {
	open := slices.DeleteFunc(r.offers(), func(o Offer) bool { return o.Closed })
	rank := func(o Offer) int {
		switch {
		case o.Expires <= now:
			return 2
		case o.trusted():
			return 0
		}
		return 1
	}
	slices.SortStableFunc(open, func(a, b Offer) int { return cmp.Compare(rank(a), rank(b)) })
	return open
}

// replaced reports whether a later invitation has taken the place of o. One that is closed does not replace those
// that arrive after it, because a restore may have shortened the log, nor those of others, because it may be forged.
func (r Record) replaced(o Offer) bool {
	for _, p := range r.Offers {
		if p.Head <= o.Head || p.Serial == o.Serial || p.Expires <= o.At {
			continue
		}
		bySameSender := p.From == o.From && (!p.Closed || p.At >= o.At)
		byTrustedSender := !p.Closed && p.trusted() && o.trusted()
		if bySameSender || byTrustedSender {
			return true
		}
	}
	return false
}

// Enters reports whether a device should install the keys of a membership that it has found in the nodes' log.
func (r Record) Enters(joined uint64, key ID, l Local) bool {
	after := r.Clone()
	after.Grant(joined, key, 0)
	return joined > l.Joined && after.Term.Joined == joined && !after.Term.Ended()
}

// Candidates returns the attempts whose keys the log may yet admit, newest first: the joins, or the rejoins.
func (r Record) Candidates(rejoins bool) []Attempt {
	return slices.DeleteFunc(r.attempts(), func(a Attempt) bool { return a.Closed || a.rejoins() != rejoins })
}

// rejoinReuse is the time after a rejoin request for which its keys are used again. Later, the welcome may have expired
// unread, and keys admit only once.
const rejoinReuse = 14 * 24 * time.Hour

// CurrentRejoin returns the attempt with which to ask the admins again, or nil if that needs a new one.
func (r Record) CurrentRejoin(l Local, now unixms.Time) *Attempt {
	for _, a := range r.Candidates(true) {
		if r.live(a, l) && !a.Refused && now.Sub(a.Touched) < rejoinReuse {
			return &a
		}
	}
	return nil
}

// UsedInvitation returns the invitation with which the membership that began with commit joined was obtained. Its
// Secret is nil if that is unknown or erased.
func (r Record) UsedInvitation(joined uint64) Invitation {
	for _, a := range r.attempts() {
		if a.Granted == joined {
			return a.Invitation
		}
	}
	return Invitation{}
}
