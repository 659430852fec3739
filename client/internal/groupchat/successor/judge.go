package successor

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// maxJudged limits the records and the claims of a log that a device verifies, each of which takes several requests.
const maxJudged = 16

// mailboxLife is the time after its last write for which nodes keep a group's mailbox.
const mailboxLife = 400 * member.Day

// Recorded reports whether the succession log of s has a valid record. Errors: Unavailable.
func (c *Successors) Recorded(ctx context.Context, s *groups.State) (bool, error) {
	l, err := c.readLog(ctx, s.SuccessionKey())
	if err != nil {
		return false, err
	}
	record, err := c.validRecord(ctx, l, s)
	return record != nil, err
}

// validRecord returns the record of l that counts, or nil. s is nil if the device lacks the group's keys.
func (c *Successors) validRecord(ctx context.Context, l *log, s *groups.State) (*groups.SuccessionEntry, error) {
	candidates := succession.Candidates(l.times)
	for _, k := range candidates[:min(len(candidates), maxJudged)] {
		record := l.entries[k.Record]
		if s != nil && !s.MemberIn(record.By, l.key.Generation) {
			continue
		}
		valid, err := c.isVouched(ctx, l, k.Claim, k.Record)
		if valid {
			valid, err = c.wasAbandoned(ctx, l, k)
		}
		if err != nil {
			return nil, err
		}
		if valid {
			return record, nil
		}
	}
	return nil, nil
}

// isVouched reports whether the newest generation of their author's account signed entries of l. Without an admin,
// a group's keys stay with its members' revoked devices, so those prove nothing.
func (c *Successors) isVouched(ctx context.Context, l *log, indexes ...int) (bool, error) {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	author := l.entries[indexes[0]].By
	certs, err := c.ReadCerts(ctx, author)
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Invalid) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	for _, i := range indexes {
		e, stored := l.entries[i], l.times[i].At
		if !account.VouchedAt(author, certs, e.Statement(), e.Vouch, stored.Add(-succession.Margin)) {
			return false, nil
		}
	}
	return true, nil
}

// wasAbandoned reports whether the group's log shows that no admin was active, and that the record's author had the keys.
func (c *Successors) wasAbandoned(ctx context.Context, l *log, k succession.Candidate) (bool, error) {
	record, claim, stored := l.entries[k.Record], l.times[k.Claim].Claim, l.times[k.Record].At
	voids := func(commit unixms.Time) bool { return succession.Voids(commit, claim, stored) }
	return c.MostLogs(ctx, l.key.Group, record.ReadKey(), func(commits []envelope.Envelope) bool {
		if commits == nil { // the nodes drop a mailbox only if nobody writes to it
			return c.Core.NowMS().Sub(stored) >= mailboxLife
		}
		return record.Follows(LastBefore(commits, claim.At)) && !slices.ContainsFunc(member.AdminCommits(commits...), voids)
	})
}

// LastBefore returns the last commit that was stored before a time, or nil.
func LastBefore(commits []envelope.Envelope, t unixms.Time) (last []byte) {
	for _, e := range commits {
		if e.StoredAt < t {
			last = e.Body
		}
	}
	return last
}

// MostLogs reports whether accept holds for a group's log on most replicas. One node could withhold or misdate commits.
// accept gets nil for a replica that does not have the group.
func (c *Successors) MostLogs(ctx context.Context, id ident.GroupID, key private.Key,
	accept func([]envelope.Envelope) bool) (bool, error) {
	box, err := c.Mailbox(id)
	if err != nil {
		return false, err
	}
	accepted, rejected := 0, 0
	var failed error
	for range member.LogWitnesses {
		c.Core.Net.Elsewhere(box.ID)
		commits, err := box.FetchLog(ctx, member.SeedKey{Seed: key}, 0, 0)
		switch {
		case member.UnlessUnknownKey(err) != nil:
			failed = err
		case (len(commits) > 0 || errors.Is(err, fault.NotFound)) && accept(commits):
			accepted++
		default:
			rejected++
		}
	}
	if 2*max(accepted, rejected) <= member.LogWitnesses {
		return false, failed
	}
	return accepted > rejected, nil
}
