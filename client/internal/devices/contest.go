package devices

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// recentFor is the maximum age of a conversation whose peer is notified of a contest.
const recentFor = 90 * 24 * time.Hour

// ownContests returns the contests in the own mailbox that apply to a recovery of the account.
func (c *Manager) ownContests(ctx context.Context) ([]people.ContestFound, error) {
	var chain *account.Chain
	c.core.Keys.Read(func(s *account.State) { chain, _ = s.Chain() })
	if chain == nil || chain.First().Kind != account.CertRecover {
		return nil, nil
	}
	found, err := c.people.ReadContests(ctx, core.PurposeInbox, c.core.Me, c.core.Mailbox)
	if err != nil {
		return nil, err
	}
	return c.people.Upheld(ctx, core.PurposeInbox, c.core.Mailbox, chain, nil, found)
}

// MayBeContested reports whether the account's chain begins with a recovery, so that CheckOwnContest makes a request.
func (c *Manager) MayBeContested(*store.Tx) bool {
	var chain *account.Chain
	c.core.Keys.Read(func(s *account.State) { chain, _ = s.Chain() })
	return chain != nil && chain.First().Kind == account.CertRecover
}

// CheckOwnContest alerts the user if a device that a recovery excluded has contested it, because contacts
// then stop writing.
func (c *Manager) CheckOwnContest(ctx context.Context) error {
	found, err := c.ownContests(ctx)
	if err != nil || len(found) == 0 {
		return err
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		for _, k := range found {
			core.NoteDevice(tx, fx, store.DeviceEvent{Kind: "contested", At: k.At})
		}
		return nil
	})
}

// recordContest stores k in the own mailbox, and reports whether that has a contest of the recovery now.
func (c *Manager) recordContest(ctx context.Context, k *account.Contest, request *envelope.Request,
	key core.Authority) (recorded bool, err error) {
	if _, _, err = c.core.Request(ctx, core.PurposeInbox, request, key); !core.Superseded(err) {
		return err == nil, err
	}
	// This or another excluded device has contested already, or the account was recovered again.
	found, err := c.ownContests(ctx)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(found, func(stored people.ContestFound) bool { return stored.Cert == k.Cert }) {
		return true, nil
	}
	c.core.Keys.Read(func(s *account.State) { request, err = s.ContestAgain(rand.Reader, k) })
	if err != nil {
		return false, err
	}
	if _, _, err = c.core.Request(ctx, core.PurposeInbox, request, key); core.Superseded(err) {
		return false, nil // the swarm has not turned on the rules of contests yet
	}
	return err == nil, err
}

// noteContested records on this device that the own account's recovery was contested.
func (c *Manager) noteContested(at unixms.Time) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		for _, e := range tx.DeviceEvents() {
			if e.Kind == "contested" && e.Device == c.core.Keys.Device() {
				return nil
			}
		}
		me := c.core.Keys.Device()
		core.NoteDevice(tx, fx, store.DeviceEvent{Kind: "contested", Device: me, At: at, By: &me})
		return nil
	})
}

// recentPeers returns the approved contacts with a recent message.
func (c *Manager) recentPeers() (out []ident.AccountID, err error) {
	since := unixms.Of(c.core.Net.Now().Add(-recentFor))
	err = c.core.View(func(tx *store.Tx) error {
		for _, p := range tx.Peers() {
			if p.Approved && p.Account != c.core.Me && !c.people.Blocked(tx, p.Account) &&
				tx.LastMessageAt(p.Account.String()) >= since {
				out = append(out, p.Account)
			}
		}
		return nil
	})
	return out, err
}

