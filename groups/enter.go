package groups

import (
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// EntryKeys holds the account's keys with which a device enters a group: those of a newly added member, or those
// that another device of the account handed over.
type EntryKeys struct {
	private.Redacted
	group  ident.GroupID
	self   ident.AccountID
	sign   secret
	leaves []leafKey

	slot secret // locates an added member's first slot, or a self-join invitation's slots

	// for a self-join
	from   ident.GroupGeneration // the generation of its invitation
	opened uint64                // the commit that opened it, or a later one

	// for a handover
	at    Locator // locator and commit index of the newest slot
	index uint64
	read  secret
	head  uint64 // the other device's head of the log
	sum   [32]byte
	first uint32 // first day of the current generation that the other device can decrypt
	ck    secret
	days  []pastDay // keys of past generations
}

// EntryKeys returns the entry keys of a member that an admin added with the keys k.
func (k *Keys) EntryKeys(group ident.GroupID, self ident.AccountID) *EntryKeys {
	return &EntryKeys{group: group, self: self, sign: k.sign, leaves: []leafKey{{number: 1, key: k.leaf}},
		slot: k.slot}
}

// Handover returns the data with which another device of the account enters the group and decrypts the same
// messages, including the newest 60 day keys of past generations. It has at most 4 KiB, so more than 33 leaf
// keys displace the oldest days. It is as secret as the state.
func (s *State) Handover() []byte {
	c := &s.chains[len(s.chains)-1]
	t := &EntryKeys{group: s.group, self: s.self, sign: s.sign, leaves: s.leaves, at: s.at, index: s.grant.index,
		read: s.grant.read(), first: c.day, ck: c.ck}
	t.head, t.sum = s.Head()
	days := s.pastDays(0)
	t.days = days[:min(len(days), (maxHandover-len(t.encode()))/dayKeySize)]
	return t.encode()
}

// Group returns the group's ID.
func (t *EntryKeys) Group() ident.GroupID { return t.group }

// Self returns the account.
func (t *EntryKeys) Self() ident.AccountID { return t.self }

// ReadKey returns the seed of the key that fetches log and slots; of a handover only.
func (t *EntryKeys) ReadKey() private.Key { return t.read.key() }

// Head returns the head of the log as the author of a handover knew it, which orders two handovers.
func (t *EntryKeys) Head() (index uint64, sum [32]byte) { return t.head, t.sum }

// Locator reports whether a commit may carry the key slot to enter with, and returns its locator. For a
// handover exactly one commit does. For a new member any addition may. For a self-join, any commit that
// starts a generation may, and the one that opened the invitation.
func (t *EntryKeys) Locator(b []byte) (at Locator, ok bool) {
	c, err := decodeCommit(b)
	if err != nil || !t.candidate(c) {
		return at, false
	}
	return t.locator(c), true
}

func (t *EntryKeys) candidate(c *commit) bool {
	if t.index != 0 {
		return c.Index == t.index
	}
	if !t.byDoor() {
		return c.Kind == KindAdd
	}
	if c.Generation < t.from || c.SlotsRoot == [32]byte{} || c.Kind == KindInvite && c.Index > t.opened {
		return false
	}
	return c.Kind != KindCreate && c.Kind != KindAdd
}

func (t *EntryKeys) locator(c *commit) Locator {
	switch {
	case t.index != 0:
		return t.at
	case t.byDoor() && c.Kind == KindInvite:
		return locate(&t.slot, c.Generation, c.Index)
	}
	return locate(&t.slot, c.Generation, 0)
}

// encode returns the bytes of a handover; DecodeHandover reads them.
func (t *EntryKeys) encode() []byte {
	var b cryptobyte.Builder
	b.AddUint8(formatVersion)
	b.AddBytes(t.group[:])
	b.AddBytes(t.self[:])
	b.AddBytes(t.sign.b[:])
	addLeafKeys(&b, t.leaves)
	b.AddBytes(t.at[:])
	b.AddUint64(t.index)
	b.AddBytes(t.read.b[:])
	b.AddUint64(t.head)
	b.AddBytes(t.sum[:])
	b.AddUint32(t.first)
	b.AddBytes(t.ck.b[:])
	addDays(&b, t.days)
	return b.BytesOrPanic()
}

// DecodeHandover parses the output of Handover. Errors: Corrupt.
func DecodeHandover(b []byte) (*EntryKeys, error) {
	s, t := cryptobyte.String(b), new(EntryKeys)
	var version uint8
	var ok bool
	if !s.ReadUint8(&version) || version != formatVersion || !s.CopyBytes(t.group[:]) ||
		t.group[0] != ident.GroupType || !s.CopyBytes(t.self[:]) ||
		t.self[0] != ident.AccountType || !s.CopyBytes(t.sign.b[:]) {
		return nil, fault.New(fault.Corrupt, "decode handover", "malformed")
	}
	if t.leaves, ok = readLeafKeys(&s); !ok || !s.CopyBytes(t.at[:]) || !s.ReadUint64(&t.index) ||
		!s.CopyBytes(t.read.b[:]) || !s.ReadUint64(&t.head) ||
		!s.CopyBytes(t.sum[:]) || t.index == 0 || t.head < t.index || !s.ReadUint32(&t.first) ||
		t.first > maxDay || !s.CopyBytes(t.ck.b[:]) {
		return nil, fault.New(fault.Corrupt, "decode handover", "malformed")
	}
	if t.days, ok = readDays(&s, maxHistory*historyKeys); !ok || !s.Empty() {
		return nil, fault.New(fault.Corrupt, "decode handover", "malformed")
	}
	return t, nil
}

// Enter builds a device's state from its entry keys, the whole log, and the key slot that EntryKeys.Locator finds. It
// applies the log up to that slot's commit, or up to the account's self-join; use Needs and Apply for the
// rest. in is the invitation that was used, or nil. After a self-join the state decrypts only the days that
// the invitation shares and, for a guest, those since it was invited. After a handover it decrypts the same
// days as the other device.
//
// Errors: Denied (the slot belongs to no such commit or to other keys, or no member has these keys), Stale
// (the log is shorter than the inviter's or the other device's), Unavailable (keys of past generations are
// missing until an admin commits), Corrupt and Unauthenticated (the log is not the group's).
func Enter(now time.Time, cluster ident.ClusterID, t *EntryKeys, in *Invitation, log [][]byte,
	slot []byte) (*State, error) {
	return (*Shared)(nil).Enter(now, cluster, t, in, log, slot)
}

// Enter is like the function Enter, with the same errors, for several accounts in one process.
func (sh *Shared) Enter(now time.Time, cluster ident.ClusterID, t *EntryKeys, in *Invitation, log [][]byte,
	slot []byte) (*State, error) {
	mailbox, err := account.GroupMailboxOf(t.group, cluster)
	if err != nil {
		return nil, err
	}
	s := newState(place{t.group, mailbox}, t.self, t.sign, append([]leafKey(nil), t.leaves...))
	s.shared = sh
	commits, err := s.readLog(log)
	if err != nil {
		return nil, err
	}
	if err := t.checkHeads(in, commits); err != nil {
		return nil, err
	}
	o, at, err := t.find(&s.place, commits, slot)
	if err != nil {
		return nil, err
	}
	sign := t.sign.public()
	r, err := s.replayTo(commits, at, o, func(c *core, _ int) bool {
		me := c.member(t.self)
		return !o.door || me != nil && me.Sign == sign && me.Door && me.JoinedGen == o.g
	})
	if err != nil {
		return nil, err
	}
	me := r.last.core.member(t.self)
	if me == nil || me.Sign != sign {
		return nil, fault.New(fault.Denied, "enter group", "no member in the log has these keys")
	}
	if err := r.checkSlot(o); err != nil {
		return nil, err
	}
	for _, c := range commits[max(0, r.end+1-keptHeads):r.end] {
		s.heads = append(s.heads, c.hash)
	}
	if o.door {
		o.next = o.doorSecret(t.self)
	}
	s.adopt(now, commits[r.end], r.last, o.grant, o)
	s.admission = r.admission
	if o.door {
		s.forgetBefore(now, commits[r.end], r)
	}
	if t.index != 0 {
		if err := s.openAsHanded(t); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// readLog verifies, without any keys, that a log is one signature chain that starts at the mailbox's key.
func (at *place) readLog(log [][]byte) ([]*commit, error) {
	out := make([]*commit, 0, len(log))
	var prev [32]byte
	signer, gen, pks, form := [32]byte(at.mailbox), ident.GroupGeneration(0), publics{}, Form(0)
	for i, b := range log {
		c, err := decodeCommit(b)
		if err != nil {
			return nil, err
		}
		if c.Index != uint64(i)+1 || c.PrevHash != prev {
			return nil, fault.New(fault.Corrupt, "read group log", "commit %d does not follow the one before",
				i+1)
		}
		if i == 0 {
			form = c.Form
		}
		if err := at.checkSigned(c, signer, gen, form, &pks); err != nil {
			return nil, err
		}
		prev, signer, gen, pks = c.hash, c.Admin, c.Generation, publicsOf(&c.CommitHeader)
		out = append(out, c)
	}
	return out, nil
}

// checkHeads checks the log against the heads in the invitation and the entry keys.
func (t *EntryKeys) checkHeads(in *Invitation, log []*commit) error {
	check := func(index uint64, sum [32]byte) error {
		switch {
		case index > uint64(len(log)):
			return &fault.Error{Kind: fault.Stale, Op: "enter group",
				Detail: "the log is shorter than it was known to be", Head: index}
		case index > 0 && log[index-1].hash != sum:
			return fault.New(fault.Corrupt, "enter group", "the log is forked at or before commit %d", index)
		}
		return nil
	}
	if in != nil {
		if in.Group != t.group {
			return fault.New(fault.Invalid, "enter group", "the invitation is for another group")
		}
		if err := check(in.HeadIndex, in.HeadHash); err != nil {
			return err
		}
	}
	return check(t.head, t.sum)
}

// find decrypts the slot and returns the position of its commit in the log.
func (t *EntryKeys) find(at *place, log []*commit, slot []byte) (*opened, int, error) {
	leaves := t.leaves
	if t.byDoor() {
		leaves = leaves[:1]
	}
	for i, c := range slices.Backward(log) {

		if !t.candidate(c) || len(slot) < 32 || [32]byte(slot[:32]) != c.SlotsRoot {
			continue
		}
		o, err := at.openSlot(c, t.locator(c), slot, leaves)
		if err == nil {
			return o, i, nil
		}
	}
	return nil, 0, fault.New(fault.Denied, "enter group",
		"the slot belongs to no commit in the log, or to other keys")
}

// replay applies a log whose last commit carried the slot o.
func (s *State) replay(log []*commit, o *opened) (*taken, error) {
	r, err := s.replayTo(log, len(log)-1, o, func(*core, int) bool { return true })
	if err != nil {
		return nil, err
	}
	return r.last, nil
}

// replayed is the result of replaying a log.
type replayed struct {
	slot   *taken // after the commit that carried the slot
	before *core  // before the last commit, if that is a different one
	last   *taken
	end    int // position of the last commit

	admission Admission // the account's newest
	role      Role      // the account's role when it was last a member
	invited   uint64    // the commit since which the account has been a guest; 0: it is none, or that is unknown
}

// checkSlot verifies that the commit's author signed the slot. A void commit has no known author.
func (r *replayed) checkSlot(o *opened) error {
	if r.slot.why == nil && !r.slot.core.void && !o.of(r.slot) {
		return fault.New(fault.Corrupt, "enter group",
			"the slot is not signed by its commit's author, or has the wrong day")
	}
	return nil
}

// replayTo applies log, whose commit at carried the slot o. It stops at the first commit from there on that
// done accepts, and fails if o's generation has none.
func (s *State) replayTo(log []*commit, at int, o *opened,
	done func(c *core, i int) bool) (*replayed, error) {
	for i := at; i < len(log); i++ {
		if log[i].Generation != o.g {
			log = log[:i]
		}
	}
	r, keys, begin := &replayed{last: &taken{core: s.core}}, map[ident.GroupGeneration]*secret{o.g: &o.all}, 0
	if t := s.shared.find(log[at].hash); t != nil {
		r.slot, r.last, begin = t, t, at+1
		if done(t.core, at) {
			r.end = at
			return r, nil
		}
	} else {
		keys = s.walkBack(log, &o.all)
	}
	for i := begin; i < len(log); i++ {
		c := log[i]
		t, err := s.replayCommit(r.last, c, keys)
		if err != nil {
			return nil, err
		}
		r.before, r.last, r.end = r.last.core, t, i
		s.noteAdmission(r, c, keys[c.Generation])
		if i == at {
			r.slot = t
		}
		if i >= at && done(t.core, i) {
			return r, nil
		}
	}
	return nil, fault.New(fault.Denied, "enter group",
		"no member with these keys joined in generation %d", o.g)
}

// replayCommit applies the commit that follows t. keys holds the member secrets of the generations.
func (s *State) replayCommit(t *taken, c *commit, keys map[ident.GroupGeneration]*secret) (*taken, error) {
	all, past := keys[c.Generation], t.past
	if all == nil {
		return nil, fault.New(fault.Unavailable, "enter group",
			"no commit carries the keys of generation %d yet: an admin must make one", c.Generation)
	}
	if c.Generation > 1 && c.Generation != t.core.gen && c.Kind != KindDisband {
		past = after(past, keys[c.Generation-1])
	}
	return s.shared.take(&s.place, t.core, c, all, past)
}

// forgetBefore erases days that the self-join's invitation does not share, except those since a guest was
// invited.
func (s *State) forgetBefore(now time.Time, join *commit, r *replayed) {
	p, err := s.open(join, &s.grant.all)
	if err != nil {
		return
	}
	ch, err := decodeChange(join.Kind, p.change)
	if err != nil || r.before == nil || join.Kind != KindJoin {
		return
	}
	if in, err := r.before.findInvite(ch.Adds[0].Serial); err == nil {
		s.given = in.ShareDays
		if !in.bound() {
			day := min(Day(now), p.at.Day())
			s.chains[0].erase(day - min(day, uint32(in.ShareDays)))
		}
	}
}

// Given returns how many days of history the invitation of a self-join shares. It is valid right after Enter,
// and 0 for other ways of joining.
func (s *State) Given() int { return int(s.given) }

// walkBack recovers past member secrets from later commits, verifying each against its read key in the log.
func (s *State) walkBack(log []*commit, all *secret) map[ident.GroupGeneration]*secret {
	reads := map[ident.GroupGeneration][32]byte{}
	for _, c := range log {
		reads[c.Generation] = c.Read
	}
	keys := map[ident.GroupGeneration]*secret{log[len(log)-1].Generation: all}
	for _, l := range slices.Backward(log) {
		g := l.Generation
		if keys[g] == nil {
			continue
		}
		p, err := s.open(l, keys[g])
		if err != nil {
			continue
		}
		for j := range p.earlier {
			old := g - ident.GroupGeneration(len(p.earlier)-j)
			if read, ok := reads[old]; ok && keys[old] == nil && opens(&p.earlier[j], s.group, old, read) {
				keys[old] = &p.earlier[j]
			}
		}
	}
	return keys
}
