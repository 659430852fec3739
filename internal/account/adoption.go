package account

import (
	"slices"

	"github.com/starling-swarm/starling/internal/ident"
)

// Preview returns the Adoption that Adopt would return for generation Next and body, if it succeeds. It changes nothing, so
// the caller can record the changes before the old keys are gone. It returns nil if body has no slot for this device.
func (s *State) Preview(body []byte) *Adoption {
	g, ok := s.Next()
	if !ok {
		return nil
	}
	p, _, err := openGroup(s.account, g, body, []*boxKey{&s.box, &s.after})
	if err != nil {
		return nil
	}
	p.gs.wipe()
	return s.adoptionOf(g, p)
}

// adoptionOf compares the device group of generation g with the current one.
func (s *State) adoptionOf(g ident.Generation, p *groupPayload) *Adoption {
	a := &Adoption{G: g, By: p.author, Announce: len(p.devices) > 1}
	a.Added, a.Removed = diffDevices(s.devices, p.devices)
	a.Renamed = slices.ContainsFunc(p.devices, func(now Device) bool {
		return slices.ContainsFunc(s.devices, func(was Device) bool { return was.ID == now.ID && was.Label != now.Label })
	})
	return a
}
