package client_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/username"
)

// groupOperations are those that change a group.
func groupOperations() []operation {
	return []operation{
		{name: "create group", by: "alice", pivot: envelope.GroupLog,
			command: func(ctx context.Context, _ *trial, c *client.Client) error {
				_, err := c.CreateGroup(ctx, client.GroupInfo{Name: new("choir")}, client.GroupShared)
				return err
			},
			begun: func(tr *trial, c *client.Client) bool { return len(groupsOf(tr, c)) > 1 },
			check: func(tr *trial) {
				var made []client.Group
				tr.inspect("alice", func(c *client.Client) { made = groupsOf(tr, c) })
				if len(made) < 2 {
					tr.Errorf("got the groups %+v, want a new one", made)
				}
				tablet := tr.start("tablet")
				for _, g := range made {
					tablet.in(tr, g.ID, "the tablet has the group", status(client.GroupJoined))
				}
			}},
		{name: "add to group", by: "alice", pivot: envelope.GroupLog,
			command: func(ctx context.Context, tr *trial, c *client.Client) error {
				return c.Group(tr.band).Add(ctx, 0, tr.ids["carol"])
			},
			begun: func(tr *trial, c *client.Client) bool { return len(bandOf(tr, c).Members) == 3 },
			check: func(tr *trial) { tr.start("carol").in(tr, tr.band, "Carol is a member", members(3)) }},
		{name: "remove from group", by: "alice", pivot: envelope.GroupLog,
			command: func(ctx context.Context, tr *trial, c *client.Client) error {
				return c.Group(tr.band).Remove(ctx, tr.ids["bob"])
			},
			begun:   func(tr *trial, c *client.Client) bool { return len(bandOf(tr, c).Members) == 1 },
			refusal: fault.NotFound,
			check:   func(tr *trial) { tr.start("bob").in(tr, tr.band, "Bob is removed", status(client.GroupRemoved)) }},
		{name: "leave group", by: "bob", pivot: envelope.GroupLeaves,
			command: func(ctx context.Context, tr *trial, c *client.Client) error { return c.Group(tr.band).Leave(ctx) },
			begun:   func(tr *trial, c *client.Client) bool { return bandOf(tr, c).Status != client.GroupJoined },
			refusal: fault.Denied,
			check:   func(tr *trial) { tr.start("alice").in(tr, tr.band, "Bob has left", members(1)) }},
		{name: "create group link", by: "alice", pivot: envelope.GroupLog,
			command: func(ctx context.Context, tr *trial, c *client.Client) error {
				l, err := c.Group(tr.band).CreateLink(ctx, time.Now().Add(time.Hour), 1, 0)
				tr.text = l.Link
				return err
			},
			check: func(tr *trial) {
				carol := tr.start("carol")
				_, err := carol.JoinGroup(patient(tr), tr.text)
				must(tr, err)
				tr.start("alice")
				carol.in(tr, tr.band, "Carol is a member", members(3))
			}},
		{name: "join group", by: "carol", pivot: envelope.GroupAsk,
			prepare: func(tr *trial) {
				tr.helper = tr.start("alice")
				l, err := tr.helper.Group(tr.band).CreateLink(patient(tr), time.Now().Add(time.Hour), 1, 0)
				must(tr, err)
				tr.text = l.Link
			},
			command: func(ctx context.Context, tr *trial, c *client.Client) error {
				_, err := c.JoinGroup(ctx, tr.text)
				return err
			},
			begun: func(tr *trial, c *client.Client) bool { return len(groupsOf(tr, c)) == 1 },
			check: func(tr *trial) { tr.start("carol").in(tr, tr.band, "Carol is a member", members(3)) }},
	}
}

func groupsOf(tr *trial, c *client.Client) []client.Group {
	all, err := c.Groups(tr.Context())
	must(tr, err)
	return all
}

func bandOf(tr *trial, c *client.Client) client.Group {
	g, err := c.Group(tr.band).Get(tr.Context())
	must(tr, err)
	return g
}

