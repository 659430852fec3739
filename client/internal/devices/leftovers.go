package devices

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The kinds of leftovers, which client.Leftover describes.
const (
	LeftProfile      = "profile"
	LeftSetting      = "setting"
	LeftContact      = "contact"
	LeftBlock        = "block"
	LeftVerification = "verification"
	LeftUsername     = "username"
	LeftScheduled    = "scheduled"
	LeftDevice       = "device"
	LeftPush         = "push"
	LeftBackup       = "backup"
	LeftLink         = "link"
	LeftPhrase       = "phrase"
)

// A Leftover is a change that a removed device made.
type Leftover struct {
	Kind    string           `json:"kind"`
	Field   devicesync.Field `json:"field"`
	Subject []byte           `json:"subject"`
	Message []byte           `json:"message,omitempty"` // the value of a scheduled message
	Undone  bool             `json:"undone"`
	// Asked is set until the user says whether somebody else had the account.
	Asked bool `json:"asked,omitempty"`
}

// A remedy is the treatment of a change by a recovery.
type remedy int

const (
	report   remedy = iota // it stays: undoing it could lose a contact that the owner made on a lost device
	rollBack               // it gets its value from before the exclusion, if that is known
	withdraw               // it is cleared: it grants trust, or acts in the owner's name
)

type watchedField struct {
	devicesync.Field
	kind   string
	remedy remedy
	absent []byte // the value that means the same as none
}

var watchedFields = []watchedField{
	{devicesync.ProfileName, LeftProfile, report, nil},
	{devicesync.ProfilePicture, LeftProfile, report, nil},
	{devicesync.ProfileUsername, LeftProfile, report, nil},
	{devicesync.SettingReceipts, LeftSetting, rollBack, devicesync.Bool(true)},
	{devicesync.SettingTyping, LeftSetting, rollBack, devicesync.Bool(true)},
	{devicesync.SettingRequests, LeftSetting, rollBack, devicesync.Bool(true)},
	{devicesync.SettingCalls, LeftSetting, rollBack, devicesync.Bool(true)},
	{devicesync.SettingQuiet, LeftSetting, rollBack, devicesync.Bool(false)},
	{devicesync.SettingPhrase, LeftPhrase, report, nil},
	{devicesync.ContactApproved, LeftContact, report, nil},
	{devicesync.ContactName, LeftContact, report, nil},
	{devicesync.ContactNick, LeftContact, report, nil},
	{devicesync.ContactTimer, LeftContact, report, nil},
	{devicesync.ContactBlocked, LeftBlock, report, nil},
	{devicesync.ContactVerified, LeftVerification, withdraw, devicesync.Uint(0)},
	{devicesync.NameHolding, LeftUsername, report, nil},
	{devicesync.NamePin, LeftUsername, rollBack, nil},
	{devicesync.ScheduledMessage, LeftScheduled, withdraw, nil},
	{devicesync.HistorySender, LeftDevice, report, nil},
	{devicesync.PushSubscription, LeftPush, withdraw, nil},
}

func (f watchedField) key(subject string) string {
	return fmt.Sprintf("%d.%d.%x", f.Doc, f.No, subject)
}

func (f watchedField) value(docs *devicesync.Replica, subject string) []byte {
	if n := docs.Number(f.Field, subject); n > 0 {
		return devicesync.Uint(n)
	}
	if value, ok := docs.Get(f.Field, subject); ok {
		return value
	}
	return f.absent
}

// suspectFor is the period before a removal in which the device's changes are suspect. The time of a theft is unknown.
const suspectFor = 30 * core.Day

// An audit says which changes a removal puts in doubt.
type audit struct {
	After  ident.Generation `json:"after"`  // the generation before the removal
	Device ident.DeviceID   `json:"device"` // that the user named; zero: none
	Self   ident.DeviceID   `json:"self"`   // this profile's earlier device, if it has become a new one
	Phrase bool             `json:"phrase"` // it is a recovery
	// Ask is set if the user has not said that somebody else had the account.
	Ask bool `json:"ask"`
	// Before has the watched fields as an excluded device knew them, and is otherwise empty. Unlike the writers that the
	// documents name, an intruder cannot forge it.
	Before map[string][]byte `json:"before"`
}

// watchedValues returns the value for audit.Before.
func (c *Manager) watchedValues(tx *store.Tx) map[string][]byte {
	values := map[string][]byte{}
	for _, f := range watchedFields {
		for _, subject := range c.core.Docs(tx).AllSubjects(f.Doc) {
			values[f.key(subject)] = f.value(c.core.Docs(tx), subject)
		}
	}
	return values
}

