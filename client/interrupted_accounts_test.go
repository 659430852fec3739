package client_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// accountOperations are those that change an account's keys.
func accountOperations() []operation {
	link := operation{name: "link", by: "alice", pivot: envelope.Certs,
		prepare: func(tr *trial) { tr.text, tr.joined = invite(tr, tr.config("phone")) },
		command: linkPhone, begun: listsPhone, check: checkWaitingPhone}
	join := operation{name: "join", by: "phone", pivot: envelope.Blobs,
		prepare: func(tr *trial) { tr.helper = tr.start("alice") },
		setUp:   joinAlice, refusal: fault.Exists, check: checkNewPhone}
	revoke := operation{name: "revoke", by: "alice", pivot: envelope.Certs,
		command: func(ctx context.Context, tr *trial, c *client.Client) error { return c.Device(tr.tablet).Revoke(ctx) },
		begun:   lacksTablet, refusal: fault.NotFound, check: checkTabletRemoved}
	expel := operation{name: "revoke as lost", by: "alice", pivot: envelope.Certs,
		command: func(ctx context.Context, tr *trial, c *client.Client) error {
			return c.Device(tr.tablet).Expel(ctx, tr.phrases["alice"])
		},
		begun: lacksTablet, refusal: fault.NotFound, check: checkTabletExpelled}
	restore := operation{name: "recover", by: "phone", pivot: envelope.Certs,
		setUp: func(ctx context.Context, tr *trial, cfg client.Config) (*client.Client, error) {
			c, _, err := client.Restore(ctx, cfg, tr.phrases["alice"], client.RestoreOptions{NoWait: true})
			return c, err
		},
		refusal: fault.Exists, check: checkRecoveredPhone}
	create := operation{name: "create", by: "dave", pivot: envelope.Certs,
		prepare: func(tr *trial) { tr.text = tr.admission("dave") },
		setUp:   createDave, refusal: fault.Exists, check: checkDave}
	return []operation{
		link, inClub(link), join, inClub(join), revoke, inClub(revoke), expel, inClub(expel), restore, inClub(restore),
		create, inClub(create),
		{name: "link without history", by: "alice", pivot: envelope.Certs, prepare: link.prepare,
			command: func(ctx context.Context, tr *trial, c *client.Client) error {
				c.KeepHistory(true)
				return linkPhone(ctx, tr, c)
			},
			begun: listsPhone,
			check: func(tr *trial) {
				phone := tr.awaitPhone()
				tr.start("alice")
				phone.in(tr, tr.band, "the phone is in the group", members(2))
				time.Sleep(time.Minute)
				if slices.Contains(texts(tr, phone, client.Filter{}), "before") {
					tr.Error("the phone has a message from before its link")
				}
			}},
		{name: "link by device link", club: true, by: "alice", pivot: envelope.Certs,
			prepare: func(tr *trial) {
				cfg := tr.config("phone")
				cfg.DeviceLink = tr.deviceLink()
				tr.helper.stop()
				_, tr.joined = invite(tr, cfg)
			},
			command: func(ctx context.Context, tr *trial, c *client.Client) error {
				if client.IsDeviceLink(tr.text) {
					waiting, err := c.AwaitDevice(ctx, tr.text)
					if err != nil {
						return err
					}
					tr.text = waiting.Invitation
				}
				return linkPhone(ctx, tr, c)
			},
			begun: listsPhone, check: checkWaitingPhone},
		{name: "join by device link", club: true, by: "phone", pivot: envelope.Blobs,
			prepare: func(tr *trial) { tr.deviceLink() },
			setUp: func(ctx context.Context, tr *trial, cfg client.Config) (*client.Client, error) {
				cfg.DeviceLink = tr.text
				return joinAlice(ctx, tr, cfg)
			},
			refusal: fault.Exists, check: checkNewPhone},
		{name: "approve", by: "alice", pivot: envelope.Certs, prepare: askAlice,
			command: func(ctx context.Context, tr *trial, c *client.Client) error {
				_, err := c.ApproveDevice(ctx, tr.text)
				return err
			},
			begun: listsPhone, refusal: fault.NotFound, check: checkWaitingPhone},
		{name: "restore", by: "phone", pivot: envelope.Inbox, prepare: join.prepare,
			setUp: func(ctx context.Context, tr *trial, cfg client.Config) (*client.Client, error) {
				approve := func(code string, _ ident.DeviceID) {
					_, _ = tr.helper.ApproveDevice(patient(tr), code) // without it, Restore fails
				}
				c, _, err := client.Restore(ctx, cfg, tr.phrases["alice"], client.RestoreOptions{OnPending: approve})
				return c, err
			},
			refusal: fault.Exists, check: checkNewPhone},
		{name: "rename", by: "alice", pivot: envelope.Certs,
			command: func(ctx context.Context, tr *trial, c *client.Client) error {
				_, err := c.Device(tr.tablet).Rename(ctx, "phone")
				return err
			},
			begun: listsPhone,
			check: func(tr *trial) {
				if got := tr.synced("tablet").Account().Label; got != "phone" {
					tr.Errorf("got the label %q, want the new one", got)
				}
			}},
		{name: "take back", by: "alice", pivot: envelope.Certs,
			prepare: func(tr *trial) {
				thief := tr.start("tablet")
				tr.inspect("alice", func(c *client.Client) { must(tr, thief.Device(c.Account().Device).Revoke(patient(tr))) })
				must(tr, thief.Idle(patient(tr)))
				thief.stop()
			},
			command: expel.command, refusal: fault.NotFound, check: checkTabletExpelled},
		{name: "contest", by: "alice", pivot: envelope.Contest,
			prepare: func(tr *trial) { recovered(tr, tr.home, tr.phrases["alice"], "thief").stop() },
			command: func(ctx context.Context, _ *trial, c *client.Client) error {
				_, err := c.Contest(ctx)
				return err
			},
			check: func(tr *trial) {
				bob := tr.start("bob")
				tr.eventually("Bob sees the contest", func() bool { return contactOf(tr, bob, tr.ids["alice"]).Contested })
			}},
		{name: "delete account", by: "alice", pivot: envelope.Certs, prepare: noteVolumes,
			command: func(ctx context.Context, tr *trial, c *client.Client) error {
				_, err := c.DeleteAccount(ctx, tr.phrases["alice"])
				return err
			},
			check: func(tr *trial) {
				bob := tr.start("bob")
				tr.eventually("Bob sees the deletion", func() bool { return contactOf(tr, bob, tr.ids["alice"]).Deleted })
				bob.in(tr, tr.band, "Bob is the admin", func(g client.Group) bool { return g.Role == client.RoleAdmin })
				wantHolder(tr, bob, "alice", ident.AccountID{})
				checkVolumesEmpty(tr)
			}},
	}
}

