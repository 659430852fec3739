package histories

import (
	"encoding/hex"
	"math"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Deletions and the ends of drafts have no content, so neither the window nor a history limit applies to them. A device needs
// them even for messages that it may not have: their sender can repeat those, and an old profile that it links can have them.

// The first arguments of markSent for the differences of history.Earlier. No span begins at these times.
const (
	earlierDeletions unixms.Time = 1
	earlierDrafts    unixms.Time = 2
)

// sumEarlier returns this device's sums for the floor and the time of a summary.
func sumEarlier(tx *store.Tx, s *history.Summary) *history.Earlier {
	return &history.Earlier{Deletions: tx.SumDeletions(history.SpansStart(s.Floor, s.At)), Drafts: tx.SumDrafts(s.Floor)}
}

// earlierDifferences returns the deletions and ends of drafts that the sibling may lack outside the spans of its summary, and
// marks them as sent.
func (s *sibling) earlierDifferences(tx *store.Tx, summary *history.Summary, now unixms.Time) (refs []store.Ref) {
	theirs := summary.Earlier
	if theirs == nil { // release 0.7 would forget them again
		return nil
	}
	own := sumEarlier(tx, summary)
	// Both sums change as deletions leave the window, but a difference that merging cannot remove stays the same.
	if difference := own.Deletions - theirs.Deletions; difference != 0 && s.markSent(earlierDeletions, difference, 0, now) {
		refs = tx.PlanDeletions(history.SpansStart(summary.Floor, summary.At))
	}
	if theirs.Drafts != 0 && theirs.Drafts != own.Drafts && s.markSent(earlierDrafts, tx.SumDraftTimes(), theirs.Drafts, now) {
		refs = append(refs, tx.PlanDraftEnds()...)
	}
	return refs
}

// sendDeletions starts sending all deletions and ends of drafts to a device that gets no history. It does not wait for that
// device's summary, because this one may never be online again.
func (c *Histories) sendDeletions(to ident.DeviceID) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		return c.planRepairs(tx, fx, to, slices.Concat(tx.PlanDeletions(math.MaxInt64), tx.PlanDraftEnds()), nil)
	})
}

// sumsEarlier reports whether the sibling's last summary has the second version.
func (s sibling) sumsEarlier() bool {
	summary, err := history.DecodeSummary(s.Summary)
	return err == nil && summary.Earlier != nil
}

// versionsOf returns the encodings of a summary that the siblings need: the first version too, unless all have sent the second.
func (c *Histories) versionsOf(tx *store.Tx, summary history.Summary) [][]byte {
	bodies := [][]byte{summary.Encode()}
	mayBeOld := func(d account.Device) bool { return !loadSibling(tx, d.ID).sumsEarlier() }
	if slices.ContainsFunc(c.siblings(), mayBeOld) {
		summary.Earlier = nil
		bodies = append(bodies, summary.Encode())
	}
	return bodies
}

// packDeletions adds the deletions of the message that r refers to, and reports whether they fit.
func packDeletions(tx *store.Tx, p *history.Packer, r store.Ref) bool {
	for _, ch := range tx.Changes(r.ID, r.Account) {
		isDeletion := ch.Kind == store.ChangeDelete || ch.Kind == store.ChangeRemoval
		if isDeletion && !p.Change(historyChange(ch)) {
			return false
		}
	}
	return true
}

// packDraftEnd adds an empty draft that ends the former ones of the conversation that r refers to, and reports whether it fits.
func packDraftEnd(tx *store.Tx, p *history.Packer, r store.Ref) bool {
	conversation := hex.EncodeToString(r.Account[:])
	text, at := tx.Draft(conversation)
	if text != "" {
		at = max(at-1, 0) // the present draft stays
	}
	return p.Draft(&history.Draft{Conversation: conversation, At: at})
}
