package push

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// A registration lasts at least leastLife. It is renewed after renewAfter.
	leastLife  = 30 * 24 * time.Hour
	renewAfter = 7 * 24 * time.Hour
)

// A plan is the work of one round.
type plan struct {
	nodes  []*directory.Node
	sweeps []ident.PeerKey
	writes map[place]write
	// records that are no longer needed; the registrations among them are in groups that the account has left
	obsolete map[place]record
}

func (p *plan) empty() bool { return len(p.sweeps)+len(p.writes)+len(p.obsolete) == 0 }

// A write is what a place should hold.
type write struct {
	registration *pushwire.Registration // nil: nothing
	digest       [32]byte
}

// subscriptions returns the devices in the documents. Those that have turned notifications off or are no longer part
// of the account have a nil subscription.
func (r *Registrar) subscriptions(tx *store.Tx) map[ident.DeviceID]*pushwire.Subscription {
	out := map[ident.DeviceID]*pushwire.Subscription{}
	for _, subject := range r.core.Docs(tx).Subjects(devicesync.Push) {
		b, ok := r.core.Docs(tx).Get(devicesync.PushSubscription, subject)
		if !ok || len(subject) != len(ident.DeviceID{}) {
			continue
		}
		id := ident.DeviceID([]byte(subject))
		out[id] = nil
		if sub, err := pushwire.DecodeSubscription(b); err == nil && r.linked(id) {
			out[id] = &sub
		}
	}
	return out
}

func (r *Registrar) linked(id ident.DeviceID) (ok bool) {
	r.core.Keys.Read(func(s *account.State) {
		ok = slices.ContainsFunc(s.Devices(), func(d account.Device) bool { return d.ID == id })
	})
	return ok
}

// plan returns the work for the mailboxes of the peers that match.
func (r *Registrar) plan(tx *store.Tx, match func(ident.PeerKey) bool) *plan {
	p := &plan{writes: map[place]write{}, obsolete: map[place]record{}}
	d := r.core.Net.Directory()
	if d == nil || !d.Pushes() {
		return p
	}
	p.nodes = d.PushNodes()
	p.sweeps = slices.DeleteFunc(dueSweeps(tx), func(peer ident.PeerKey) bool { return !match(peer) })
	now, have, want := r.core.NowMS(), records(tx), r.wanted(tx, p.nodes)
	for at, w := range want {
		rec, known := have[at]
		current := known && rec.digest == w.digest && rec.at != 0 && (rec.withdrawn() || now.Sub(rec.at) < renewAfter)
		if !current && match(at.peer) {
			p.writes[at] = w
		}
	}
	for at, rec := range have {
		if _, wanted := want[at]; wanted || !match(at.peer) {
			continue
		}
		// A device that has lost a group's keys leaves the registrations there to the others.
		if at.peer == r.core.Me.Key() || rec.withdrawn() || now.Sub(rec.at) > r.life() && rec.at != 0 ||
			r.groups.Ended(tx, ident.GroupID(at.peer)) {
			p.obsolete[at] = rec
		}
	}
	return p
}

// wanted returns what every place should hold.
func (r *Registrar) wanted(tx *store.Tx, nodes []*directory.Node) map[place]write {
	subs := r.subscriptions(tx)
	if len(subs) == 0 {
		return nil
	}
	out := map[place]write{}
	add := func(peer ident.PeerKey, rules *pushwire.Registration, joined uint64) {
		limits, _ := envelope.RulesOf(r.namespaceOf(peer))
		for device, sub := range subs {
			var w write
			if sub != nil && rules != nil && !r.core.Quiet(tx) {
				w.registration = new(*rules)
				w.registration.Subscription = *sub
				w.registration.Fit(limits.MaxBody)
				w.digest = digest(w.registration, nodes, joined)
			}
			out[place{peer, device}] = w
		}
	}
	add(r.core.Me.Key(), r.inboxRules(tx), 0)
	blocked := r.blocked(tx)
	for _, id := range tx.GroupIDs() {
		if m, ok := r.groups.Membership(tx, id); ok {
			add(id.Key(), r.groupRules(tx, m, blocked), m.Joined)
		}
	}
	return out
}

// digest includes joined, because an admin deletes the registrations of a member who may later return.
func digest(reg *pushwire.Registration, nodes []*directory.Node, joined uint64) [32]byte {
	b := binary.BigEndian.AppendUint64(reg.Encode(), joined)
	for _, n := range nodes {
		b = append(b, n.ID[:]...)
	}
	return sha256.Sum256(b)
}

// groupRules returns a group's registration without its subscription, or nil if there should be none.
func (r *Registrar) groupRules(tx *store.Tx, m groupchat.Membership, blocked []ident.AccountID) *pushwire.Registration {
	conversation := r.groups.ConversationOf(tx, m.Group)
	muted, scope := r.convs.Mute(tx, string(conversation[:]))
	mentionsPass := scope == conv.MuteMessages && r.core.CarriesNotes()
	if m.Leaving || muted > r.core.NowMS().Add(r.life()) && !mentionsPass {
		return nil
	}
	rules := &pushwire.Registration{NotBefore: muted, Ignored: []pushwire.Ignored{{Key: r.core.TagKey(m.Group.Key())}}}
	if own := r.groups.SigningKeys(tx, m.Group, r.core.Me); mentionsPass && len(own) > 0 {
		rules.MentionKey = pushwire.MentionKey(m.Group, own[0])
	}
	for _, key := range r.groups.SigningKeys(tx, m.Group, blocked...) {
		rules.Ignored = append(rules.Ignored, pushwire.Ignored{Key: pushwire.WriterKey(m.Group, key)})
	}
	rules.Strangers = !m.Admin.IsZero()
	if r.core.Setting(tx, devicesync.SettingCalls) {
		rules.CallKey = pushwire.GroupCallKey(m.Group)
	}
	return rules
}

