package statemachine

import (
	"iter"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// From protocol 5 on, each namespace of a group and an account's copies have a limit of their own, so that none can
// crowd out another. Whatever a change of keys needs is never refused for its size.

// maxLog is the size from which a group's log takes only the commits that shut someone out. The rest of the 256 MiB
// that clients read is left for those.
const maxLog = 192 << 20

// A pool is the space of a namespace whose oldest envelopes give way to new ones.
type pool struct {
	bytes         uint64
	keepWeek      bool // envelopes stay for envelope.GivesWayAfter
	dropPermanent bool // envelopes without an expiry give way too
}

// pool returns the pool of ns, if it has one.
func (x *run) pool(ns envelope.Namespace) (p pool, ok bool) {
	quota := x.config.QuotaBytes
	switch ns {
	case envelope.GroupMail:
		p = pool{bytes: quota - quota/4, keepWeek: true}
	case envelope.GroupLeaves, envelope.GroupNotice:
		p = pool{bytes: max(quota/16, 2<<20)} // a note from each of 1,000 members fits
	case envelope.Sync:
		p = pool{bytes: quota / 8 * 3}
	}
	return p, p.bytes != 0 && x.protocol5()
}

// makeRoom checks that e fits, and drops older envelopes if that is necessary. It reports whether any gave way in a pool.
// commit is e's content if it is one.
func (x *run) makeRoom(ns envelope.Namespace, rules envelope.Rules, e *mail,
	commit *envelope.Commit) (dropped bool, err *fault.Error) {
	if p, ok := x.pool(ns); ok {
		return x.giveWay(ns, p, e)
	}
	switch {
	case x.protocol8() && ns == envelope.Contest:
		return false, x.roomForContest()
	case x.protocol8() && (ns == envelope.Days || ns == envelope.Devices || ns == envelope.Vault):
		return x.roomForKeys(ns, rules, e)
	case !x.protocol5() || !ns.IsGroup():
		return false, x.room(ns, rules, e)
	case ns == envelope.GroupLog:
		return false, x.roomForCommit(commit, e)
	case ns == envelope.GroupSlots:
		return false, x.roomForSlot(rules, e)
	}
	count := int(x.box.head(ns).count)
	if replaces := rules.Keyed && x.keyed(x.box.owner, ns, e.key) != 0; !replaces && count >= rules.MaxEntries {
		return false, limited("%s holds %d envelopes, want at most %d", rules.Name, count, rules.MaxEntries)
	}
	return false, nil
}

// giveWay drops the oldest envelopes of ns that p lets go, until e fits. If it cannot, it drops none. Their
// dup rows stay, so that nobody takes them for lost and stores them again.
func (x *run) giveWay(ns envelope.Namespace, p pool, e *mail) (dropped bool, err *fault.Error) {
	held := x.box.head(ns).bytes
	want := held + e.size()
	if want <= p.bytes {
		return false, nil
	}
	var seqs []envelope.Seq
	var olds []header
	var skipped uint64
	for seq, old := range x.envelopes(ns) {
		if p.keepWeek && !x.expired(old.expiry) && x.now.Sub(old.storedAt) < envelope.GivesWayAfter {
			break
		}
		if old.expiry == 0 && !p.dropPermanent {
			if skipped += old.size(); skipped > maxDeleteBytes { // a snapshot replaces deltas long before that
				break
			}
			continue
		}
		seqs, olds = append(seqs, seq), append(olds, old)
		if want -= old.size(); want <= p.bytes {
			break
		}
	}
	if want > p.bytes {
		return false, mailboxFull(held, p.bytes)
	}
	for i, seq := range seqs {
		if !x.expired(olds[i].expiry) {
			x.noteDropped(ns, seq, &olds[i])
			dropped = true
		}
		x.m.remove(x.box, ns, seq, &olds[i])
	}
	return dropped, nil
}

// envelopes yields the envelopes of ns in their order, including expired ones. The caller may remove them.
func (x *run) envelopes(ns envelope.Namespace) iter.Seq2[envelope.Seq, header] {
	return func(yield func(envelope.Seq, header) bool) {
		prefix := mailKey(x.box.owner, ns, 0)[:ownerSize+2]
		for from := prefix; ; {
			_, _, seq, ok := splitMailKey(x.r.NextKey(TableMail, prefix, from))
			if !ok {
				return
			}
			if e, ok := x.header(x.box.owner, ns, seq); !ok || !yield(seq, e) {
				return
			}
			from = mailKey(x.box.owner, ns, seq+1)
		}
	}
}

// noteDropped records the early end of a group's message, for the members that have not fetched it.
func (x *run) noteDropped(ns envelope.Namespace, seq envelope.Seq, e *header) {
	if g := x.box.group; ns == envelope.GroupMail && seq > g.dropped {
		g.dropped, g.droppedAt = seq, e.storedAt
	}
}

// roomForCommit refuses a commit that shuts nobody out if the log or the slots have reached their limits.
func (x *run) roomForCommit(c *envelope.Commit, e *mail) *fault.Error {
	if c.Generation != x.box.group.generation || c.Kind == envelope.CommitDisband {
		return nil
	}
	limit := uint64(maxLog)
	if c.Kind == envelope.CommitRevokeInvite { // it starts no generation, but must still be possible at maxLog
		limit += maxLog / 8
	}
	if held := x.box.head(envelope.GroupLog).bytes; held+e.size() > limit {
		return limited("the group's log holds %d bytes of %d: create a new group", held, limit)
	}
	rules, _ := envelope.RulesOf(envelope.GroupSlots)
	if count := int(x.box.head(envelope.GroupSlots).count); c.SlotsRoot != [32]byte{} && count > rules.MaxEntries {
		return limited("%s holds %d envelopes, want at most %d", rules.Name, count, rules.MaxEntries)
	}
	return nil
}

// roomForSlot drops a retired slot for each one above the limit. Nodes cannot tell which commit a slot is staged for,
// so they take as many again, which roomForCommit leaves to new generations.
func (x *run) roomForSlot(rules envelope.Rules, e *mail) *fault.Error {
	count := int(x.box.head(envelope.GroupSlots).count)
	if count < rules.MaxEntries || x.keyed(x.box.owner, envelope.GroupSlots, e.key) != 0 {
		return nil
	}
	// Dropping two at a time also removes the surplus of earlier generations.
	if x.dropRetired(min(count+1-rules.MaxEntries, 2), 0, e.key) || count < 2*rules.MaxEntries {
		return nil
	}
	if x.protocol8() {
		x.displaceSlot(e)
		return nil
	}
	return limited("%s holds %d envelopes, want at most %d", rules.Name, count, 2*rules.MaxEntries)
}
