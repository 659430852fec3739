package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/circuit"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// SetNetwork puts wrap around the network of cfg's clients.
func (cfg *Config) SetNetwork(wrap func(core.Network) core.Network) {
	inner := cfg.network
	if inner == nil {
		inner = core.NewCircuits
	}
	cfg.network = func(nc core.NetworkConfig) (core.Network, error) {
		n, err := inner(nc)
		if err != nil {
			return nil, err
		}
		return wrap(n), nil
	}
}

// Hurry shortens the delays of cfg's clients: their purpose is to be long.
func (cfg *Config) Hurry() {
	p := core.DefaultTunables
	p.GroupAsk, p.GroupAnswer, p.GroupAlone, p.GroupPatience = 50*time.Millisecond, 20*time.Millisecond,
		100*time.Millisecond, 2*time.Second
	p.Coalesce = 10 * time.Millisecond
	p.AdminDelay, p.RaceBackoff = 200*time.Millisecond, 20*time.Millisecond
	p.MinGeneration, p.RevokeWait = 50*time.Millisecond, 2*time.Second
	cfg.tunables = &p
}

// Unhurry restores the default delays.
func (cfg *Config) Unhurry() { cfg.tunables = nil }

// AtCommit makes cfg's clients call f around the store of a group's commit, at "staged" and "stored".
func (cfg *Config) AtCommit(f func(ctx context.Context, point string)) { cfg.tunables.CommitHook = f }

// SetWall gives cfg's clients another clock than this machine's.
func (cfg *Config) SetWall(now func() time.Time) { cfg.wall = now }

// Impatient makes cfg's clients give up on a silent cluster at once.
func (cfg *Config) Impatient() { cfg.tunables.Unreachable = 100 * time.Millisecond }

// Gather makes changes of cfg's clients' documents wait for each other so long.
func (cfg *Config) Gather(d time.Duration) { cfg.tunables.Coalesce = d }

// SnapshotEvery makes cfg's clients write a snapshot when there are n deltas.
func (cfg *Config) SnapshotEvery(n int) { cfg.tunables.SnapshotDeltas = n }

// SetDisk makes cfg's clients believe what measure says of their disk.
func (cfg *Config) SetDisk(measure func(dir string) (free, total int64, err error)) {
	cfg.tunables.DiskSpace = measure
}

// SendAhead limits the bytes of a history's files that wait for their receiver.
func (cfg *Config) SendAhead(bytes uint64) { cfg.tunables.HistoryAhead = bytes }

// SetStoreHook is store.DB.SetHook.
func (c *Client) SetStoreHook(f func(point string) error) { c.profile.SetHook(f) }

// ReadPersonAfterFailure looks up an account in a transaction in which a statement has failed.
func (c *Client) ReadPersonAfterFailure(id ident.AccountID) error {
	return c.core.View(func(tx *store.Tx) error {
		tx.Exec("SELECT 1 FROM no_such_table")
		_, err := c.people.Get(tx, id)
		return err
	})
}

// KnowsCertificates reports whether an account's certificates are pinned.
func (c *Client) KnowsCertificates(id ident.AccountID) (bool, error) {
	p, err := c.people.Lookup(id)
	return p.Certs != nil, err
}

// NameStrangers names n unknown groups and accounts in one transaction, which calls each before every pair.
func (c *Client) NameStrangers(n int, each func()) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		for i := range n {
			each()
			group, contact := ident.GroupID{byte(i)}, ident.AccountID{ident.AccountType, byte(i)}
			if err := c.core.Docs(tx).Set(unixms.Of(fx.Now), devicesync.GroupName, string(group[:]), []byte("name")); err != nil {
				return err
			}
			if err := c.core.Docs(tx).Set(unixms.Of(fx.Now), devicesync.ContactNick, string(contact[:]), []byte("name")); err != nil {
				return err
			}
		}
		return c.core.SaveDocuments(tx)
	})
}

// EmitNotice runs a transaction with one notice, and calls then as soon as another transaction can begin.
func (c *Client) EmitNotice(text string, then func()) error {
	return c.core.Update(func(_ *store.Tx, fx *core.Effects) error {
		fx.Emit(core.Event{Kind: core.EventNotice, Text: text})
		fx.Then(then)
		return nil
	})
}

// Upkeep makes the jobs look for work now.
func (c *Client) Upkeep() { c.core.Wake() }