// inboxRules returns the registration for the account's mailbox without its subscription.
func (r *Registrar) inboxRules(tx *store.Tx) *pushwire.Registration {
	rules := &pushwire.Registration{Strangers: r.core.Setting(tx, devicesync.SettingRequests)}
	if access, _, ok := r.people.OwnAccess(tx); ok && r.core.Setting(tx, devicesync.SettingCalls) {
		rules.CallKey = pushwire.InboxCallKey(access)
	}
	for _, s := range r.silenced(tx) {
		if key, _, ok := r.people.TagKeyOf(tx, s.account); ok {
			rules.Ignored = append(rules.Ignored, pushwire.Ignored{Key: key, Until: s.until})
		}
	}
	return rules
}

type silence struct {
	account ident.AccountID
	until   unixms.Time // 0: always
}

// silenced returns the accounts that are muted, and then those that are blocked.
func (r *Registrar) silenced(tx *store.Tx) (out []silence) {
	for _, subject := range r.core.Docs(tx).Subjects(devicesync.Conversations) {
		if until := r.core.Millis(tx, devicesync.ConvMuted, subject); isAccount(subject) && until > r.core.NowMS() {
			out = append(out, silence{ident.AccountID([]byte(subject)), until})
		}
	}
	for _, id := range r.blocked(tx) {
		out = append(out, silence{account: id})
	}
	return out
}

func (r *Registrar) blocked(tx *store.Tx) (out []ident.AccountID) {
	for _, subject := range r.core.Docs(tx).Subjects(devicesync.Contacts) {
		if isAccount(subject) && r.people.Blocked(tx, ident.AccountID([]byte(subject))) {
			out = append(out, ident.AccountID([]byte(subject)))
		}
	}
	return out
}

func isAccount(subject string) bool {
	return len(subject) == len(ident.AccountID{}) && subject[0] == ident.AccountType
}

// contacts returns the accounts that are approved and not blocked.
func (r *Registrar) contacts(tx *store.Tx) (out []ident.AccountID) {
	for _, subject := range r.core.Docs(tx).Subjects(devicesync.Contacts) {
		if !isAccount(subject) || !r.core.IsTrue(tx, devicesync.ContactApproved, subject) {
			continue
		}
		if id := ident.AccountID([]byte(subject)); !r.people.Blocked(tx, id) {
			out = append(out, id)
		}
	}
	return out
}

// keysToShare returns the accounts whose tag keys devices need that never got a message from them: to silence them, or
// to name them in a notification.
func (r *Registrar) keysToShare(tx *store.Tx) (out []ident.AccountID) {
	for _, s := range r.silenced(tx) {
		out = append(out, s.account)
	}
	if len(r.siblings(tx)) > 0 {
		out = append(out, r.contacts(tx)...)
	}
	return out
}

// documentEdits returns the changes that the documents need: tag keys, and the end of subscriptions. An ended one
// stays, empty, until every registration made from it has expired, so that each device withdraws them.
func (r *Registrar) documentEdits(tx *store.Tx) (edits []func() error) {
	docs, now, subs := r.core.Docs(tx), r.core.NowMS(), r.subscriptions(tx)
	if len(subs) == 0 && !r.core.Pushes() {
		return nil
	}
	for _, id := range r.keysToShare(tx) {
		if key, shared, ok := r.people.TagKeyOf(tx, id); ok && !shared {
			edits = append(edits, func() error { return docs.Set(now, devicesync.PushTagKey, string(id[:]), key[:]) })
		}
	}
	for id, sub := range subs {
		subject := string(id[:])
		b, _ := docs.Get(devicesync.PushSubscription, subject)
		changed := docs.ChangedAt(devicesync.PushSubscription, subject)
		switch {
		case sub != nil:
		case len(b) == 0 && now.Sub(changed) > r.life():
			edits = append(edits, func() error { return docs.Remove(now, devicesync.Push, subject) })
		case len(b) > 0 && !r.linked(id) && changed < r.core.LastCertAt(): // a newer one may be of a new device
			edits = append(edits, func() error { return docs.Set(now, devicesync.PushSubscription, subject, nil) })
		}
	}
	return edits
}

func (r *Registrar) editDocuments(tx *store.Tx) (err error) {
	for _, edit := range r.documentEdits(tx) {
		err = errors.Join(err, edit())
	}
	return errors.Join(err, r.core.SaveDocuments(tx))
}

// life returns how long a registration lasts: for keep-days after its device was last online.
func (r *Registrar) life() time.Duration {
	return max(leastLife, r.core.Memory()-directory.KeepMargin*core.Day+renewAfter)
}
