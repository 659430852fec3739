package client

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// LookAfterGroups makes the device look at what it owes its groups.
func (c *Client) LookAfterGroups() { c.groups.Woken.Fire() }

// groupKeys returns the keys of a group that the store has; nil: none.
func (c *Client) groupKeys(id ident.GroupID) (s *groups.State) {
	c.core.View(func(tx *store.Tx) (err error) {
		if b := tx.GroupState(id); b != nil {
			s, err = groups.Unmarshal(b)
		}
		return err
	})
	return s
}

// CountGroupKeys returns how many rows of the store hold keys of a group.
func (c *Client) CountGroupKeys(id ident.GroupID) (n int) {
	c.core.View(func(tx *store.Tx) error {
		if tx.GroupState(id) != nil {
			n++
		}
		for _, h := range tx.GroupHandovers() {
			if h.Group == id {
				n++
			}
		}
		n += len(tx.GroupLinks(id))
		g, _ := tx.Group(id)
		record, _ := membership.Decode(g.Membership)
		for _, a := range record.Attempts {
			if a.Keys != nil {
				n++
			}
		}
		return nil
	})
	return n
}

// LeafNumber returns the number of the own account's leaf key in a group.
func (c *Client) LeafNumber(id ident.GroupID) uint32 {
	if s := c.groupKeys(id); s != nil {
		return s.Member(c.core.Me).LeafNumber
	}
	return 0
}

// LeafKeys returns how many leaf keys a handover has (docs/internals/formats/groups.md, section 11.6).
func (c *Client) LeafKeys(id ident.GroupID) int {
	if s := c.groupKeys(id); s != nil {
		return int(s.Handover()[1+33+33+32])
	}
	return 0
}

// ErrandDue returns how long it is until something is due that the device owes a group; false: there is none.
func (c *Client) ErrandDue(id ident.GroupID, kind string) (d time.Duration, ok bool) {
	c.core.View(func(tx *store.Tx) error {
		var e store.GroupTask
		if e, ok = tx.GroupTask(id, kind); ok {
			d = e.Due.Time().Sub(c.core.Net.Now())
		}
		return nil
	})
	return d, ok
}

// LoseGroup drops the keys of a group from the disk of a client that does not run, as damage might.
func (c *Client) LoseGroup(id ident.GroupID) error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		tx.SaveGroupState(id, nil)
		return tx.Err()
	})
}

// EmptyGroup is LoseGroup, and drops what was written in the group, as a device does that is set up anew.
func (c *Client) EmptyGroup(id ident.GroupID) error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		tx.SaveGroupState(id, nil)
		tx.Exec("DELETE FROM messages WHERE conversation = ?", id.String())
		tx.Exec("DELETE FROM seen")
		return tx.Err()
	})
}

// Spare returns the spare keys of a group that the documents have, and the generation that the first are of.
func (c *Client) Spare(id ident.GroupID) (b []byte, generation ident.GroupGeneration) {
	c.core.View(func(tx *store.Tx) error {
		b, _ = c.core.Docs(tx).Get(devicesync.GroupSpare, string(id[:]))
		return nil
	})
	if len(b) >= groups.SpareSize {
		if s, err := groups.DecodeSpare(b[:groups.SpareSize]); err == nil {
			generation = s.Generation()
		}
	}
	return b, generation
}

// SetSpare writes spare keys into the documents.
func (c *Client) SetSpare(id ident.GroupID, b []byte) error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		if err := c.core.Docs(tx).Set(c.core.NowMS(), devicesync.GroupSpare, string(id[:]), b); err != nil {
			return err
		}
		// docs/internals/formats/devices.md, section 7.4: the same epoch and generation, and the next revision.
		ordered, _ := c.core.Docs(tx).Get(devicesync.GroupOrderedSpare, string(id[:]))
		ordered = binary.BigEndian.AppendUint32(ordered[:8:8], binary.BigEndian.Uint32(ordered[8:])+1)
		if err := c.core.Docs(tx).Exceed(devicesync.GroupOrderedSpare, string(id[:]), append(ordered, b...)); err != nil {
			return err
		}
		return c.core.SaveDocuments(tx)
	})
}

