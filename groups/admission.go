package groups

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Admission describes how the account's current membership began. It derives from the log alone, so it is the
// same on all devices of the account.
type Admission struct {
	// Since is the index of the commit after which messages are meant for the account: the one that admitted
	// it or, for a guest, Invited. It is 0 if every message that the state decrypts is, as
	// with granted history or after a rejoin.
	Since uint64
	// Invited is the index of the commit since which a guest had been invited without a break, or 0. That precedes the
	// invitation that it used if an admin has renewed an earlier one. Shared.Enter may miss such a renewal.
	Invited uint64
	// Listed is Invited for a guest, and otherwise the index of the commit that admitted the account. It is 0 for the
	// group's creator. A rejoin changes neither it nor ShareDays.
	Listed uint64
	// ShareDays is the history that the admission granted.
	ShareDays uint16
	// LostRole is the role that a rejoin took from the account, or 0.
	LostRole Role
	// Replaces is Member.Joined of the membership that a rejoin replaced, or 0.
	Replaces uint64
}

// Admission describes the account's admission. It is valid right after Enter.
func (s *State) Admission() Admission { return s.admission }

// noteAdmission updates r with the effect on this account of c, the commit that led from r.before to r.last.
func (s *State) noteAdmission(r *replayed, c *commit, all *secret) {
	if was := r.before.member(s.self); was != nil {
		r.role = was.Role
		r.invited = 0
		return
	}
	if r.last.core.member(s.self) == nil {
		r.noteInvitation(s.self, c.Index)
		return
	}
	r.admission = Admission{Since: c.Index, Listed: r.admission.Listed, ShareDays: r.admission.ShareDays}
	p, err := s.open(c, all)
	if err != nil {
		return
	}
	ch, err := decodeChange(c.Kind, p.change)
	if err != nil || c.Kind == KindCreate {
		return
	}
	i := slices.IndexFunc(ch.Adds, func(a Addition) bool { return a.Member.Account == s.self })
	if i < 0 {
		return
	}
	in, err := r.before.findInvite(ch.Adds[i].Serial)
	if err == nil && in.bound() {
		r.admission.Invited = cmp.Or(r.invited, in.Commit)
	}
	if err == nil {
		r.admission.Listed = cmp.Or(r.admission.Invited, c.Index)
		r.admission.ShareDays = in.ShareDays
	}
	switch {
	case err != nil: // a rejoin uses no invitation
		r.admission.Since = 0
		r.admission.Replaces = ch.Adds[i].Replaces
		if r.role > Plain {
			r.admission.LostRole = r.role
		}
	case in.ShareDays > 0:
		r.admission.Since = 0
	case in.bound():
		r.admission.Since = r.admission.Invited
	}
}

// noteInvitation updates r.invited after a commit that leaves an account outside the group.
func (r *replayed) noteInvitation(id ident.AccountID, index uint64) {
	old, current := r.before.inviteOf(id), r.last.core.inviteOf(id)
	switch {
	case current == nil:
		r.invited = 0
	case current.Commit != index: // the commit concerns something else
	case old == nil || old.NotAfter < r.last.at:
		r.invited = index
	default:
		r.invited = cmp.Or(r.invited, old.Commit)
	}
}

// inviteOf returns the invitation that has keys for an account, or nil.
func (c *core) inviteOf(id ident.AccountID) *Invite {
	for i := range c.invites {
		if in := &c.invites[i]; !in.sharesKey() && in.guest(id) != nil {
			return in
		}
	}
	return nil
}

// admitsWithoutHistory reports whether ch gives keys to an account that was granted no history. A rejoin does not count: it
// follows the removal that started the generation.
func (s *State) admitsWithoutHistory(ch *Change) bool {
	switch ch.Kind {
	case KindAdd:
		return slices.ContainsFunc(ch.Adds, func(a Addition) bool { return a.Serial != 0 && a.ShareDays == 0 })
	case KindInvite:
		return ch.Invite.ShareDays == 0 && (len(ch.Invite.keyedGuests()) > 0 || s.core.door(&ch.Invite))
	}
	return false
}

// TakeEarlierSlot adds the day keys from a slot that a self-join invitation received in a generation that ended
// before the join. Call it after Enter and TakeHistory, with the DoorKeys, the commit that carried the slot,
// and the time when its generation ended. The keys of an invitation that was renewed can also bring earlier days of the
// current generation; ended is then ignored.
//
// Errors: Invalid (not DoorKeys, or not an earlier slot), Denied (the slot is encrypted to other
// keys), Unauthenticated (not by the commit's author), Corrupt.
func (s *State) TakeEarlierSlot(t *EntryKeys, commit, slot []byte, ended time.Time) error {
	c, err := decodeCommit(commit)
	if err != nil {
		return err
	}
	if !t.byDoor() || c.Generation > s.core.gen || c.Generation == s.core.gen && c.Index >= s.grant.index {
		return fault.New(fault.Invalid, "take earlier slot", "commit %d has no earlier slot of a self-join", c.Index)
	}
	o, err := s.openSlot(c, t.locator(c), slot, t.leaves[:1])
	if err != nil {
		return err
	}
	p, err := s.open(c, &o.all)
	if err != nil {
		return err
	}
	signer, ok := s.core.signer(p.author, c.Generation)
	if !ok || !o.of(&taken{at: p.at, signer: signer}) {
		return fault.New(fault.Unauthenticated, "take earlier slot",
			"the slot is not signed by the author of commit %d", c.Index)
	}
	if o.g == s.core.gen {
		if current := &s.chains[len(s.chains)-1]; o.day < current.day {
			current.begin(o.day, &o.ck)
		}
		return nil
	}
	past := chain{g: o.g, day: o.day, live: true, ck: o.ck}
	past.retire(Day(ended))
	i := slices.IndexFunc(s.chains, func(c chain) bool { return c.g >= past.g })
	switch {
	case s.chains[i].g > past.g && len(s.chains) < maxChains:
		s.chains = slices.Insert(s.chains, i, past)
	case s.chains[i].g == past.g && s.chains[i].day >= past.day: // release 0.5 shares useless keys when its admin comes back
		s.chains[i] = past
	}
	return nil
}
