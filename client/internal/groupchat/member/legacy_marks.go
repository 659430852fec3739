package member

import (
	"bytes"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
)

// A device of release 0.4 shares no membership record. While it asks to join a group, it lists itself in
// devicesync.GroupAsking, where its siblings see the request and can cancel it. Later releases add no such marks.

// A mark is a device's ID followed by one of these bytes.
const (
	markAsked    = 1
	markCanceled = 2
)

// askingSiblings returns the other devices whose marks show a pending request to join a group.
func (c *Engine) askingSiblings(tx *store.Tx, id ident.GroupID) (asking []ident.DeviceID) {
	marks := c.Core.Docs(tx).Elements(devicesync.GroupAsking, string(id[:]))
	if len(marks) == 0 {
		return nil
	}
	has := func(device ident.DeviceID, kind byte) bool {
		return slices.ContainsFunc(marks, func(m []byte) bool { return bytes.Equal(m, append(device[:], kind)) })
	}
	c.Core.Keys.Read(func(s *account.State) {
		for _, d := range s.Devices() {
			if d.ID != s.Device() && has(d.ID, markAsked) && !has(d.ID, markCanceled) {
				asking = append(asking, d.ID)
			}
		}
	})
	return asking
}

// ViewMarkedJoin returns the View of a group that the account asks to join only by a sibling's mark.
func (c *Engine) ViewMarkedJoin(tx *store.Tx, id ident.GroupID) (View, bool) {
	if len(c.askingSiblings(tx, id)) == 0 {
		return View{}, false
	}
	g, err := c.GetNewest(tx, id)
	if !errors.Is(err, fault.NotFound) && (err != nil || g.Lives() || g.View.Status == membership.Invited) {
		return View{}, false
	}
	raw, _ := c.Core.Docs(tx).Get(devicesync.GroupName, string(id[:]))
	name := naming.Clean(string(raw))
	return View{ID: id, Status: membership.Waiting, Name: name, Known: name}, true
}

// markedJoins returns the results of ViewMarkedJoin for all groups.
func (c *Engine) markedJoins(tx *store.Tx) (views []View) {
	for _, subject := range c.Core.Docs(tx).Subjects(devicesync.Groups) {
		if len(subject) != len(ident.GroupID{}) {
			continue
		}
		if v, ok := c.ViewMarkedJoin(tx, ident.GroupID([]byte(subject))); ok {
			views = append(views, v)
		}
	}
	return views
}

// CancelMarkedJoin asks siblings to cancel their requests to join a group, and reports whether ViewMarkedJoin showed one.
func (c *Engine) CancelMarkedJoin(id ident.GroupID) (shown bool, err error) {
	err = c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		_, shown = c.ViewMarkedJoin(tx, id)
		for _, device := range c.askingSiblings(tx, id) {
			if err := c.Core.Docs(tx).Add(devicesync.GroupAsking, string(id[:]), append(device[:], markCanceled)); err != nil {
				return err
			}
			c.Changed(tx, fx, id)
		}
		return c.Core.SaveDocuments(tx)
	})
	return shown, err
}

// dropJoinMarks deletes the marks that begin with prefix: those of one device, or all.
func (c *Engine) dropJoinMarks(tx *store.Tx, id ident.GroupID, prefix []byte) (err error) {
	for _, mark := range c.Core.Docs(tx).Elements(devicesync.GroupAsking, string(id[:])) {
		if bytes.HasPrefix(mark, prefix) {
			err = errors.Join(err, c.Core.Docs(tx).Discard(devicesync.GroupAsking, string(id[:]), mark))
		}
	}
	return err
}
