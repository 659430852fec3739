package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A world is a group's log, its admin, and three devices of one account that do what Next says.
type world struct {
	devices [3]device
	head    uint64
	keys    ident.GroupGeneration
	member  ID     // the account's key in the log; zero: it is no member
	joined  uint64 // its latest admission
	past    ident.GroupGeneration
	leaves  bool
	log     []admission
	open    Invitation // the personal invitation that the log has open
	asks    []Attempt  // the requests that the nodes hold
	removal unixms.Time
	drawn   byte
	wants   bool // the user's last command was to join
	known   bool // no device has acted since, or at the time, without knowing the others' facts
}

type admission struct {
	key    ID
	joined uint64
	keys   ident.GroupGeneration
}

type device struct {
	Record
	joined  uint64
	keys    ident.GroupGeneration
	revoked bool
}

const now = 1

func (w *world) local(i int) Local {
	l := Local{Device: ident.DeviceID{byte(i)}, Removal: w.removal, Keep: time.Hour, Joined: w.devices[i].joined,
		Keys: w.devices[i].keys}
	for j, d := range w.devices {
		if !d.revoked {
			l.Devices = append(l.Devices, ident.DeviceID{byte(j)})
		}
	}
	return l
}

func (w *world) view(i int) View { return Derive(w.devices[i].Record, w.local(i), now) }

func (w *world) clone() *world {
	c := *w
	c.asks, c.log = slices.Clone(w.asks), slices.Clone(w.log)
	for i := range c.devices {
		c.devices[i].Record = c.devices[i].Clone()
	}
	return &c
}

func (w *world) String() string {
	var b strings.Builder
	fmt.Fprint(&b, w.head, w.keys, w.member[0], w.joined, w.past, w.leaves, w.open.Serial, w.removal, w.wants, w.known)
	for _, a := range w.asks {
		fmt.Fprint(&b, " ", a.ID[0])
	}
	for _, in := range w.log {
		fmt.Fprint(&b, " ", in.key[0], in.joined)
	}
	for _, d := range w.devices {
		fmt.Fprint(&b, " ", d.joined, d.keys, d.revoked, string(d.Encode()))
	}
	return b.String()
}

func (w *world) invitation(personal bool) Invitation {
	w.head++
	return Invitation{ID: ID{byte(w.head)}, Serial: w.head, Head: w.head, Generation: w.keys, Expires: 1000,
		Personal: personal, Direct: personal, Secret: []byte{1}}
}

func (w *world) begin(i int, in Invitation) {
	w.drawn++
	w.devices[i].Begin(ID{w.drawn, 1}, []byte{1}, in, w.local(i), now)
}

func (w *world) admit(key ID) {
	w.head++
	w.member, w.joined, w.leaves, w.open = key, w.head, false, Invitation{}
	w.log = append(w.log, admission{key, w.head, w.keys})
}

func (w *world) remove() {
	w.head++
	w.keys++
	w.member, w.past, w.leaves = ID{}, w.keys, false
}

// enter gives a device the keys of the account's membership.
func (w *world) enter(i int) { w.enterAt(i, w.log[len(w.log)-1]) }

func (w *world) enterAt(i int, a admission) {
	d := &w.devices[i]
	if d.Enters(a.joined, a.key, w.local(i)) {
		d.joined, d.keys = a.joined, a.keys
	}
	d.Grant(a.joined, a.key, now)
}

func (w *world) leave(i int) {
	d := &w.devices[i]
	w.leaves = w.leaves || w.joined == d.joined && w.member != ID{}
	d.End(d.joined, TermLeft, d.keys+1)
	d.joined = 0
}

// act performs a device's immediate actions.
func (w *world) act(i int) {
	d := &w.devices[i]
	for range 20 {
		d.Tidy(w.local(i), now)
		next := Next(d.Record, w.local(i), now)
		if len(next) == 0 || !next[0].Verb.Immediate() {
			return
		}
		switch a := next[0].Attempt; next[0].Verb {
		case EraseKeys:
			d.joined = 0
		case RecordTerm:
			d.Admit(d.joined)
		case Leave:
			d.NoteLeft(a.ID)
			w.leave(i)
		case Accept:
			w.known = w.known && w.wants // the device has not heard that the user declined
			w.begin(i, a.Invitation)
		case Abandon:
			d.Fail(a.Invitation.ID, "old link")
		}
	}
	panic("the immediate actions do not end")
}

// work lets a device read the log and perform its actions once. Keys come from a sibling only in exchange.
func (w *world) work(i int) {
	d := &w.devices[i]
	if d.joined != 0 && (d.joined != w.joined || w.member == ID{}) {
		d.End(d.joined, TermRemoved, d.keys+1)
		d.joined = 0
		w.act(i)
	}
	for _, in := range w.log {
		if a := d.Attempts[in.key]; a.Keys != nil && (d.joined == 0 || a.rejoins()) {
			w.enterAt(i, in)
			w.act(i)
		}
	}
	for _, action := range Next(d.Record, w.local(i), now) {
		w.perform(i, action)
	}
}

func (w *world) perform(i int, action Action) {
	d, a := &w.devices[i], action.Attempt
	same := func(b Attempt) bool { return b.ID == a.ID }
	switch action.Verb {
	case SelfJoin:
		switch {
		case w.member != ID{}:
			d.Admit(w.joined)
			d.Close(a.ID)
			d.Drop(func(o Offer) bool { return o.ID == a.Invitation.ID })
		case w.open.ID == a.Invitation.ID:
			w.admit(a.ID)
			w.enter(i)
		default:
			d.Fail(a.Invitation.ID, "withdrawn")
		}
	case AskAdmins:
		if d.Term.Past == 0 && d.Term.Joined > 0 && a.Invitation.Generation < w.past {
			d.Fail(a.Invitation.ID, "old link")
		} else if !slices.ContainsFunc(w.asks, same) {
			w.asks = append(w.asks, a)
		}
	case Withdraw:
		w.asks = slices.DeleteFunc(w.asks, same)
		d.NoteWithdrawn(a.ID)
	case SeekKeys:
		if w.member == (ID{}) {
			w.rejoin(i)
			d.Refuse(w.joined)
		} else if !slices.ContainsFunc(w.devices[:], func(s device) bool { return s.joined == w.joined && !s.revoked }) {
			a = w.rejoin(i)
			if !slices.ContainsFunc(w.asks, same) {
				w.asks = append(w.asks, a)
			}
		}
	}
}

func (w *world) rejoin(i int) Attempt {
	if w.devices[i].CurrentRejoin(w.local(i), now) == nil {
		w.begin(i, Invitation{})
	}
	return *w.devices[i].CurrentRejoin(w.local(i), now)
}

// answer lets the admin confirm a departure and answer the requests.
func (w *world) answer() {
	if w.leaves {
		w.remove()
	}
	for _, a := range w.asks {
		switch {
		case a.rejoins() && w.member != ID{} && w.member != a.ID && a.After.Joined == w.joined:
			w.remove()
			w.admit(a.ID)
		case !a.rejoins() && w.member == ID{} && a.Invitation.Generation >= w.past:
			w.admit(a.ID)
		}
	}
	w.asks = nil
}

func (w *world) send(from, to int) {
	a, b := &w.devices[from], &w.devices[to]
	b.Record = Merge(Merge(b.Record, a.ForSiblings()), Record{Term: a.Term})
	w.act(to)
	if a.joined == w.joined && a.joined != 0 && w.member != (ID{}) {
		w.enter(to)
	}
}
