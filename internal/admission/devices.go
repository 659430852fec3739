package admission

import (
	"bytes"
	"slices"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Every device of an account has the user's key, and keeps it when it is removed. So once an account has removed
// a device, it lists the keys of the remaining ones, and only those may invite or act as a steward.
// The keeper, a key that only the
// recovery phrase gives, outranks them. It can also retire the user's key, which then admits nobody.

// Limits on listed keys.
const (
	MaxDevices    = 16 // of one user
	maxDeviceKeys = 100_000
)

// deviceKey is a listed device, or the keeper of a retired user.
type deviceKey struct{ key, of Key }

func compareDeviceKeys(a, b deviceKey) int {
	if n := bytes.Compare(a.key[:], b.key[:]); n != 0 {
		return n
	}
	return bytes.Compare(a.of[:], b.of[:])
}

func errRemoved() error {
	return denied(reason.DeviceRemoved, reason.TextDeviceRemoved+", or needs an upgrade to prove that it was not")
}

// owner returns the user who lists k, or k itself. Anybody can list another's key, so an admitted user is preferred.
func (r *Roster) owner(k Key) Key {
	if _, isUser := r.find(k); isUser {
		return k
	}
	of := k
	at, _ := slices.BinarySearchFunc(r.devices, deviceKey{key: k}, compareDeviceKeys)
	for ; at < len(r.devices) && r.devices[at].key == k; at++ {
		of = r.devices[at].of
		if r.checkUser(of) == nil {
			break
		}
	}
	return of
}

// actingFor returns the admitted user for whom k may invite.
func (r *Roster) actingFor(k Key) (Key, error) {
	of := r.owner(k)
	if err := r.checkUser(of); err != nil {
		return of, err
	}
	if at, _ := r.find(of); of == k && r.Users[at].ListedAt != 0 {
		return of, errRemoved()
	}
	return of, nil
}

// speaksFor reports whether k is a listed device of u, or the key of a user without a list.
func (r *Roster) speaksFor(k Key, u User) bool {
	_, listed := slices.BinarySearchFunc(r.devices, deviceKey{k, u.Key}, compareDeviceKeys)
	return listed || k == u.Key && u.ListedAt == 0
}

// listsOthers reports whether u has a device besides keys.
func (r *Roster) listsOthers(u User, keys []Key) bool {
	return slices.ContainsFunc(r.devices, func(d deviceKey) bool {
		return d.of == u.Key && d.key != u.Keeper && !slices.Contains(keys, d.key)
	})
}

// listDevices applies Devices. A change without keys only names the keeper.
func (r *Roster) listDevices(c *Change, now unixms.Time) (bool, error) {
	if err := r.checkUser(c.Subject); err != nil {
		return false, err
	}
	at, _ := r.find(c.Subject)
	u := r.Users[at]
	if !r.speaksFor(c.Actor, u) {
		return false, errRemoved()
	}
	// A stolen device could otherwise stay a steward unnoticed, by postdating its own lists.
	if u.Steward && len(c.Keys) > 0 && c.Time <= u.ListedAt && r.listsOthers(u, c.Keys) {
		return false, fault.New(fault.Denied, "", "the cluster has a later list of this account's devices")
	}
	if u.Keeper == (Key{}) {
		u.Keeper = c.Keeper
	}
	if len(c.Keys) > 0 && c.Time > u.ListedAt {
		if err := r.replaceDevices(&u, c, now); err != nil {
			return false, err
		}
	}
	if u == r.Users[at] {
		return false, nil
	}
	return r.put(u, MaxUsers)
}

// reclaim applies Reclaim. It also ends the invitations and sponsorships that a removed device may have made.
func (r *Roster) reclaim(c *Change, now unixms.Time) (bool, error) {
	if err := r.checkUser(c.Subject); err != nil {
		return false, err
	}
	at, _ := r.find(c.Subject)
	u := r.Users[at]
	if u.Keeper != c.Actor {
		return false, fault.New(fault.Denied, "", "the cluster does not know this recovery phrase")
	}
	if c.Time <= u.RetiredAt {
		return false, nil
	}
	u.RetiredAt = c.Time
	if err := r.replaceDevices(&u, c, now); err != nil {
		return false, err
	}
	r.withdrawAll(u.Key)
	r.guests = slices.DeleteFunc(slices.Clone(r.guests), func(g guest) bool { return g.of == u.Key })
	return r.put(u, MaxUsers)
}

// replaceDevices makes the keys of c the devices of u.
func (r *Roster) replaceDevices(u *User, c *Change, now unixms.Time) error {
	if c.Time > now.Add(slack) {
		return errClock("the list of devices is from the future")
	}
	u.ListedAt = c.Time
	r.dropDevices(u.Key)
	for _, k := range c.Keys {
		r.devices = append(r.devices, deviceKey{k, u.Key})
	}
	if u.RetiredAt != 0 {
		r.devices = append(r.devices, deviceKey{u.Keeper, u.Key})
	}
	slices.SortFunc(r.devices, compareDeviceKeys)
	r.devices = slices.Compact(r.devices)
	if len(r.devices) > maxDeviceKeys {
		return fault.New(fault.Limited, "", "the cluster lists %d devices already", maxDeviceKeys)
	}
	return nil
}

// forgetDevices discards the devices and the keeper of u, so that its key has all its rights again.
func (r *Roster) forgetDevices(u *User) {
	r.dropDevices(u.Key)
	u.Keeper = Key{}
	u.ListedAt = 0
	u.RetiredAt = 0
}

func (r *Roster) dropDevices(user Key) {
	r.devices = slices.DeleteFunc(slices.Clone(r.devices), func(d deviceKey) bool { return d.of == user })
}