func inClub(op operation) operation {
	op.name += " in a club"
	op.club = true
	return op
}

func linkPhone(ctx context.Context, tr *trial, c *client.Client) error {
	_, err := c.LinkDevice(ctx, tr.text)
	return err
}

// deviceLink starts Alice's device, and has it make a device link.
func (tr *trial) deviceLink() string {
	tr.helper = tr.start("alice")
	var err error
	tr.text, err = tr.helper.NewDeviceLink(patient(tr))
	must(tr, err)
	return tr.text
}

func joinAlice(ctx context.Context, tr *trial, cfg client.Config) (*client.Client, error) {
	linked := make(chan struct{}, 1)
	linked <- struct{}{}
	defer func() { <-linked }()
	return client.Join(ctx, cfg, client.JoinOptions{OnInvite: func(invitation string, _ ident.DeviceID) {
		<-linked
		go func() {
			_, _ = tr.helper.LinkDevice(patient(tr), invitation) // without it, Join fails
			linked <- struct{}{}
		}()
	}})
}

// askAlice starts a phone that has Alice's phrase and waits for her approval.
func askAlice(tr *trial) {
	codes, joined := make(chan string, 1), make(chan *client.Client, 1)
	cfg, ctx := tr.config("phone"), patient(tr)
	go func() {
		c, _, _ := client.Restore(ctx, cfg, tr.phrases["alice"], // awaitPhone reports a failure
			client.RestoreOptions{OnPending: func(code string, _ ident.DeviceID) { codes <- code }})
		joined <- c
	}()
	tr.text, tr.joined = <-codes, joined
}

func createDave(ctx context.Context, tr *trial, cfg client.Config) (*client.Client, error) {
	cfg.Invitation = tr.text
	c, _, err := client.Create(ctx, cfg, "Dave")
	return c, err
}

func checkDave(tr *trial) {
	var dave ident.AccountID
	tr.inspect("dave", func(c *client.Client) { dave = c.Account().ID })
	bob := tr.start("bob")
	_, err := bob.Wait(patient(tr), bob.send(tr, dave, "welcome").ID, client.StateStored)
	must(tr, err)
	tr.start("dave").message(tr, "welcome")
}

func devicesOf(t testing.TB, c *client.Client) client.Devices {
	t.Helper()
	all, err := c.Devices(t.Context())
	must(t, err)
	return all
}