// otherOperations are those of usernames, the backup, invitations and files.
func otherOperations() []operation {
	return []operation{
		{name: "claim username", by: "bob", pivot: envelope.Name,
			command: func(ctx context.Context, _ *trial, c *client.Client) error { return c.Username("bob").Claim(ctx, nil) },
			begun:   hasUsername(client.UsernameHeld),
			check:   func(tr *trial) { wantHolder(tr, tr.start("carol"), "bob", tr.ids["bob"]) }},
		{name: "release username", by: "alice", pivot: envelope.Sync,
			command: func(ctx context.Context, _ *trial, c *client.Client) error { return c.Username("alice").Release(ctx) },
			begun:   func(tr *trial, c *client.Client) bool { return !hasUsername(client.UsernameHeld)(tr, c) },
			refusal: fault.NotFound,
			check:   func(tr *trial) { wantHolder(tr, tr.start("carol"), "alice", ident.AccountID{}) }},
		{name: "transfer username", by: "alice", pivot: envelope.Sync,
			command: func(ctx context.Context, tr *trial, c *client.Client) error {
				return c.Username("alice").Transfer(ctx, tr.ids["bob"])
			},
			begun: hasUsername(client.UsernameTransferring),
			check: func(tr *trial) {
				bob := tr.synced("bob")
				must(tr, bob.Username("alice").Claim(patient(tr), nil))
				wantHolder(tr, bob, "alice", bob.id())
			}},
		{name: "turn backup on", by: "bob", pivot: envelope.Blobs,
			command: func(ctx context.Context, _ *trial, c *client.Client) error { return c.Backup().TurnOn(ctx) },
			begun:   backupIs(true),
			check:   func(tr *trial) { wantBefore(tr, restored(tr.T, tr.home, tr.phrases["bob"])) }},
		{name: "turn backup off", by: "alice", pivot: account.BackupCopies, prepare: noteVolumes,
			command: func(ctx context.Context, _ *trial, c *client.Client) error { return c.Backup().TurnOff(ctx) },
			begun:   backupIs(false), check: checkVolumesEmpty},
		{name: "invite", club: true, by: "alice", pivot: envelope.GroupLog,
			command: func(ctx context.Context, tr *trial, c *client.Client) error {
				if all, err := c.Invitations(ctx); err != nil || len(all) > 0 && !all[0].Withdrawn {
					return err // the user may have only one
				}
				_, err := c.Invite(ctx, client.InviteOptions{}, tr.band)
				return err
			},
			check: checkOneInvitation},
		{name: "create by invitation", club: true, by: "dave", pivot: envelope.Certs, prepare: inviteToBand,
			setUp: createDave, refusal: fault.Exists,
			check: func(tr *trial) { checkNewcomer(tr, "dave") }},
		{name: "accept invitation", club: true, by: "carol", pivot: envelope.Inbox, prepare: inviteToBand,
			command: func(ctx context.Context, tr *trial, c *client.Client) error { return c.AcceptInvitation(ctx, tr.text) },
			begun:   func(tr *trial, c *client.Client) bool { return len(groupsOf(tr, c)) == 1 },
			check:   func(tr *trial) { checkNewcomer(tr, "carol") }},
		{name: "send file", by: "alice", pivot: envelope.Blobs,
			command: func(ctx context.Context, tr *trial, c *client.Client) error {
				sent, err := c.Send(ctx, tr.ids["bob"], client.Outgoing{ID: ident.MessageID{1}, Text: "a file",
					Files: []client.File{{Name: "a.txt", Data: strings.NewReader(fileText())}}})
				if err != nil {
					return err
				}
				_, err = c.Wait(ctx, sent.ID, client.StateStored)
				return err
			},
			begun: func(*trial, *client.Client) bool { return true },
			check: func(tr *trial) {
				bob := tr.start("bob")
				r, err := bob.OpenAttachment(patient(tr), bob.message(tr, "a file").Attachments[0])
				must(tr, err)
				defer r.Close()
				if got, err := io.ReadAll(r); err != nil || string(got) != fileText() {
					tr.Errorf("got %d bytes, %v, want the file", len(got), err)
				}
			}},
	}
}

// fileText takes three chunks.
func fileText() string { return strings.Repeat("0123456789", 15_000) }

func wantBefore(tr *trial, d *device) {
	if got := texts(tr, d, client.Filter{}); !slices.Contains(got, "before") {
		tr.Errorf("got the messages %q, want the earlier one", got)
	}
}

