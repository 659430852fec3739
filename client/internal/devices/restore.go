package devices

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
)

func (c *Manager) restore(ctx context.Context, root *account.Root,
	o RestoreOptions) (recovered bool, err error) {
	if c.profile.OutOfStep() && c.core.Resume() == nil && !inactive(c.core.Keys) {
		// Another device may have recovered the account meanwhile. A recovery from older keys would exclude it.
		c.core.TryCatchUpOwn(ctx)
		if !inactive(c.core.Keys) {
			return true, c.reinstate(ctx, root, o.NoWait)
		}
	}
	certs, err := c.core.ReadCerts(ctx, 0, 0)
	if err != nil {
		return false, err
	}
	var lostHead envelope.Seq
	if len(account.OpenCerts(c.core.Me, certs)) == 0 {
		if lostHead, err = c.headOfLostCerts(ctx, o.NoWait); err != nil {
			return false, err
		}
	}
	if chain, _ := account.ChainOfLog(c.core.Me, account.OpenCerts(c.core.Me, certs)); chain.Deleted() {
		return false, people.ErrDeleted("restore account", c.core.Me)
	}
	stage, err := c.profile.Stage()
	if err != nil {
		return false, err
	}
	resumed := stage == profile.StageRestore
	if err := c.beginRestore(resumed); err != nil {
		return false, err
	}
	var g ident.Generation
	var pending bool
	err = c.core.Keys.Change(func(s *account.State) error {
		s.LearnCerts(certs)
		g = s.G()
		_, pending = s.Pending()
		if lostHead != 0 && g == 0 {
			return s.RecoverWithoutCerts(rand.Reader, root, c.generationOfNow(), lostHead, c.core.Net.Now())
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	switch {
	case g > 0: // an earlier call has joined already
	case pending || o.NoWait:
		if err := c.auditRecovery(); err != nil {
			return false, err
		}
		if err := c.recover(ctx, root); err != nil {
			return false, err
		}
		// Other devices find the recovery in the certificate log; this one made it.
		if err := c.core.NoteOwn([]account.Event{{Kind: account.EventRecovered,
			At: c.core.LastCertAt()}}); err != nil {
			return false, err
		}
	default:
		if err := c.askForLink(ctx, root, resumed, o.OnPending); err != nil {
			return false, err
		}
	}
	if err := c.loadAccountState(ctx, root, o.Name); err != nil || !c.core.Keys.WasRecovered() {
		return false, err
	}
	if err := c.recoverHistory(ctx, root); err != nil {
		return true, err
	}
	return true, c.finishAudit()
}

// recoverHistory gives a device that has recovered the account the right to its messages and the key of their backup, and
// has the contacts told.
func (c *Manager) recoverHistory(ctx context.Context, root *account.Root) error {
	if err := c.histories.NoteLost(); err != nil {
		return err
	}
	if err := c.docs.RestoreDeletions(); err != nil {
		return err
	}
	if err := c.scheduleAnnouncements(); err != nil {
		return err
	}
	found, err := c.backups.Unlock(ctx, root)
	if err != nil || !found {
		return err
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		histories.MetaTellRecovered.Set(tx, false)
		MetaUnreadable.Set(tx, 0)
		return tx.Err()
	})
}

// beginRestore generates the device's keys, or loads those of an earlier call.
func (c *Manager) beginRestore(resumed bool) error {
	if resumed {
		return profile.DamageOf("secrets", c.core.Resume())
	}
	state, err := account.NewDevice(rand.Reader, c.core.Me, c.core.Cluster.ID, c.core.Label, c.core.Net.Now())
	if err != nil {
		return err
	}
	if err := c.core.SetKeys(state); err != nil {
		return err
	}
	return c.profile.SetStage(profile.StageRestore)
}

// recover makes the next generation with this device alone, signed by the phrase.
func (c *Manager) recover(ctx context.Context, root *account.Root) error {
	for attempt := range 8 {
		lost := c.lostGenerations()
		err := c.core.Keys.Change(func(s *account.State) error {
			if _, ok := s.Pending(); ok && attempt == 0 {
				return nil
			}
			return s.RecoverAbove(rand.Reader, root, lost, c.core.Net.Now())
		})
		if err != nil {
			return err
		}
		if err = c.submitPending(ctx); !core.Superseded(err) {
			return err // otherwise the account changed meanwhile: retry from its new head
		}
	}
	return fault.New(fault.Unavailable, "recover account",
		"other devices keep changing the account: try again")
}

// askForLink stores a link request in the account's inbox and waits until a device approves it. If resumed is
// set, an earlier request may already be approved.
func (c *Manager) askForLink(ctx context.Context, root *account.Root, resumed bool, onPending func(string,
	ident.DeviceID)) error {
	req, err := c.storeLinkRequest(ctx, root, resumed)
	if err != nil || req == nil {
		return err
	}
	if onPending != nil {
		onPending(req.Code, req.Device)
	}
	for delay := time.Duration(0); ; {
		news := make(chan envelope.Seq, 8)
		watch, stop := context.WithCancel(ctx)
		ended := make(chan error, 1)
		var watcher sync.WaitGroup
		watcher.Go(func() { ended <- c.watchCerts(watch, news) })
		joined, err := c.joinFrom(ctx, news, ended)
		stop()
		watcher.Wait()
		if joined || ctx.Err() != nil {
			if !joined {
				err = fault.Wrap(fault.Unavailable, "wait for approval", ctx.Err())
			}
			return err
		}
		delay = min(retry.NextDelay(delay, err), 5*time.Second)
		retry.Sleep(ctx, delay)
	}
}

// storeLinkRequest seals the request to the account's day key and stores it. It returns nil if the device
// turns out to be part of the account already.
func (c *Manager) storeLinkRequest(ctx context.Context, root *account.Root,
	resumed bool) (*account.LinkRequest, error) {
	minSeq := envelope.Seq(0)
	for attempt := range 4 {
		if resumed || attempt > 0 {
			if err := c.core.CatchUpOwn(ctx, minSeq); err != nil {
				return nil, err
			}
			if _, g, _ := c.core.Keys.Summary(); g > 0 {
				return nil, nil
			}
		}
		to, head, err := c.ownRecipient(ctx)
		if err != nil {
			return nil, err
		}
		var req *account.LinkRequest
		var blob []byte
		err = c.core.Keys.Change(func(s *account.State) (err error) {
			req, blob, err = s.LinkRequest(root, to, c.core.Net.Now())
			return err
		})
		if err != nil {
			return nil, err
		}
		_, err = c.core.Mail(ctx, core.PurposeInbox, c.core.Mailbox, nil, envelope.Store{
			Namespace: envelope.Inbox, TTL: c.core.KeepTTL(), IfCerts: &head, Body: blob})
		if !errors.Is(err, fault.Stale) {
			return req, err
		}
		minSeq = core.HeadOf(err)
	}
	return nil, fault.New(fault.Unavailable, "ask to join",
		"other devices keep changing the account: try again")
}

// ownRecipient returns the own account's public records, as a sender sees them.
func (c *Manager) ownRecipient(ctx context.Context) (to account.Recipient, head envelope.Seq, err error) {
	pub, err := c.people.FetchPublic(ctx, core.Range{Purpose: core.PurposeInbox, Mailbox: c.core.Mailbox})
	if err != nil {
		return to, 0, err
	}
	err = c.core.Keys.Change(func(s *account.State) error {
		s.LearnCerts(pub.Certs)
		to.Chain, _ = s.Chain()
		return nil
	})
	if err != nil {
		return to, 0, err
	}
	if to.Record = people.BestRecord(c.core.Me, to.Chain, pub.Days, pub.Now); to.Record == nil {
		return to, 0, fault.New(fault.Stale, "ask to join",
			"no device of the account has been online for %d days, so none can approve: recover the "+
				"account instead (--no-wait)", c.core.KeepDays())
	}
	return to, pub.Head, nil
}

// watchCerts sends 0 and then the sequence number of each new certificate, until the subscription ends.
func (c *Manager) watchCerts(ctx context.Context, news chan<- envelope.Seq) error {
	signal := func(seq envelope.Seq) {
		select {
		case news <- seq:
		case <-ctx.Done():
		}
	}
	build := func() []byte {
		signal(0)
		var head envelope.Seq
		c.core.Keys.Read(func(s *account.State) { head = s.CertsHead() })
		sub := envelope.Subscribe{Mailbox: c.core.Mailbox, Namespaces: []envelope.Namespace{envelope.Certs},
			Cursor: head}
		return sub.Encode()
	}
	return c.core.Net.Subscribe(ctx, c.core.Mailbox, build, core.Unsigned, func(e envelope.Envelope) error {
		signal(e.Seq)
		return nil
	})
}

// joinFrom tries to adopt a generation at every signal, until it succeeds or the subscription ends.
func (c *Manager) joinFrom(ctx context.Context, news <-chan envelope.Seq,
	ended <-chan error) (joined bool, err error) {
	for {
		var seq envelope.Seq
		select {
		case seq = <-news:
		case err := <-ended:
			return false, err
		case <-ctx.Done():
			<-ended
			return false, ctx.Err()
		}
		if err := c.core.CatchUpOwn(ctx, seq); err != nil {
			return false, err
		}
		if _, g, _ := c.core.Keys.Summary(); g > 0 {
			return true, nil
		}
	}
}

// loadAccountState loads the shared documents and counts the mail that predates this device.
func (c *Manager) loadAccountState(ctx context.Context, root *account.Root, name string) error {
	var first envelope.Seq
	c.core.Keys.Read(func(s *account.State) { first = s.FirstSeq() })
	var early uint64
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return c.docs.LoadUpTo(ctx, root, first) })
	g.Go(func() (err error) {
		early, err = c.countEarlyMail(ctx, first)
		return err
	})
	if err := g.Wait(); err != nil {
		return err
	}
	recovered := c.core.Keys.WasRecovered()
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		MetaUnreadable.Set(tx, early)
		docsync.MetaUnshared.Drop(tx) // of a recovery that this profile began as another device
		if name != "" && c.core.ProfileName(tx) == "" {
			if err := c.docs.SetName(tx, name, c.core.NowMS()); err != nil {
				return err
			}
		}
		if err := c.backups.Joined(tx); err != nil {
			return err
		}
		if recovered {
			return c.docs.RenewAccess(tx, fx) // the excluded devices have the old one
		}
		return nil
	})
}

