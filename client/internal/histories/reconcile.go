package histories

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Each device sends the others a summary of its records, and they send it those that differ (repair.go). This file
// decides when. Like the Trickle algorithm (RFC 6206), a device sends a summary soon after a reason for doubt
// (core.Core.Doubt), and then at growing intervals of up to a day, but only if its records have changed.
const (
	firstInterval  = 15 * time.Second
	intervalGrowth = 3
	maxInterval    = 24 * time.Hour

	// promptAnswer is the age up to which the answer to a summary asks for no further one.
	promptAnswer = 2 * time.Minute
	// transferPause is how long an incoming transfer may stand still before a summary is sent without its records.
	transferPause = time.Minute
	// syncTimeout keeps a group that cannot be read from stopping reconciliation.
	syncTimeout = time.Minute
)

// schedule is the state of this device's summaries, stored as JSON under metaSummary.
type schedule struct {
	SentAt   unixms.Time   `json:"sent_at"`
	Root     uint64        `json:"root"` // of the records at SentAt
	Next     unixms.Time   `json:"next"` // when to look for changes
	Interval time.Duration `json:"interval"`
	Doubt    unixms.Time   `json:"doubt"` // the last one that restarted the intervals
	Asked    unixms.Time   `json:"asked"` // the time of a summary that awaits an answer, or 0
	Force    bool          `json:"force"` // send at Next even if nothing has changed
}

// loadSchedule returns the schedule, restarted if there is a new doubt.
func loadSchedule(tx *store.Tx, now unixms.Time) schedule {
	s := metaSummary.Get(tx)
	if doubt := core.MetaDoubtAt.Get(tx); doubt != s.Doubt {
		s.Doubt, s.Interval, s.Next, s.Force = doubt, firstInterval, doubt.Add(firstInterval), true
	}
	if s.Interval == 0 { // the first summary
		s.Force = true
	}
	if s.Next.Sub(now) > maxInterval { // the clock was ahead
		s.Next = now
	}
	return s
}

// SyncAndReconcile is Reconcile, and first applies the mailboxes if there is anything to send.
func (c *Histories) SyncAndReconcile(ctx context.Context) error {
	if err := c.reconcile(ctx, false); !errors.Is(err, errSyncFirst) {
		return err
	}
	limited, stop := stall.WithTimeout(ctx, syncTimeout)
	defer stop()
	if err := c.Hooks.SyncAll(limited); err != nil {
		// Only the own mailbox is needed: it has the deletions and clearings that this device must not undo.
		if err := c.in.Sync(ctx); err != nil {
			return err
		}
	}
	return c.Reconcile(ctx)
}

// ReconcileDue returns when Reconcile has work.
func (c *Histories) ReconcileDue(tx *store.Tx) (unixms.Time, bool) {
	if c.core.Keys.CheckActive("") != nil {
		return 0, false
	}
	now := c.core.NowMS()
	if len(c.orphans(tx)) > 0 {
		return now, true
	}
	siblings, due := c.siblings(), now.Add(maxInterval)
	for _, d := range siblings {
		due = min(due, c.comparisonDue(tx, d.ID), c.summaryDue(tx, now))
	}
	return due, len(siblings) > 0
}

func (c *Histories) isReconcileDue(tx *store.Tx) bool {
	due, ok := c.ReconcileDue(tx)
	return ok && due <= c.core.NowMS()
}

func (c *Histories) summaryDue(tx *store.Tx, now unixms.Time) unixms.Time {
	s := loadSchedule(tx, now)
	due := s.Next
	if s.Asked != 0 {
		due = now
	}
	for _, h := range tx.HistoriesIn() {
		if h.Stage < stageTaken { // a summary would ask for the records that are arriving
			return max(due, unixms.Time(c.receivedAt.Load()).Add(transferPause))
		}
	}
	return due
}

// Reconcile does what is due: it queues a summary, plans repairs for the other devices, and fails the messages that
// were queued on a removed one. Call it after the mailboxes were applied.
func (c *Histories) Reconcile(ctx context.Context) error { return c.reconcile(ctx, true) }

var errSyncFirst = errors.New("the mailboxes must be applied first")

