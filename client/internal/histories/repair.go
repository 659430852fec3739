package histories

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A repair is a transfer of the records of the spans in which another device's summary differs. That device may
// never be online at the same time as this one. If it stays silent after a doubt, it is therefore also sent the
// records since its last summary.
const (
	// resendAfter is when a span that still differs in a newer summary is sent again. It limits the cost of a difference
	// that merging cannot remove.
	resendAfter = 7 * core.Day
	// repairChunks limits the chunks of one repair, which must fit into the smallest mailbox at once.
	repairChunks = 8
)

// sibling is what this device knows of another one's records, stored as JSON under siblingKey.
type sibling struct {
	Summary    []byte                 `json:"summary"`
	SummaryAt  unixms.Time            `json:"summary_at"`
	ComparedAt unixms.Time            `json:"compared_at"` // 0: the summary is new
	Sent       map[uint64]unixms.Time `json:"sent"`        // when each difference was sent
}

func loadSibling(tx *store.Tx, d ident.DeviceID) sibling { return metaSibling.For(d.String()).Get(tx) }

// markSent records that a difference is sent now, and reports false if it was sent recently.
func (s *sibling) markSent(from unixms.Time, own, theirs uint64, now unixms.Time) bool {
	b := binary.BigEndian.AppendUint64(nil, uint64(from))
	b = binary.BigEndian.AppendUint64(b, own)
	hash := sha256.Sum256(binary.BigEndian.AppendUint64(b, theirs))
	key := binary.BigEndian.Uint64(hash[:])
	if _, sent := s.Sent[key]; sent {
		return false
	}
	if s.Sent == nil {
		s.Sent = map[uint64]unixms.Time{}
	}
	s.Sent[key] = now
	return true
}

// comparisonDue returns when to compare this device's records with another one's summary.
func (c *Histories) comparisonDue(tx *store.Tx, d ident.DeviceID) unixms.Time {
	s := loadSibling(tx, d)
	if s.Summary == nil { // it has just been linked, or runs a release without reconciliation
		return math.MaxInt64
	}
	if s.ComparedAt == 0 {
		return 0
	}
	doubt := core.MetaDoubtAt.Get(tx)
	if overdue := doubt.Add(core.DoubtLasts); s.SummaryAt < doubt && s.ComparedAt < overdue {
		return overdue
	}
	return math.MaxInt64
}

// compare plans the repairs for another device, if a comparison is due. If any are needed and maySend is false, it
// does nothing and returns false.
func (c *Histories) compare(d ident.DeviceID, maySend bool) (done bool, err error) {
	var s sibling
	var spans []history.Span
	var refs []store.Ref
	due := false
	err = c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		now := unixms.Of(fx.Now)
		due = c.comparisonDue(tx, d) <= now
		if due {
			s = loadSibling(tx, d)
			limit, _ := c.limitOf(tx, d)
			spans, refs = s.differences(tx, limit, now, c.core.Keep())
		}
		return tx.Err()
	})
	if err != nil || !due {
		return true, err
	}
	if len(refs) > 0 && !maySend {
		return false, nil
	}
	var files []attachments.StoredFile
	if len(spans) > 0 {
		files, err = c.files.Expiring(func(m *store.Message) bool {
			return slices.ContainsFunc(spans, func(s history.Span) bool { return s.From <= m.Placed && m.Placed < s.To })
		})
		if err != nil {
			return false, err
		}
	}
	return true, c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		current := loadSibling(tx, d)
		current.Sent = s.Sent
		if current.SummaryAt == s.SummaryAt {
			current.ComparedAt = unixms.Of(fx.Now)
		}
		metaSibling.For(d.String()).Set(tx, current)
		return c.planRepairs(tx, fx, d, refs, files)
	})
}