func hasUsername(state client.UsernameState) func(*trial, *client.Client) bool {
	return func(tr *trial, c *client.Client) bool {
		all, err := c.Usernames(tr.Context())
		must(tr, err)
		return len(all) == 1 && all[0].State == state
	}
}

// wantHolder looks up a username. A zero holder means that it is free.
func wantHolder(tr *trial, d *device, name string, holder ident.AccountID) {
	got, err := d.Username(name).Lookup(patient(tr))
	if err != nil && !errors.Is(err, fault.NotFound) || got.Account != holder {
		tr.Errorf("@%s: got %+v, %v, want the holder %s", name, got, err, holder)
	}
}

func backupIs(on bool) func(*trial, *client.Client) bool {
	return func(tr *trial, c *client.Client) bool {
		b, err := c.Backup().Get(tr.Context())
		must(tr, err)
		return b.On == on
	}
}

func noteVolumes(tr *trial) {
	tr.inspect("alice", func(c *client.Client) {
		var err error
		tr.volumes, err = c.BackupMailboxes()
		must(tr, err)
	})
}

func checkVolumesEmpty(tr *trial) {
	if n := blobBytes(tr.home.(mailboxes), tr.volumes); n > 0 || len(tr.volumes) == 0 {
		tr.Errorf("the %d volumes of the backup still have %d bytes", len(tr.volumes), n)
	}
}

func inviteToBand(tr *trial) {
	tr.helper = tr.start("alice")
	invitation, err := tr.helper.Invite(patient(tr), client.InviteOptions{}, tr.band)
	must(tr, err)
	tr.text = invitation.Link
}

func checkNewcomer(tr *trial, name string) {
	d := tr.start(name)
	d.in(tr, tr.band, "the newcomer is a member", members(3))
	if !contactOf(tr, tr.helper, d.id()).Approved {
		tr.Error("the newcomer is no contact of Alice's")
	}
}

// checkOneInvitation wants Alice to list one invitation, and the roster to have no other that counts against her allowance.
func checkOneInvitation(tr *trial) {
	var listed []client.OpenInvitation
	tr.inspect("alice", func(c *client.Client) {
		var err error
		listed, err = c.Invitations(tr.Context())
		must(tr, err)
	})
	if len(listed) != 1 || listed[0].Withdrawn || !listed[0].Admits || len(listed[0].Groups) != 1 {
		tr.Fatalf("got the invitations %+v, want one that admits and leads to the group", listed)
	}
	roster, err := tr.home.(*swarmtest.World).Roster(tr.Context())
	must(tr, err)
	for _, i := range roster.Invitations {
		if i.By != (admission.Key{}) && !i.Withdrawn && i.Key.ID() != listed[0].ID {
			tr.Errorf("the roster has the invitation %s, which Alice cannot see", i.Key.ID())
		}
	}
}

// TestDeletionFinishesAnInterruptedRelease deletes an account whose username is released only in its profile. No device could
// free the name afterwards.
func TestDeletionFinishesAnInterruptedRelease(t *testing.T) {
	testenv.Extended(t)
	s := &scene{dir: t.TempDir()}
	s.set(t)
	s.resume(t, func(tr *trial) {
		carol := tr.start("carol")
		must(tr, carol.Username("carol").Claim(patient(tr), nil))
		must(tr, carol.Idle(patient(tr)))
		carol.stop()
		release := operation{by: "carol", pivot: envelope.Sync,
			command: func(ctx context.Context, _ *trial, c *client.Client) error { return c.Username("carol").Release(ctx) }}
		tr.interrupt(release, interruption{killed: true})
		deletion := operation{by: "carol", command: func(ctx context.Context, tr *trial, c *client.Client) error {
			if hasUsername(client.UsernameHeld)(tr, c) {
				tr.Error("the release was interrupted before it began")
			}
			_, err := c.DeleteAccount(ctx, tr.phrases["carol"])
			return err
		}}
		// The background job would otherwise often finish the release in time.
		slow := &line{slow: username.Name("carol").Keys(tr.home.ClusterFile().ID).Mailbox}
		must(tr, tr.perform(deletion, slow))
		wantHolder(tr, tr.start("bob"), "carol", ident.AccountID{})
	})
}