// tellContacts calls sendContest for each account, and returns the number that it reached.
func (c *Manager) tellContacts(ctx context.Context, contacts []ident.AccountID, entry []byte) int {
	var told atomic.Int64
	var g errgroup.Group
	g.SetLimit(contactsAtOnce)
	for _, id := range contacts {
		g.Go(func() error {
			ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
			defer stop()
			if err := c.sendContest(ctx, id, entry); err != nil {
				return err
			}
			told.Add(1)
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		c.core.Log.Debug("contact not told", "error", err)
	}
	return int(told.Load())
}

// sendContest stores a contest, or the mark of a deleted account, in a contact's inbox. The generation that was replaced
// authenticates it.
func (c *Manager) sendContest(ctx context.Context, id ident.AccountID, entry []byte) error {
	body, err := proto.Marshal(
		&bodyv1.Body{Kind: &bodyv1.Body_Contest{Contest: &bodyv1.Contest{Entry: entry}}})
	if err != nil {
		return fault.Wrap(fault.Internal, "tell contact", err)
	}
	minSeq := envelope.Seq(0)
	for range 4 {
		if err := c.people.Fetch(ctx, id, minSeq); err != nil {
			return err
		}
		p, err := c.people.Lookup(id)
		if err != nil {
			return err
		}
		m := account.Outgoing{SentAt: c.core.NowMS(), Body: body}
		rand.Read(m.ID[:])
		var blob []byte
		c.core.Keys.Read(func(s *account.State) {
			blob, err = s.SealContest(p.Recipient(), m,
				c.core.Net.Now())
		})
		if err != nil {
			return err
		}
		_, err = c.core.Mail(ctx, core.PurposeSend, p.Mailbox(), p.AccessKey(), envelope.Store{
			Namespace: envelope.Inbox, TTL: c.core.KeepTTL(), IfCerts: &p.CertsHead, Body: blob})
		if !errors.Is(err, fault.Stale) {
			return err
		}
		minSeq = core.HeadOf(err)
	}
	return fault.New(fault.Unavailable, "tell contact", "the recipient's keys keep changing")
}

// HandleContest applies a contest or a deletion mark from its sender. Both have their own signature, so the message
// may be unverified: it uses the old chain, which this device may already have replaced.
func (c *Manager) HandleContest(tx *store.Tx, fx *core.Effects, in *inbox.Mail) error {
	storedAt, body := in.Envelope.StoredAt, in.Body.GetContest()
	if mark, ok := account.DecodeMark(in.Sender, body.GetEntry()); ok {
		return c.people.LearnMark(tx, fx, mark)
	}
	k, err := account.DecodeContest(body.GetEntry())
	if err != nil || k.Account != in.Sender {
		return nil // forged or malformed: drop it
	}
	p, err := c.people.Get(tx, in.Sender)
	if err != nil || p.Certs == nil {
		return err
	}
	c.people.LearnContest(tx, fx, &p, people.ContestFound{Contest: k, StoredAt: storedAt})
	return tx.Err()
}

// ContestResult is client.ContestResult.
type ContestResult struct {
	Recorded     bool
	Told, Failed int
}

// Contest implements client.Client.Contest.
func (c *Manager) Contest(ctx context.Context) (out ContestResult, err error) {
	if err := c.core.WaitOnline(ctx); err != nil && !errors.Is(err, fault.Denied) {
		return out, err
	}
	if err := c.core.CatchUpOwn(ctx, 0); err != nil && !errors.Is(err, fault.Denied) {
		return out, err
	}
	var k *account.Contest
	var req *envelope.Request
	var key core.Authority
	c.core.Keys.Read(func(s *account.State) {
		if k, req, err = s.Contest(rand.Reader, c.core.Net.Now()); err == nil {
			a, _ := s.Authority()
			key = c.core.Keys.AuthorityOf(a)
		}
	})
	if err != nil {
		return out, err
	}
	peers, err := c.recentPeers()
	if err != nil {
		return out, err
	}
	// Neither waits for the other: the thief controls the account's mailbox, and can fill those of its contacts.
	var recording errgroup.Group
	recording.Go(func() (err error) {
		out.Recorded, err = c.recordContest(ctx, k, req, key)
		return err
	})
	out.Told = c.tellContacts(ctx, peers, k.Bytes())
	out.Failed = len(peers) - out.Told
	err = recording.Wait()
	if out.Told == 0 && err != nil {
		return out, err
	}
	if err != nil {
		c.core.Log.Warn("contest not stored", "error", err)
	}
	return out, c.noteContested(c.core.NowMS())
}
