package usernames

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/internal/username"
)

// ChangedError reports that a username belongs to another account than the pinned one.
type ChangedError struct {
	Name           string // without the @
	Pinned, Holder ident.AccountID
}

func (e *ChangedError) Error() string {
	return fmt.Sprintf("@%s has changed hands: it was %s and is now %s", e.Name, e.Pinned, e.Holder)
}

// recheckTimeout bounds the lookup of a pinned name. Using the pin instead is always safe.
const recheckTimeout = 10 * time.Second

// Pinned returns the account to which a name is pinned, or the zero ID.
func (n *Names) Pinned(name username.Name) (id ident.AccountID) {
	_ = n.core.View(func(tx *store.Tx) error { // a failed store has no pins
		id = n.pinned(tx, name)
		return nil
	})
	return id
}

// A pin is the account ID followed by the spelling, so that a confusable spelling does not match it.
func (n *Names) pinned(tx *store.Tx, name username.Name) (id ident.AccountID) {
	if b, _ := n.core.Docs(tx).Get(devicesync.NamePin, name.Skeleton()); len(b) > len(id) &&
		string(b[len(id):]) == string(name) {
		copy(id[:], b)
	}
	return id
}

// Spelling returns the own or pinned name that has a skeleton, or else the skeleton.
func (n *Names) Spelling(tx *store.Tx, skeleton string) string {
	if h := n.holding(tx, skeleton); h.Name != "" {
		return string(h.Name)
	}
	if pin, _ := n.core.Docs(tx).Get(devicesync.NamePin, skeleton); len(pin) > len(ident.AccountID{}) {
		return string(pin[len(ident.AccountID{}):])
	}
	return skeleton
}

func (n *Names) setPin(tx *store.Tx, r *username.Record) error {
	return n.core.Docs(tx).Set(n.core.NowMS(), devicesync.NamePin, r.Name.Skeleton(),
		append(r.Account[:], r.Name...))
}

// Resolve implements client.UsernameHandle.Resolve.
func (n *Names) Resolve(ctx context.Context, name username.Name) (ident.AccountID, error) {
	pin, limited := n.Pinned(name), ctx
	pinned := pin != ident.AccountID{}
	if pinned {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, recheckTimeout)
		defer cancel()
	}
	r, err := n.Lookup(limited, name)
	switch {
	case err != nil && pinned && !errors.Is(ctx.Err(), context.Canceled):
		return pin, nil
	case err != nil:
		return pin, err
	case pinned && r.Account != pin:
		return ident.AccountID{}, errors.Join(n.NoteHolder(r),
			fault.Wrap(fault.Denied, "", &ChangedError{Name: string(name), Pinned: pin, Holder: r.Account}))
	case pinned:
		return pin, nil
	case r.Name != name:
		return pin, fault.New(fault.NotFound, "", "nobody has the username @%s; did you mean @%s?", name,
			r.Name).Because(reason.UsernameMistyped, "username", "@"+fmt.Sprint(r.Name))
	}
	return r.Account, n.Pin(r)
}

// NoteHolder stops showing the name of a verified record beside any other account.
func (n *Names) NoteHolder(r *username.Record) error {
	return n.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		tx.InvalidateUsername(string(r.Name), r.Account)
		return tx.Err()
	})
}

// Pin pins the name of a verified record to its account, on all devices.
func (n *Names) Pin(r *username.Record) error {
	if r.Account == n.core.Me && n.Pinned(r.Name) == (ident.AccountID{}) {
		return nil
	}
	return n.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		tx.InvalidateUsername(string(r.Name), r.Account)
		if u := tx.Username(r.Account); u.Name == "" || u.Name == string(r.Name) {
			if u.Name == "" {
				u.ShownAt = 0
			}
			u.Name, u.CheckedAt, u.Valid = string(r.Name), n.core.NowMS(), true
			tx.PutUsername(u)
		}
		if err := n.setPin(tx, r); err != nil {
			return err
		}
		return n.core.SaveDocuments(tx)
	})
}

// HandleProfile stores the username that a sender shows, for CheckNew.
func (n *Names) HandleProfile(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	profile, u := m.Body.GetProfile(), tx.Username(m.Sender)
	name, _ := username.Parse(profile.GetUsername()) // an invalid name counts as none
	at := unixms.Time(profile.GetChangedAt())
	if m.Sender == n.core.Me || at <= u.ShownAt || name == "" && u.ShownAt == 0 {
		return tx.Err()
	}
	u.ShownAt = at
	if u.Name != string(name) {
		u.Name, u.CheckedAt, u.Valid = string(name), 0, false
		fx.Then(n.Shown.Fire)
	}
	tx.PutUsername(u)
	return tx.Err()
}

const (
	recheckAfter = 7 * 24 * time.Hour
	checkBatch   = 8 // lookups in a row; strangers choose how many names wait
	batchPause   = time.Minute
)

// HasUnchecked reports whether CheckNew has work.
func HasUnchecked(tx *store.Tx) bool { return len(tx.UsernamesCheckedBefore(1, 1)) > 0 }

// CheckNew checks a batch of the names that other accounts have begun to show.
func (n *Names) CheckNew(ctx context.Context) error { return n.checkShown(ctx, 1) }

// RecheckDue returns when Recheck has work. Like the check of own names, it keeps away from other requests.
func (n *Names) RecheckDue(tx *store.Tx) (unixms.Time, bool) {
	oldest := tx.UsernamesCheckedBefore(store.Held, 1)
	if len(oldest) == 0 {
		return 0, false
	}
	regular := oldest[0].CheckedAt.Add(recheckAfter + n.recheckOffset)
	return max(n.awayFromConnection(regular), unixms.Time(n.nextBatch.Load())), true
}

// Recheck checks a batch of the names of other accounts that have no recent check.
func (n *Names) Recheck(ctx context.Context) error {
	return n.checkShown(ctx, n.core.NowMS().Add(-recheckAfter))
}

// checkShown compares a batch of the usernames that were last checked before an instant with their records.
func (n *Names) checkShown(ctx context.Context, before unixms.Time) error {
	due := core.Load(n.core, func(tx *store.Tx) []store.Username { return tx.UsernamesCheckedBefore(before, checkBatch) })
	for _, was := range due {
		r, err := n.Lookup(ctx, username.Name(was.Name))
		if err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(err, errOff) {
			return err
		}
		if err := n.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
			return n.noteCheck(tx, fx, was, r)
		}); err != nil {
			return err
		}
	}
	n.nextBatch.Store(int64(n.core.NowMS().Add(batchPause)))
	return nil
}

// noteCheck records the result of a check. r is nil if the name has no record.
func (n *Names) noteCheck(tx *store.Tx, fx *core.Effects, was store.Username, r *username.Record) error {
	u := tx.Username(was.Account)
	if u.Name != was.Name {
		return tx.Err()
	}
	u.CheckedAt, u.Valid = n.core.NowMS(), r != nil && r.Account == u.Account && string(r.Name) == u.Name
	tx.PutUsername(u)
	if u.Valid != was.Valid {
		fx.Emit(core.Event{Kind: core.EventContact, Contact: &u.Account})
	}
	if !u.Valid {
		return tx.Err()
	}
	tx.InvalidateUsername(u.Name, u.Account)
	// The user now sees the name beside the contact, and will type it to mean that contact.
	if n.core.IsTrue(tx, devicesync.ContactApproved, string(u.Account[:])) &&
		n.pinned(tx, r.Name) == (ident.AccountID{}) {
		if err := n.setPin(tx, r); err != nil {
			return err
		}
	}
	return n.core.SaveDocuments(tx)
}
