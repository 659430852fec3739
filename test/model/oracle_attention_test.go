package model

import (
	"slices"

	"github.com/starling-swarm/starling/client"
)

func (m *model) readersOf(d *device, msg client.Message) []client.Reader {
	if !msg.Mine || msg.Conversation[:2] != "03" {
		return nil
	}
	r, err := d.Message(msg.Ref()).Readers(m.t.Context())
	m.must("list readers on "+d.name, err)
	if r == nil {
		return nil
	}
	return r.Read
}

// judgeAttention requires that d tells the truth about who has read x, and about whether x mentions everybody.
func (o *oracle) judgeAttention(x *message, d *device) {
	s := o.views[d].messages[x]
	if s.toAll && !x.toAll {
		o.fail("false-mention", "%s shows %v as a mention of everybody", d, x)
	}
	for _, r := range s.readers {
		if !slices.ContainsFunc(o.accounts, func(a *account) bool { return a.id == r.Account && x.readBy[a] }) {
			o.fail("false-reader", "%s shows %v as read by %s", d, x, o.nameOf(r.Account.String()))
		}
	}
}

// judgePassing requires that a message which d has from an admin was pinned, stays, and comes from a link with history.
func (o *oracle) judgePassing(x *message, t transfer, d *device) {
	by, passed := o.views[d].passed[x]
	if !passed {
		return
	}
	g := x.to.group
	pinned := slices.ContainsFunc(x.changes, func(w write) bool { return w.key == fieldPinned && w.value == yes })
	if g == nil || !pinned || x.timer.After > 0 || !slices.ContainsFunc(g.pinPassers, func(a *account) bool { return a.id == by }) {
		o.fail("leak-pin", "%s shows %v as passed on by %s", d, x, o.nameOf(by.String()))
	}
	o.judgeRemoval(x, t, d)
}