func (c *Manager) inAccount(id ident.DeviceID) (in bool) {
	c.core.Keys.Read(func(s *account.State) { _, in = core.FindDevice(s, id) })
	return in
}

// isSibling reports whether a subject is the ID of another current device.
func (c *Manager) isSibling(subject string) bool {
	me := c.core.Keys.Device()
	return len(subject) == len(me) && subject != string(me[:]) && c.inAccount(ident.DeviceID([]byte(subject)))
}

// suspects reports whether the audit is about a device. A recovery is about all that are gone.
func (c *Manager) suspects(a *audit, d ident.DeviceID) bool {
	if d == (ident.DeviceID{}) || d == a.Self || c.inAccount(d) {
		return false
	}
	return d == a.Device || a.Phrase
}

// findLeftovers adds to r what the audit's devices left behind, and undoes some of it if the user gave the phrase.
func (c *Manager) findLeftovers(tx *store.Tx, fx *core.Effects, a *audit, r *Review) error {
	now := unixms.Of(fx.Now)
	var touched []devicesync.Touched
	for _, f := range watchedFields {
		for _, subject := range c.core.Docs(tx).AllSubjects(f.Doc) {
			l, undo := c.examine(tx, a, f, subject, now)
			if l == nil {
				continue
			}
			if l.Undone {
				touched = append(touched, devicesync.Touched{Doc: f.Doc, Subject: subject})
			}
			l.Asked = a.Ask && len(a.Before) > 0 && f.kind != LeftPush
			var err error
			switch {
			case l.Undone && l.Asked:
				d := newDoubt(f, subject, f.value(c.core.Docs(tx), subject), undo)
				l.Undone = f.kind != LeftScheduled && bytes.Equal(d.Meanwhile, undo)
				r.Doubts = append(r.Doubts, d)
				err = d.suspend(c.core.Docs(tx), now)
			case l.Undone && f.kind == LeftScheduled:
				err = c.core.Docs(tx).Remove(now, f.Doc, subject)
			case l.Undone:
				err = c.core.Docs(tx).Set(now, f.Field, subject, undo)
			}
			if err != nil {
				return err
			}
			r.Leftovers = append(r.Leftovers, *l)
		}
	}
	for _, e := range tx.DeviceEvents() {
		recent := e.Kind == "linked" && now.Sub(e.At) < suspectFor
		if recent && e.By != nil && c.suspects(a, *e.By) && c.isSibling(string(e.Device[:])) {
			r.Leftovers = append(r.Leftovers, Leftover{Kind: LeftDevice, Subject: slices.Clone(e.Device[:])})
		}
	}
	return c.docs.ApplyMerged(tx, fx, touched)
}

// examine returns the leftover in one field, or nil, and the value that undoes it.
func (c *Manager) examine(tx *store.Tx, a *audit, f watchedField, subject string, now unixms.Time) (l *Leftover, undo []byte) {
	me := c.core.Keys.Device()
	value, written := f.value(c.core.Docs(tx), subject), c.core.Docs(tx).Written(f.Field, subject)
	before, known := a.Before[f.key(subject)]
	if !known {
		before = f.absent
	}
	_, set := c.core.Docs(tx).Get(f.Field, subject)
	changed := len(a.Before) > 0 && !bytes.Equal(before, value)
	recent := now.Sub(written.Wall) < suspectFor || f.kind == LeftScheduled
	// The removal of a contact covers all its fields, but is reported once.
	suspect := recent && c.suspects(a, written.Device) && (set || f.Field == devicesync.ContactApproved)
	switch {
	case !changed && !suspect,
		f.remedy == withdraw && bytes.Equal(value, f.absent),
		f.kind == LeftDevice && !c.isSibling(subject),
		f.kind == LeftPhrase && (!set || len(value) > 0), // only its erasure hides that the device had it
		f.kind == LeftPush && !c.isSibling(subject) && subject != string(me[:]):
		return nil, nil
	}
	l = &Leftover{Kind: f.kind, Field: f.Field, Subject: []byte(subject)}
	if f.kind == LeftScheduled {
		l.Message = value
	}
	if f.remedy == withdraw {
		// No honest device subscribes for another.
		l.Undone = changed || a.Phrase && written.Device == a.Device || f.kind == LeftPush
		return l, f.absent
	}
	l.Undone = changed && f.remedy == rollBack
	return l, before
}