func listsPhone(tr *trial, c *client.Client) bool {
	return slices.ContainsFunc(devicesOf(tr, c).Devices, func(d client.Device) bool { return d.Label == "phone" })
}

func lacksTablet(tr *trial, c *client.Client) bool {
	return !slices.ContainsFunc(devicesOf(tr, c).Devices, func(d client.Device) bool {
		return d.ID == tr.tablet && d.Status == "active"
	})
}

func (tr *trial) awaitPhone() *device {
	c := <-tr.joined
	if c == nil {
		tr.Fatal("the phone was not linked")
	}
	return run(tr, c, tr.config("phone"))
}

func checkWaitingPhone(tr *trial) { checkPhone(tr, tr.awaitPhone()) }

func checkNewPhone(tr *trial) {
	phone := tr.start("phone")
	checkPhone(tr, phone)
	if got := devicesOf(tr, phone.Client).Devices; len(got) != 3 {
		tr.Errorf("got the devices %+v, want one more than before", got)
	}
}

// checkPhone wants a linked device to have the history, the group and the key of the backup.
func checkPhone(tr *trial, phone *device) {
	tr.eventually("the phone has the history", func() bool { return slices.Contains(texts(tr, phone, client.Filter{}), "before") })
	phone.in(tr, tr.band, "the phone is in the group", members(2))
	must(tr, phone.Backup().Refresh(patient(tr)))
	if !phone.backup(tr.T).Held {
		tr.Error("the phone lacks the key of the backup")
	}
}

// checkTabletRemoved wants the tablet to have lost every key that it knew, and Alice to see what it left behind.
func checkTabletRemoved(tr *trial) {
	tr.inspect("alice", func(c *client.Client) {
		if !lacksTablet(tr, c) {
			tr.Error("the tablet is still in the account")
		}
		if g, err := c.Group(tr.band).Get(tr.Context()); err != nil || g.Exposed {
			tr.Errorf("the tablet can still read the group: got %+v, %v", g, err)
		}
		left := devicesOf(tr, c).Leftovers
		if !slices.ContainsFunc(left, func(l client.Leftover) bool { return l.Kind == "scheduled" }) {
			tr.Errorf("got the leftovers %+v, want the tablet's scheduled message", left)
		}
	})
	checkKeysReplaced(tr)
}

// checkKeysReplaced wants the nodes to have another access key than the tablet's or, in a club, to list the remaining devices.
func checkKeysReplaced(tr *trial) {
	if w, ok := tr.home.(*swarmtest.World); ok {
		if aliceIn(tr, w).ListedAt == 0 {
			tr.Error("the roster does not list Alice's devices")
		}
		return
	}
	keys := tr.home.(mailboxes).Held(tr.mailbox, envelope.Access)
	if old := tr.mailboxes.Held(tr.mailbox, envelope.Access); len(keys) != 1 || keys[0].Key == old[0].Key {
		tr.Errorf("the mailbox has %d access keys, want one that the tablet does not know", len(keys))
	}
}

func aliceIn(tr *trial, w *swarmtest.World) admission.User {
	roster, err := w.Roster(tr.Context())
	must(tr, err)
	return roster.Users[slices.IndexFunc(roster.Users, func(u admission.User) bool { return u.Label == "alice" })]
}

func checkTabletExpelled(tr *trial) {
	checkRecovery(tr)
	tr.inspect("alice", func(c *client.Client) {
		if all, err := c.Scheduled(tr.Context()); err != nil || len(all) > 0 {
			tr.Errorf("got the scheduled messages %+v, %v, want the tablet's undone", all, err)
		}
	})
	checkTabletRemoved(tr)
}

// checkRecovery wants Alice's contacts to be told of a recovery, and a club to refuse the tablet.
func checkRecovery(tr *trial) {
	carol := tr.start("carol")
	tr.eventually("Carol sees the recovery", func() bool {
		return slices.ContainsFunc(contactOf(tr, carol, tr.ids["alice"]).Events, func(e client.PeerEvent) bool { return e.Kind == "recovered" })
	})
	if !tr.club {
		return
	}
	if err := tr.start("tablet").WaitOnline(patient(tr)); !errors.Is(err, client.ErrNotAdmitted) {
		tr.Errorf("the tablet connects: got %v, want it not admitted", err)
	}
}

func checkRecoveredPhone(tr *trial) {
	checkRecovery(tr)
	checkKeysReplaced(tr)
	phone := tr.start("phone")
	tr.eventually("the phone has the backup", func() bool { return slices.Contains(texts(tr, phone, client.Filter{}), "before") })
}
