package admission

import (
	"slices"

	"github.com/starling-swarm/starling/internal/unixms"
)

// UserOf returns the user on whose behalf one of keys may use the cluster, or false.
func (r *Roster) UserOf(now unixms.Time, keys ...Key) (Key, bool) {
	for _, k := range keys {
		if user, err := r.admittedAs(k); err == nil {
			return user, true
		}
		i := slices.IndexFunc(r.guests, func(g guest) bool { return g.key == k })
		if i >= 0 && r.checkKey(k, now) == nil {
			return r.guests[i].of, true
		}
	}
	return Key{}, false
}