// Round waits for the jobs that are due, does the hourly ones, and returns an error for those that keep failing.
func (c *Client) Round(ctx context.Context) (failed error) {
	before := core.Load(c.core, jobs.Failing)
	c.core.Wake()
	for ctx.Err() == nil { // Settle would not wait for their next attempt
		finished := c.jobs.Finished.Watch()
		if !slices.ContainsFunc(core.Load(c.core, jobs.Failing), func(f jobs.Failure) bool { return slices.Contains(before, f) }) {
			break
		}
		retry.Wait(ctx, finished, time.Second)
	}
	c.jobs.Settle(ctx, jobs.Exit)
	for _, f := range core.Load(c.core, jobs.Failing) {
		failed = errors.Join(failed, fmt.Errorf("%s: %s", f.Job, f.Cause))
	}
	return errors.Join(failed, c.devices.CollectTombstones(ctx), c.forgetOldRecords(ctx), ctx.Err())
}

// WriteSnapshot replaces the stored changes of the documents by a snapshot.
func (c *Client) WriteSnapshot(ctx context.Context) error { return c.docs.WriteSnapshot(ctx) }

// Erase drops day keys that are over.
func (c *Client) Erase(ctx context.Context) error { return c.devices.EraseSeeds(ctx) }

// Confirm returns once a second replica has the mailbox as this device took it in.
func (c *Client) Confirm(ctx context.Context) error { return c.in.Confirm(ctx) }

// Rotate begins a generation with the same devices.
func (c *Client) Rotate(ctx context.Context) error {
	return c.devices.Rotate(ctx, account.Rotation{}, func(*account.State) bool { return false })
}

// Put does in the own mailbox whatever a device of the account may.
func (c *Client) Put(ctx context.Context, ops ...envelope.Op) (*envelope.Response, error) {
	resp, _, err := c.core.OwnRequest(ctx, &envelope.Request{Ops: ops})
	return resp, err
}

// Keys gives the device's keys to f.
func (c *Client) Keys(f func(*account.State)) { c.core.Keys.Read(f) }

// DayKey names a day key.
type DayKey = account.DayVersion

// Retained returns the day keys that the device holds one by one, oldest first.
func (c *Client) Retained() (out []DayKey) {
	c.core.Keys.Read(func(s *account.State) { out = s.Retained() })
	return out
}

// CountDeltas returns how many deltas no snapshot contains, as this device knows.
func (c *Client) CountDeltas() (n int) {
	c.core.View(func(tx *store.Tx) error {
		n, _ = tx.CountDeltas()
		return nil
	})
	return n
}

// HasSnapshot reports whether the device wrote or applied a snapshot.
func (c *Client) HasSnapshot() (has bool) {
	c.core.View(func(tx *store.Tx) error {
		has = len(docsync.MetaSnapshot.Get(tx)) > 0
		return nil
	})
	return has
}

// Forget drops what is known of an account: its certificates, its approval.
func (c *Client) Forget(id ident.AccountID) error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		p, err := c.people.Get(tx, id)
		if err != nil {
			return err
		}
		p.Certs, p.Chain, p.DayKey, p.CertsHead, p.Approved, p.Named = nil, nil, nil, 0, false, false
		c.people.Save(tx, p)
		return nil
	})
}

// ForgetCertificates drops the certificates of an account, as a device lacks them that knows documents only.
func (c *Client) ForgetCertificates(id ident.AccountID) error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		p, err := c.people.Get(tx, id)
		if err != nil {
			return err
		}
		p.Certs, p.Chain, p.DayKey, p.CertsHead = nil, nil, nil, 0
		c.people.Save(tx, p)
		return nil
	})
}

// Unopened returns how many envelopes of the inbox did not open.
func (c *Client) Unopened() (n uint64) {
	c.core.View(func(tx *store.Tx) error {
		n = store.NumberKey("unopened").Get(tx)
		return nil
	})
	return n
}

// ForeignInvite is the invitation of a device in another cluster; LonelyInvite that of one which was never
// online.
func (c *Client) ForeignInvite() string { return inviteText(ident.ClusterID{1}) }
func (c *Client) LonelyInvite() string  { return inviteText(c.core.Cluster.ID) }

func inviteText(cluster ident.ClusterID) string {
	j, err := account.NewJoiner(rand.Reader, cluster, "x", time.Now())
	if err != nil {
		panic(err)
	}
	return j.Invite().String()
}

// ChangeEarly makes a reaction and an edit, a deletion and a removal of messages that this device does not
// know yet.
func (c *Client) ChangeEarly(peer ident.AccountID, edited, deleted, removed Ref, text string) error {
	for _, body := range []*bodyv1.Body{
		{Kind: &bodyv1.Body_Reaction{Reaction: &bodyv1.Reaction{MessageId: edited.ID[:],
			Author: edited.Author[:], Emoji: "👍"}}},
		{Kind: &bodyv1.Body_Edit{Edit: &bodyv1.Edit{MessageId: edited.ID[:],
			Text: &bodyv1.Text{Text: text}}}},
		{Kind: &bodyv1.Body_Deletion{Deletion: &bodyv1.Deletion{MessageIds: [][]byte{deleted.ID[:]}}}},
		{Kind: &bodyv1.Body_Removal{Removal: &bodyv1.Removal{Messages: []*bodyv1.MessageRef{
			{MessageId: removed.ID[:], Author: removed.Author[:]}}}}},
	} {
		err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			s := conv.Origin{By: c.core.Me, Conversation: peer.String(),
				Stamp: store.Stamp{At: c.core.NowMS()}}
			rand.Read(s.Stamp.Change[:])
			raw, err := c.queueChange(tx, "tell", peer, s.Stamp, body)
			c.convs.ApplyChange(tx, fx, s, body, raw)
			return err
		})
		if err != nil {
			return err
		}
	}
	c.core.Kick(peer)
	c.core.Kick(c.core.Me)
	return nil
}