// reconcile is Reconcile. Unless synced, it only moves on the schedule, and returns errSyncFirst if there is
// anything to send. An idle device thus makes no request.
func (c *Histories) reconcile(ctx context.Context, synced bool) error {
	select {
	case c.reconciling <- struct{}{}:
		defer func() { <-c.reconciling }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if !core.Load(c.core, c.isReconcileDue) {
		return nil
	}
	done := true
	err := c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		c.dropOldRepairs(tx)
		if synced {
			c.failOrphans(tx, fx)
		}
		done = len(c.orphans(tx)) == 0
		if now := unixms.Of(fx.Now); done && c.core.Keys.ManyDevices() && c.summaryDue(tx, now) <= now {
			done = c.summarize(tx, fx, synced)
		}
		return tx.Err()
	})
	for _, d := range c.siblings() {
		if err == nil && done && c.missedOffer(d.ID) {
			if !synced {
				return errSyncFirst
			}
			c.sendAgain(ctx, d.ID)
		}
		if err == nil && done {
			done, err = c.compare(d.ID, synced)
		}
	}
	if err == nil && !done {
		return errSyncFirst
	}
	return storeFailure(err)
}

// summarize queues a summary, unless it would repeat the last one without need. If one is needed and maySend is
// false, it does nothing and returns false.
func (c *Histories) summarize(tx *store.Tx, fx *core.Effects, maySend bool) (done bool) {
	now := unixms.Of(fx.Now)
	s := loadSchedule(tx, now)
	if c.awaitsRemovedSender(tx) {
		if !maySend {
			return false
		}
		c.core.LowerFloor(tx)
		s.Next, s.Force = now, true
	}
	summary := history.Summary{Device: c.core.Keys.Device(), Floor: c.core.Floor(tx), At: now}
	tx.RefreshSums(history.WindowStart(now))
	summary.Extras = tx.SumExtras(summary.Floor)
	summary.Earlier = sumEarlier(tx, &summary)
	root := summary.Extras + summary.Earlier.Deletions + summary.Earlier.Drafts
	for _, span := range history.Spans(summary.Floor, now) {
		sum := tx.Sum(span.From, span.To)
		summary.Sums = append(summary.Sums, sum)
		root += sum
	}
	scheduled := s.Next <= now
	if scheduled && s.Force || root != s.Root || s.Asked > s.SentAt {
		if !maySend {
			return false
		}
		summary.Answer = !scheduled && now.Sub(s.Asked) < promptAnswer
		for _, body := range c.versionsOf(tx, summary) {
			tx.AddDelivery(&store.Delivery{Kind: store.DeliverySummary, Peer: c.core.Me.Key(), SentAt: now, Body: body})
		}
		fx.Kick(c.core.Me)
		s.SentAt, s.Root = now, root
	}
	if scheduled {
		s.Force = false
		s.Interval = min(max(s.Interval, firstInterval)*intervalGrowth, maxInterval)
	}
	if scheduled || s.Interval == maxInterval { // an answer serves as the daily summary
		s.Next = now.Add(s.Interval)
	}
	s.Asked = 0
	metaSummary.Set(tx, s)
	return true
}

// ApplySummary stores another device's summary for the next comparison.
func (c *Histories) ApplySummary(tx *store.Tx, fx *core.Effects, body []byte, storedAt unixms.Time) error {
	summary, err := history.DecodeSummary(body)
	if err != nil || summary.At > storedAt.Add(maxAhead) {
		return nil
	}
	if _, err := c.otherDevice("", summary.Device); err != nil {
		return nil
	}
	s := loadSibling(tx, summary.Device)
	fuller := summary.At == s.SummaryAt && summary.Earlier != nil && !s.sumsEarlier()
	if summary.At <= s.SummaryAt && s.SummaryAt <= storedAt && !fuller {
		return nil // the mailbox is being read again, or this is the first version of the same summary
	}
	if dropped := core.MetaDroppedAt.Get(tx); s.SummaryAt < dropped {
		s.Sent = nil // the offers of earlier repairs may have given way
		if err := c.Hooks.Missed(tx); err != nil {
			return err
		}
		fx.Kick(c.core.Me)
	}
	s.Summary, s.SummaryAt, s.ComparedAt = body, summary.At, 0
	metaSibling.For(summary.Device.String()).Set(tx, s)
	if !summary.Answer {
		own := loadSchedule(tx, unixms.Of(fx.Now))
		own.Asked = max(own.Asked, summary.At)
		metaSummary.Set(tx, own)
	}
	fx.Then(c.Summarized.Fire)
	return tx.Err()
}

// maxAhead is how far a summary's time may be ahead of the nodes' clocks.
const maxAhead = 10 * time.Minute

// siblings returns the account's other devices.
func (c *Histories) siblings() (others []account.Device) {
	c.core.Keys.Read(func(s *account.State) {
		for _, d := range s.Devices() {
			if d.ID != s.Device() {
				others = append(others, d)
			}
		}
	})
	return others
}
