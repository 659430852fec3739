package year

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// actions is what people do on any visit, each with its chance in percent.
var actions = []struct {
	percent int
	do      func(y *year, d *device)
}{
	{100, read},
	{50, func(y *year, d *device) { y.writeDirect(d, nil) }},
	{30, func(y *year, d *device) { y.writeDirect(d, y.photo()) }},
	{50, func(y *year, d *device) { y.writeToGroup(d, nil) }},
	{50, func(y *year, d *device) { y.writeToGroup(d, y.photo()) }},
	{30, react},
	{10, edit},
	{10, deleteForEveryone},
}

func (y *year) act(d *device) {
	for _, a := range actions {
		if y.rng.IntN(100) < a.percent {
			a.do(y, d)
		}
	}
}

func (y *year) photo() []byte {
	b := make([]byte, y.photoBytes/2+y.rng.IntN(y.photoBytes))
	for i := range b {
		b[i] = byte(y.rng.Uint32())
	}
	return b
}

func (y *year) writeDirect(d *device, photo []byte) {
	others := slices.DeleteFunc(withPhones(y.people), func(p *person) bool { return p == d.owner })
	to := others[y.rng.IntN(len(others))]
	m := &message{readers: []*person{d.owner, to}, photo: photo}
	y.write(d, to.id, m)
	// The recipient's device has the allowance to send its receipt.
	var received func(*device) bool
	y.expect(fact{what: "the receipt for " + m.text, people: []*person{d.owner},
		stored: func(closing *device) bool {
			if _, err := m.on(y, closing); received == nil && closing.owner == to && err == nil {
				received = after(closing)
			}
			return m.deleted || received != nil && received(closing)
		},
		holds: func(d *device) error {
			shown, err := m.on(y, d)
			switch {
			case m.deleted:
				return nil
			case err == nil && shown.State != client.StateDelivered && shown.State != client.StateRead:
				return fmt.Errorf("its state is %s (%v)", shown.State, shown.Cause)
			}
			return err
		}})
}

func (y *year) writeToGroup(d *device, photo []byte) {
	var joined []*group
	for _, name := range slices.Sorted(maps.Keys(y.groups)) {
		g := y.groups[name]
		// A device that was away for long may need a moment more for a group that its sibling has joined.
		got, err := d.Group(g.id).Get(y.t.Context())
		if err == nil && got.Status == client.GroupJoined && slices.Contains(g.members, d.owner) {
			joined = append(joined, g)
		}
	}
	if len(joined) > 0 {
		g := joined[y.rng.IntN(len(joined))]
		y.write(d, g.id, g.newMessage(photo))
	}
}

func (y *year) write(d *device, to ident.Peer, m *message) {
	m.author, m.text = d.owner, fmt.Sprintf("message %d of %s", len(y.messages), d.cfg.Label)
	out := client.Outgoing{Text: m.text}
	if m.photo != nil {
		out.Files = []client.File{{Name: "photo.bin", Data: bytes.NewReader(m.photo)}}
	}
	sent, err := d.Send(y.patient(), to, out)
	y.must("send "+m.text, err)
	m.id = sent.ID
	y.messages = append(y.messages, m)
	m.arrival = y.expectOn(m, "the arrival of", after(d), func(shown client.Message) bool {
		downloaded := m.photo == nil || len(shown.Attachments) == 1 && shown.Attachments[0].Downloaded
		timed := shown.Disappears == !m.expires.IsZero()
		return strings.HasPrefix(shown.Text, m.text) && shown.State != client.StateFailed && downloaded && timed
	})
}

// read marks all chats as read.
func read(y *year, d *device) {
	peers, err := d.Peers(y.t.Context())
	y.must("list chats", err)
	for _, p := range peers {
		_, err := d.Conversation(p.ID).MarkRead(y.patient())
		y.must("mark as read", err)
	}
}

// recent returns one of the newest messages that a device shows and nobody has changed, or nil.
func (y *year) recent(d *device, own bool) (*message, client.MessageHandle) {
	for _, m := range slices.Backward(y.messages[max(len(y.messages)-40, 0):]) {
		if m.changed || !slices.Contains(m.readers, d.owner) || (m.author == d.owner) != own {
			continue
		}
		if shown, err := m.on(y, d); err == nil {
			m.changed = true
			return m, d.Message(shown.Ref())
		}
	}
	return nil, client.MessageHandle{}
}

func react(y *year, d *device) {
	if m, h := y.recent(d, false); m != nil {
		_, err := h.React(y.patient(), "👍")
		y.must("react to "+m.text, err)
		y.expectOn(m, "the reaction to", after(d), func(shown client.Message) bool {
			return slices.Equal(shown.Reactions, []client.Reaction{{Emoji: "👍", From: d.owner.id}})
		})
	}
}

func edit(y *year, d *device) {
	if m, h := y.recent(d, true); m != nil {
		text := m.text + ", corrected"
		_, err := h.Edit(y.patient(), text)
		y.must("edit "+m.text, err)
		y.expectOn(m, "the edit of", after(d), func(shown client.Message) bool { return shown.Text == text })
	}
}

func deleteForEveryone(y *year, d *device) {
	m, h := y.recent(d, true)
	if m == nil {
		return
	}
	_, err := h.DeleteForEveryone(y.patient())
	y.must("delete "+m.text, err)
	m.deleted = true
	y.expect(fact{what: "the deletion of " + m.text, people: m.readers, stored: after(d), holds: func(d *device) error {
		if shown, err := m.on(y, d); err == nil && !shown.Deleted {
			return fmt.Errorf("it shows %q", shown.Text)
		}
		return nil
	}})
}
