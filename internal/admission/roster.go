package admission

import (
	"bytes"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Limits of a roster.
const (
	MaxUsers       = 20_000
	MaxInvitations = 4_096
	maxGuests      = 1_024
	// MaxRoster is the size in bytes of the largest encoded roster.
	MaxRoster = 16 << 20

	// devicesVersion is the format of a roster that has keepers or devices, which nodes before directory.DevicesProtocol
	// cannot read.
	devicesVersion = 2
	// invitersVersion is the format of a roster that the verbs of directory.InvitersProtocol have changed.
	invitersVersion = 3
	// stewardsVersion is the format of a roster that has ever named a steward.
	stewardsVersion = 4
	// adminsVersion is the format of a roster that has ever changed under protocol 8, in which invitations name their admin key.
	adminsVersion = 5
)

// A Roster lists a cluster's users and invitations. It is never modified: Apply returns a new one. The zero
// Roster is empty.
type Roster struct {
	Serial      uint64       // rises with every change
	GraceUntil  unixms.Time  // until then, users from the time when the cluster was open may still register
	Users       []User       // sorted by key
	Invitations []Invitation // oldest first
	Orders      []Order      // oldest first
	// Stewarded is set by the first verb of directory.StewardProtocol, and stays: earlier nodes cannot replay that verb.
	Stewarded bool
	// attributed is set by the first change under protocol 8, and stays too. It implies Stewarded.
	attributed bool
	guests     []guest
	devices    []deviceKey // sorted
}

// A User is an admitted or revoked key.
type User struct {
	Key       Key
	Via       Key // the invitation; zero: none was needed
	InvitedBy Key // the user who made it; zero: the admin
	Label     string
	JoinedAt  unixms.Time
	RevokedAt unixms.Time // 0: not revoked
	Reason    string      // of the revocation
	CanInvite bool        // even if the cluster does not let all users invite
	SetAt     unixms.Time // of the last Set or Appoint, plus one for each later order; 0: there was none
	Steward   bool
	Undoable  bool // a steward has revoked the user, and the admin has not

	Keeper    Key         // zero: not known
	ListedAt  unixms.Time // of the list of devices; 0: there is none, and Key may invite
	RetiredAt unixms.Time // of the keeper's last list; 0: there is none, and Key admits
}

// Left reports whether the user has returned the invitation instead of being revoked.
func (u *User) Left() bool { return u.RevokedAt != 0 && u.Reason == reason.TextInvitationReturned }

// An Invitation admits a number of users until it expires.
type Invitation struct {
	Key              Key
	By               Key // a user; zero: the admin
	Admin            Key // the key that made it; zero: a user did, or it precedes directory.AttributionProtocol
	Label            string
	CreatedAt, Until unixms.Time
	Uses, Used       uint16
	Withdrawn        bool
	CanInvite        bool     // of the users that it admits
	Steward          bool     // likewise
	Commitment       [32]byte // as Link.Commitment; zero: it asks for no pseudonym
}

// State returns "valid", "used", "revoked" or "expired".
func (i *Invitation) State(now unixms.Time) string {
	switch {
	case i.Used >= i.Uses:
		return "used"
	case i.Withdrawn:
		return "revoked"
	case now >= i.Until:
		return "expired"
	}
	return "valid"
}

// grantsMoreThan reports whether i gives its users a right that u lacks.
func (i *Invitation) grantsMoreThan(u User) bool {
	return (i.CanInvite && !u.CanInvite) || (i.Steward && !u.Steward)
}

// guest is a device that is being linked, and does not know its account's key yet.
type guest struct {
	key, of Key
	until   unixms.Time
}

// Admitted returns the number of users who are not revoked.
func (r *Roster) Admitted() (n int) {
	for _, u := range r.Users {
		if u.RevokedAt == 0 {
			n++
		}
	}
	return n
}

func (r *Roster) find(k Key) (int, bool) {
	return slices.BinarySearchFunc(r.Users, k, func(u User, k Key) int {
		return bytes.Compare(u.Key[:], k[:])
	})
}

func (r *Roster) invitation(k Key) int {
	return slices.IndexFunc(r.Invitations, func(i Invitation) bool { return i.Key == k })
}

// Check returns nil if one of keys may use the cluster. Errors, for the first key: Unauthenticated (it is
// unknown), Denied (it was revoked, and the text has the operator's reason; or its account has retired it).
func (r *Roster) Check(now unixms.Time, keys ...Key) error {
	refusal := ErrStranger()
	for _, k := range slices.Backward(keys) {
		if refusal = r.checkKey(k, now); refusal == nil {
			break
		}
	}
	return refusal
}

func (r *Roster) checkKey(k Key, now unixms.Time) error {
	if _, listed := r.find(k); !listed {
		sponsored := func(g guest) bool { return g.key == k && now < g.until }
		if i := slices.IndexFunc(r.guests, sponsored); i >= 0 {
			return r.checkUser(r.guests[i].of)
		}
	}
	_, err := r.admittedAs(k)
	return err
}

// admittedAs returns the user whose key or listed device k is, if k admits.
func (r *Roster) admittedAs(k Key) (Key, error) {
	of := r.owner(k)
	if err := r.checkUser(of); err != nil {
		return of, err
	}
	if at, _ := r.find(of); of == k && r.Users[at].RetiredAt != 0 {
		return of, errRemoved()
	}
	return of, nil
}

func (r *Roster) checkUser(k Key) error {
	i, listed := r.find(k)
	switch {
	case !listed:
		return ErrStranger()
	case r.Users[i].RevokedAt == 0:
		return nil
	case r.Users[i].Left():
		return denied(reason.InvitationUsed, reason.TextInvitationReturned+": ask the operator for a new one")
	case r.Users[i].Reason == "":
		return denied(reason.AccessRevoked, reason.TextAccessRevoked)
	}
	return fault.New(fault.Denied, "", reason.TextAccessRevokedFor+"%s", r.Users[i].Reason).
		Because(reason.AccessRevokedFor, "rest", r.Users[i].Reason)
}

// ErrStranger returns the error for a client that has no invitation. Errors: Unauthenticated.
func ErrStranger() error {
	return fault.New(fault.Unauthenticated, "", reason.TextInvitationNeeded).Because(reason.InvitationNeeded)
}

// Encode returns the only encoding of r.
func (r *Roster) Encode() []byte {
	var b cryptobyte.Builder
	version := r.version()
	b.AddUint8(version)
	b.AddUint64(r.Serial)
	b.AddUint64(uint64(r.GraceUntil))
	b.AddUint16(uint16(len(r.Users)))
	for _, u := range r.Users {
		u.append(&b, version)
	}
	b.AddUint16(uint16(len(r.Invitations)))
	for _, i := range r.Invitations {
		i.append(&b, version)
	}
	b.AddUint16(uint16(len(r.guests)))
	for _, g := range r.guests {
		g.append(&b, version)
	}
	if version >= devicesVersion {
		b.AddUint32(uint32(len(r.devices)))
		for _, d := range r.devices {
			d.append(&b, version)
		}
	}
	if version >= stewardsVersion {
		b.AddUint16(uint16(len(r.Orders)))
		for _, o := range r.Orders {
			o.append(&b, version)
		}
	}
	return b.BytesOrPanic()
}

// version returns the lowest format that can hold r, which the most nodes can read.
func (r *Roster) version() uint8 {
	switch {
	case r.attributed:
		return adminsVersion
	case r.Stewarded:
		return stewardsVersion
	case slices.ContainsFunc(r.Users, func(u User) bool { return u.CanInvite || u.SetAt != 0 }),
		slices.ContainsFunc(r.Invitations, func(i Invitation) bool { return i.CanInvite }):
		return invitersVersion
	case r.hasDevices():
		return devicesVersion
	}
	return formatVersion
}

// keepOutRelease07 raises r's Protocol to 8. An earlier node that joined would replay the log by other rules.
func (r *Roster) keepOutRelease07() {
	r.Stewarded = true
	r.attributed = true
}

// Protocol returns the lowest protocol that a node which joins must have to follow r, or 0.
func (r *Roster) Protocol() directory.Protocol {
	switch {
	case r.attributed:
		return directory.AttributionProtocol
	case r.Stewarded:
		return directory.StewardProtocol
	}
	return 0
}

func (r *Roster) hasDevices() bool {
	return slices.ContainsFunc(r.Users, func(u User) bool { return u.Keeper != Key{} || u.ListedAt != 0 })
}

func (r *Roster) readDevices(in *cryptobyte.String) bool {
	var n uint32
	if !in.ReadUint32(&n) || n > maxDeviceKeys {
		return false
	}
	for range n {
		var d deviceKey
		if !d.read(in, devicesVersion) ||
			len(r.devices) > 0 && compareDeviceKeys(r.devices[len(r.devices)-1], d) >= 0 {
			return false
		}
		r.devices = append(r.devices, d)
	}
	return n == 0 || r.hasDevices()
}

// DecodeRoster reads the output of Encode. Errors: Invalid.
func DecodeRoster(p []byte) (*Roster, error) {
	in, r := cryptobyte.String(p), new(Roster)
	var version uint8
	each := func(most uint16, read func() bool) bool {
		var n uint16
		ok := in.ReadUint16(&n) && n <= most
		for ; ok && n > 0; n-- {
			ok = read()
		}
		return ok
	}
	user := func() bool {
		var u User
		ok := u.read(&in, version) &&
			(len(r.Users) == 0 || bytes.Compare(r.Users[len(r.Users)-1].Key[:], u.Key[:]) < 0)
		r.Users = append(r.Users, u)
		return ok
	}
	invitation := func() bool {
		var i Invitation
		ok := i.read(&in, version)
		r.Invitations = append(r.Invitations, i)
		return ok
	}
	device := func() bool {
		var g guest
		ok := g.read(&in, version)
		r.guests = append(r.guests, g)
		return ok
	}
	order := func() bool {
		var o Order
		ok := o.read(&in, version)
		r.Orders = append(r.Orders, o)
		return ok
	}
	ok := in.ReadUint8(&version) && version <= adminsVersion && in.ReadUint64(&r.Serial) && readTime(&in, &r.GraceUntil) &&
		each(MaxUsers, user) && each(MaxInvitations, invitation) && each(maxGuests, device)
	if version >= devicesVersion {
		ok = ok && r.readDevices(&in)
	}
	if version >= stewardsVersion {
		r.Stewarded = true
		ok = ok && each(maxOrders, order)
	}
	r.attributed = version >= adminsVersion
	if !ok || !in.Empty() || version != r.version() {
		return nil, fault.New(fault.Invalid, "decode roster", "is malformed")
	}
	return r, nil
}