func (c *Manager) countEarlyMail(ctx context.Context, first envelope.Seq) (n uint64, err error) {
	resp, err := c.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) {
		return &envelope.Request{Ops: []envelope.Op{envelope.Retrieve{
			Namespaces: []envelope.Namespace{envelope.Inbox}, MaxCount: 100}}}, nil
	})
	if err != nil {
		return 0, err
	}
	for _, e := range resp.Results[0].Envelopes {
		if e.Seq < first {
			n++
		}
	}
	return n, nil
}

// RestoreOptions is client.RestoreOptions.
type RestoreOptions struct {
	Name      string
	NoWait    bool
	OnPending func(code string, device ident.DeviceID)
}

// Restore implements client.Restore.
func (c *Manager) Restore(ctx context.Context, root *account.Root, o RestoreOptions,
	invitation *admission.Link) (recovered bool, err error) {
	key := root.AdmissionKey(c.core.Cluster.ID)
	c.core.SetIdentity(core.Identity{Key: key, Spare: root.KeeperKey(c.core.Cluster.ID), Returning: true})
	if invitation.Admits() {
		if err := c.enroll(ctx, "accept invitation", invitation.Redeem(key)); err != nil {
			return false, err
		}
	}
	err = c.connected(ctx, func(ctx context.Context) (err error) {
		recovered, err = c.restore(ctx, root, o)
		if err != nil {
			return err
		}
		if err := c.notePhraseEntered(); err != nil {
			return err
		}
		if !recovered {
			return c.publishKeeper(ctx, root)
		}
		limited, stop := stall.WithTimeout(ctx, publishPatience)
		defer stop()
		if err := c.PublishDayKeys(limited); err != nil { // the first Run repeats it
			c.core.Log.Debug("day records not published", "error", err)
		}
		if err := c.docs.PublishAccess(ctx); err != nil { // the first Run repeats it
			c.core.Log.Debug("access key not published", "error", err)
		}
		return c.reclaim(ctx, root)
	})
	if err != nil {
		if invitation.Admits() && errors.Is(err, fault.NotFound) {
			c.ReturnInvitation()
		}
		return false, err
	}
	return recovered, c.markReady()
}