// groupRequest carries operations to a group's mailbox.
func (c *Client) groupRequest(ctx context.Context, id ident.GroupID, key private.Key,
	ops ...envelope.Op) (*envelope.Response, error) {
	mailbox, err := c.core.MailboxOf(id.Key())
	if err != nil {
		return nil, err
	}
	resp, _, err := c.core.Request(ctx, core.PurposeInbox, &envelope.Request{Mailbox: mailbox, Ops: ops},
		key.Signing())
	return resp, err
}

// CountGroupMail counts the messages in a group's mailbox.
func (c *Client) CountGroupMail(t testing.TB, id ident.GroupID) int {
	t.Helper()
	resp, err := c.groupRequest(t.Context(), id, c.groupKeys(id).ReadKey(),
		envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.GroupMail}})
	if err != nil {
		t.Fatal(err)
	}
	return len(resp.Results[0].Envelopes)
}

// Loot is what a thief copies from a device: the keys of a group.
type Loot struct {
	id   ident.GroupID
	keys *groups.State
}

// Steal copies a group's keys.
func (c *Client) Steal(id ident.GroupID) Loot { return Loot{id, c.groupKeys(id)} }

// Read reads messages with a thief's copy, over a client's network.
func (l Loot) Read(ctx context.Context, c *Client) error {
	_, err := c.groupRequest(ctx, l.id, l.keys.ReadKey(),
		envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.GroupMail}})
	return err
}

// Leaf tells the admins of a new leaf key with a thief's copy, over a client's network, in a generation that
// may be the group's now.
func (l Loot) Leaf(ctx context.Context, t testing.TB, c *Client, generation ident.GroupGeneration) error {
	t.Helper()
	_, err := c.groupRequest(ctx, l.id, l.keys.WriteKey(), envelope.Store{Namespace: envelope.GroupLeaves,
		TTL: 600, IfGeneration: &generation, Body: l.leaf(t)})
	return err
}

// Flood stores n envelopes of junk in a namespace with a thief's copy, over a client's network, or as many as it takes.
func (l Loot) Flood(ctx context.Context, c *Client, ns envelope.Namespace, n, size int) error {
	key, generation := l.keys.WriteKey(), l.keys.Generation()
	if ns == envelope.GroupPush {
		key = l.keys.ReadKey()
	}
	for range n {
		put := envelope.Store{Namespace: ns, TTL: 7 * 24 * 3600, Body: make([]byte, size)}
		rand.Read(put.Body)
		binary.BigEndian.PutUint32(put.Body[1:], uint32(generation))
		if ns == envelope.GroupPush {
			put.Key = [envelope.KeySize]byte(put.Body)
		} else {
			put.IfGeneration = &generation
		}
		_, err := c.groupRequest(ctx, l.id, key, put)
		if errors.Is(err, fault.Limited) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l Loot) leaf(t testing.TB) []byte {
	t.Helper()
	u, err := l.keys.NewLeaf(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	word, err := l.keys.SealUrgentLeaf(rand.Reader, u)
	if err != nil {
		t.Fatal(err)
	}
	return word
}

// Try does with a thief's copy what members and admins may do, over a client's network, and returns what each
// met.
func (l Loot) Try(ctx context.Context, t testing.TB, c *Client) map[string]error {
	t.Helper()
	out := map[string]error{}
	do := func(what string, key private.Key, op envelope.Op) {
		_, out[what] = c.groupRequest(ctx, l.id, key, op)
	}
	out["read messages"] = l.Read(ctx, c)
	now := c.core.Net.Now()
	blob, err := l.keys.SealSent(rand.Reader, now, unixms.Of(now), ident.MessageID{1}, []byte("forged"))
	if err != nil {
		t.Fatal(err)
	}
	do("write a message", l.keys.WriteKey(), envelope.Store{Namespace: envelope.GroupMail, TTL: 600,
		Body: blob})
	do("change the leaf key", l.keys.WriteKey(), envelope.Store{Namespace: envelope.GroupLeaves, TTL: 600,
		Body: l.leaf(t)})
	admin, ok := l.keys.AdminKey()
	if !ok {
		return out
	}
	do("read what admins are told", admin,
		envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.GroupLeaves}})
	p, err := l.keys.Propose(rand.Reader, now, groups.Change{Kind: groups.KindInfo,
		Info: groups.Info{Name: "stolen"}})
	if err != nil {
		t.Fatal(err)
	}
	do("commit", admin, envelope.Store{Namespace: envelope.GroupLog, Body: p.Commit})
	return out
}