// CountChanges returns how many changes of a message are known, besides reactions.
func (c *Client) CountChanges(ref Ref) (n int) {
	c.core.View(func(tx *store.Tx) error {
		n = len(tx.Changes(ref.ID, ref.Author))
		return nil
	})
	return n
}

// DocumentKeys returns the generation of the oldest data key that documents lie under, and that of the newest
// key.
func (c *Client) DocumentKeys() (lies, newest ident.Generation) {
	c.core.Keys.Read(func(s *account.State) { newest = s.VaultGen() })
	c.core.View(func(tx *store.Tx) error {
		lies = ident.Generation(store.NumberKey("snapshot_gen").Get(tx))
		return nil
	})
	return lies, newest
}

// Network and SignFunc let tests wrap a client's connection to the cluster.
type (
	Network  = core.Network
	SignFunc = core.SignFunc
)

// NetReport is the result of Network.Status, for networks that tests implement.
type NetReport = circuit.Status

// ShareDocuments returns once every change of the documents is stored.
func (c *Client) ShareDocuments(ctx context.Context) error { return c.docs.Flush(ctx) }

// SweepWhile clears the mailbox as after the removal of a device. change happens between the look at the
// account and the look at the mailbox.
func (c *Client) SweepWhile(ctx context.Context, change func()) error {
	keep := c.docs.KeepAfterSnapshot(0)
	change()
	return c.docs.Sweep(ctx, keep, envelope.Devices, envelope.Days)
}

// HasTombstone reports whether the shared documents record the removal of a contact.
func (c *Client) HasTombstone(id ident.AccountID) (has bool) {
	c.core.View(func(tx *store.Tx) error {
		has = c.core.Docs(tx).RemovedBy(devicesync.Contacts, string(id[:])) != ident.DeviceID{}
		return nil
	})
	return has
}

// PurgeFiles removes the files of deleted messages now.
func (c *Client) PurgeFiles() error { return c.files.Purge() }

// SendRemoval sends a contact the Removal of a former member, for any messages.
func (c *Client) SendRemoval(to ident.AccountID, refs ...Ref) error {
	r := new(bodyv1.Removal)
	for _, ref := range refs {
		r.Messages = append(r.Messages, conv.Refs(conv.Ref(ref))...)
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		fx.Kick(to)
		return c.queueQuiet(tx, to, &bodyv1.Body{Kind: &bodyv1.Body_Removal{Removal: r}}, fx.Now)
	})
}

// SharedDeletions returns the number of deletions in the documents.
func (c *Client) SharedDeletions() (n int, err error) {
	err = c.core.View(func(tx *store.Tx) error {
		n = len(c.core.Docs(tx).Subjects(devicesync.Deletions))
		return nil
	})
	return n, err
}

// KeepTransaction returns a function that reads the documents through a transaction that has ended.
func (c *Client) KeepTransaction() (read func(), err error) {
	err = c.core.View(func(tx *store.Tx) error {
		read = func() { c.core.Docs(tx).Dirty() }
		read()
		return nil
	})
	return read, err
}

// InflateDocuments adds fields of a later release, so that a snapshot has two parts.
func (c *Client) InflateDocuments() error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		for i := range uint16(devicesync.MaxDelta/devicesync.MaxValue + 2) {
			noise := make([]byte, devicesync.MaxValue)
			rand.Read(noise)
			field := devicesync.Field{Doc: devicesync.Profile, No: 1000 + i, Shape: devicesync.Latest}
			if err := c.core.Docs(tx).Set(unixms.Of(fx.Now), field, "", noise); err != nil {
				return err
			}
		}
		return c.core.SaveDocuments(tx)
	})
}

// CheckRestore checks for a restore, as every change of keys does first.
func (c *Client) CheckRestore(ctx context.Context) error {
	c.core.ScheduleRestoreCheck()
	return c.core.CheckRestore(ctx)
}

// SendLate queues a message whose changes ChangeEarly has sent. Send would refuse the ID of a deleted message.
func (c *Client) SendLate(peer ident.Peer, m Outgoing) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		fx.Kick(peer)
		_, err := c.queue(tx, fx, peer, m)
		return err
	})
}