// differences returns the spans and records to send to the sibling, with no content from before limit, and marks them as sent.
// Transfers last for keep.
func (s *sibling) differences(tx *store.Tx, limit, now unixms.Time, keep time.Duration) (spans []history.Span,
	refs []store.Ref) {
	summary, err := history.DecodeSummary(s.Summary)
	if err != nil {
		return nil, nil
	}
	maps.DeleteFunc(s.Sent, func(_ uint64, at unixms.Time) bool {
		return now.Sub(at) >= keep/2 || now.Sub(at) >= resendAfter && summary.At > at
	})
	oldest := history.WindowStart(now)
	tx.RefreshSums(oldest)
	compare := func(span history.Span, theirs uint64) {
		if span.From < oldest || span.To <= limit {
			return
		}
		span.From = max(span.From, limit)
		if own := tx.Sum(span.From, span.To); own != 0 && own != theirs && s.markSent(span.From, own, theirs, now) {
			spans = append(spans, span)
			refs = append(refs, tx.PlanSpan(span.From, span.To)...)
		}
	}
	for i, span := range history.Spans(summary.Floor, summary.At) {
		compare(span, summary.Sums[i])
	}
	doubt := core.MetaDoubtAt.Get(tx)
	if overdue := doubt.Add(core.DoubtLasts); summary.At < doubt && overdue <= now {
		for _, span := range history.Spans(max(summary.Floor, summary.At, oldest), overdue) {
			compare(span, 0)
		}
	}
	floor := max(summary.Floor, limit)
	if own := tx.SumExtras(floor); own != summary.Extras && s.markSent(0, own, summary.Extras, now) {
		refs = append(refs, tx.PlanExtras(floor)...)
	}
	return spans, append(s.earlierDifferences(tx, summary, now), refs...)
}

// planRepairs stores the transfers of records and files to another device.
func (c *Histories) planRepairs(tx *store.Tx, fx *core.Effects, to ident.DeviceID, refs []store.Ref,
	files []attachments.StoredFile) error {
	if len(refs) == 0 {
		return tx.Err()
	}
	for chunks := range slices.Chunk(chunksOf(refs), repairChunks) {
		m, err := c.newManifest(to)
		if err != nil {
			return err
		}
		m.Repair = true
		tx.AddHistoryOut(m.Transfer, m.Encode(), chunks)
	}
	if len(files) > 0 { // in a repair of their own, so that they delay no message
		m, err := c.newManifest(to)
		if err != nil {
			return err
		}
		m.Repair = true
		if chunks := c.planFiles(m, files, c.filesLimit.Load()); len(chunks) > 0 {
			tx.AddHistoryOut(m.Transfer, m.Encode(), chunks)
		}
	}
	fx.Then(c.Added.Fire)
	return tx.Err()
}

// dropOldRepairs deletes the rows of incoming repairs whose offers have expired, and so cannot arrive again.
func (c *Histories) dropOldRepairs(tx *store.Tx) {
	for _, h := range tx.HistoriesIn() {
		if m, err := history.DecodeManifest(h.Manifest); err == nil && m.Repair && h.Stage == store.HistoryDone &&
			c.expiredSince(h.ToldAt) {
			tx.DropHistoryIn(h.Transfer)
		}
	}
}

// CompareWithNewDevices starts a comparison when the account's devices change.
func (c *Histories) CompareWithNewDevices(tx *store.Tx, fx *core.Effects, a *account.Adoption) error {
	for _, d := range a.Removed {
		metaSibling.For(d.String()).Drop(tx)
	}
	if len(a.Removed) > 0 {
		return c.RepairAgain(tx, fx)
	}
	if len(a.Added) > 0 {
		c.core.Doubt(tx, fx)
	}
	return tx.Err()
}

// RepairAgain starts a comparison that does not rely on earlier repairs: the nodes may have lost them, or their
// recipients may have abandoned them.
func (c *Histories) RepairAgain(tx *store.Tx, fx *core.Effects) error {
	for _, d := range c.siblings() {
		s := loadSibling(tx, d.ID)
		s.Sent = nil
		metaSibling.For(d.ID.String()).Set(tx, s)
	}
	c.core.Doubt(tx, fx)
	return tx.Err()
}

// removedSince reports whether a device was removed from the account after a time.
func (c *Histories) removedSince(at unixms.Time) (removed bool) {
	c.core.Keys.Read(func(s *account.State) {
		removed = slices.ContainsFunc(s.Tombstones(), func(t account.Tombstone) bool { return t.At > at })
	})
	return removed
}
