package groupchat

import (
	"bytes"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
)

// Only the device that asks to join a group has the keys of its request. It lists itself in the groups document, so
// that its siblings show the request and can cancel it.

// joinMark is the last byte of an element of devicesync.GroupAsking.
type joinMark byte

const (
	joinAsked    joinMark = 1
	joinCanceled joinMark = 2
)

func (m joinMark) of(device ident.DeviceID) []byte { return append(device[:], byte(m)) }

func (c *Groups) hasJoinMark(id ident.GroupID, device ident.DeviceID, m joinMark) bool {
	return slices.ContainsFunc(c.core.Docs.Elements(devicesync.GroupAsking, string(id[:])),
		func(e []byte) bool { return bytes.Equal(e, m.of(device)) })
}

// shareJoin records whether this device has a pending request to join g.
func (c *Groups) shareJoin(tx *store.Tx, g *group) error {
	docs, subject, me := c.core.Docs, string(g.ID[:]), c.core.Keys.Device()
	var err error
	switch {
	case Status(g.Status) != Waiting:
		for _, e := range docs.Elements(devicesync.GroupAsking, subject) {
			if bytes.HasPrefix(e, me[:]) {
				err = errors.Join(err, docs.Discard(devicesync.GroupAsking, subject, e))
			}
		}
	case g.Asked:
		err = docs.Add(devicesync.GroupAsking, subject, joinAsked.of(me))
		if _, named := docs.Get(devicesync.GroupName, subject); !named {
			err = errors.Join(err, docs.Set(c.core.NowMS(), devicesync.GroupName, subject, devicesync.Text(g.Name)))
		}
	}
	return errors.Join(err, c.core.SaveDocuments(tx))
}

// dropJoinMarks forgets the requests of all devices, which may be offline when the account joins.
func (c *Groups) dropJoinMarks(id ident.GroupID) error {
	for _, e := range c.core.Docs.Elements(devicesync.GroupAsking, string(id[:])) {
		if err := c.core.Docs.Discard(devicesync.GroupAsking, string(id[:]), e); err != nil {
			return err
		}
	}
	return nil
}

// askingSiblings returns the other devices of the account that have a pending request to join a group.
func (c *Groups) askingSiblings(id ident.GroupID) (asking []ident.DeviceID) {
	c.core.Keys.Read(func(s *account.State) {
		for _, d := range s.Devices() {
			if d.ID != s.Device() && c.hasJoinMark(id, d.ID, joinAsked) && !c.hasJoinMark(id, d.ID, joinCanceled) {
				asking = append(asking, d.ID)
			}
		}
	})
	return asking
}

// viewSiblingJoin returns the View of a group that only another device is asking to join. An open invitation takes
// precedence, so that the user can answer it.
func (c *Groups) viewSiblingJoin(tx *store.Tx, id ident.GroupID) (View, bool) {
	g, err := c.get(tx, id)
	outside := errors.Is(err, fault.NotFound) ||
		err == nil && (g.Status == Declined || Status(g.Status) == Left || Status(g.Status) == Removed)
	if !outside || len(c.askingSiblings(id)) == 0 {
		return View{}, false
	}
	raw, _ := c.core.Docs.Get(devicesync.GroupName, string(id[:]))
	name := naming.Clean(string(raw))
	return c.viewGroup(tx, &group{Group: store.Group{ID: id, Status: string(Waiting), Name: name}}), true
}

// cancelSiblingJoins asks the other devices to cancel their requests to join a group.
func (c *Groups) cancelSiblingJoins(tx *store.Tx, fx *core.Effects, id ident.GroupID) error {
	for _, device := range c.askingSiblings(id) {
		if err := c.core.Docs.Add(devicesync.GroupAsking, string(id[:]), joinCanceled.of(device)); err != nil {
			return err
		}
	}
	c.changed(fx, id)
	return c.core.SaveDocuments(tx)
}

// applyJoinMarks cancels this device's request to join a group if a sibling has asked for that, and corrects its marks.
func (c *Groups) applyJoinMarks(tx *store.Tx, fx *core.Effects, id ident.GroupID) error {
	g, err := c.get(tx, id)
	if err != nil {
		return orNoGroup(err)
	}
	if Status(g.Status) == Waiting && c.hasJoinMark(id, c.core.Keys.Device(), joinCanceled) {
		return c.decline(tx, fx, id)
	}
	return c.shareJoin(tx, g)
}
