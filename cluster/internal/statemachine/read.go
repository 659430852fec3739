package statemachine

import (
	"iter"
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// An account's mailbox has one sequence counter for all namespaces, so polling it reveals how much mail
// arrives. Only insiders may see it. Others see only the numbers of the public namespaces that they ask for,
// and these are assigned so that they reveal nothing either (see number).

// insider reports whether p may learn the mailbox's traffic volume: p is an account's authority or holds any
// key of a group.
func (p party) insider(box *mailbox) bool {
	return p.who == authority || box.group != nil && p.who != nobody
}

// reached returns the highest sequence number that p may see. For non-insiders that is the newest number in the
// given namespaces, which they may read.
func (p party) reached(box *mailbox, namespaces []envelope.Namespace) (seq envelope.Seq) {
	if p.insider(box) {
		return box.next - 1
	}
	for _, ns := range namespaces {
		seq = max(seq, box.head(ns).seq)
	}
	return seq
}

// Read answers a read-only request on any replica, without the log. If the replica has not applied r.MinSeq
// yet, behind is true and the answer is Unavailable. Envelope bodies alias the Reader's memory.
func (v *View) Read(in *Ingress, r *envelope.Request) (resp *envelope.Response, behind bool) {
	if err := v.owns(r.Mailbox); err != nil {
		return v.refuse(nil, err).Response, false
	}
	box := v.mailbox(r.Mailbox)
	p, err := v.authenticate(r.Mailbox, box, in, envelope.LabelRequest, r.Authority, ordinary)
	// Check for lag before err: the replica may not have applied a key change yet.
	if r.MinSeq > 0 && (box == nil || p.reached(box, box.public()) < r.MinSeq) {
		return v.refuse(box, fault.New(fault.Unavailable, "read mailbox",
			"this replica lags behind sequence number %d", r.MinSeq)).Response, true
	}
	if err != nil {
		return v.refuse(box, err).Response, false
	}
	x := &run{View: v, id: r.Mailbox, box: box, party: p, space: envelope.MaxPage}
	resp, _ = x.perform(r)
	return v.finish(resp, box, p), false
}

// VerifySubscribe checks that the subscription may be served now.
func (v *View) VerifySubscribe(in *Ingress, s *envelope.Subscribe) *fault.Error {
	if err := envelope.CheckNamespaces(s.Namespaces); err != nil {
		return err
	}
	if err := v.owns(s.Mailbox); err != nil {
		return err
	}
	box := v.mailbox(s.Mailbox)
	p, err := v.authenticate(s.Mailbox, box, in, envelope.LabelSubscribe, s.Authority, ordinary)
	if err != nil {
		return err
	}
	if box == nil {
		return noMailbox()
	}
	for _, ns := range s.Namespaces {
		if err := mayRead(p, ns, box); err != nil {
			return err
		}
	}
	return nil
}

// StillAllowed returns an error if a subscription that passed VerifySubscribe must end, because its key lost
// its rights or the mailbox moved to another swarm.
func (v *View) StillAllowed(s *envelope.Subscribe) *fault.Error {
	if err := v.owns(s.Mailbox); err != nil {
		return err
	}
	if s.Authority == [32]byte{} {
		return nil
	}
	box := v.mailbox(s.Mailbox)
	switch {
	case box == nil:
		return noMailbox()
	case box.group == nil && box.authority != s.Authority:
		return stale(box.certsHead(), "the mailbox's authority changed")
	case box.group == nil:
		return nil
	}
	p, err := v.identify(s.Mailbox, box, s.Authority, ordinary)
	for _, ns := range s.Namespaces {
		if err == nil {
			err = mayRead(p, ns, box)
		}
	}
	return err
}

// ReadAfter returns live envelopes above after in order, without any check of rights. maxCount and maxBytes
// 0: the limits of one page.
func (v *View) ReadAfter(m ident.MailboxID, namespaces []envelope.Namespace, after envelope.Seq, maxCount,
	maxBytes int) (Page, *fault.Error) {
	box := v.mailbox(m)
	if box == nil {
		return Page{}, noMailbox()
	}
	return v.page(box, namespaces, after, limit(maxCount, envelope.MaxPageCount),
		limit(maxBytes, envelope.MaxPage), envelope.MaxPage), nil
}

func limit(n, most int) int {
	if n <= 0 || n > most {
		return most
	}
	return n
}

// page merges the namespaces in sequence order and returns up to maxCount envelopes totalling maxBytes. The
// first may exceed maxBytes, up to room, so that a reader with a small maxBytes makes progress.
func (v *View) page(box *mailbox, namespaces []envelope.Namespace, after envelope.Seq, maxCount, maxBytes,
	room int) Page {
	page := Page{Seq: max(after, box.next-1)}
	if after >= box.next {
		return page
	}
	last, size := after, 0
	for e := range v.liveEnvelopes(box.owner, namespaces, after) {
		size += e.EncodedSize()
		if len(page.Envelopes) == maxCount || size > room || len(page.Envelopes) > 0 && size > maxBytes {
			page.More, page.Seq = true, last
			return page
		}
		page.Envelopes = append(page.Envelopes, e)
		last = e.Seq
	}
	return page
}

// liveEnvelopes yields the unexpired envelopes of the namespaces above after, in sequence order.
func (v *View) liveEnvelopes(o owner, namespaces []envelope.Namespace,
	after envelope.Seq) iter.Seq[envelope.Envelope] {
	return func(yield func(envelope.Envelope) bool) {
		next := make([]envelope.Envelope, len(namespaces)) // the next of each namespace; Seq 0: none
		for i, ns := range namespaces {
			next[i] = v.nextLive(o, ns, after)
		}
		for {
			least := -1
			for i := range next {
				if next[i].Seq != 0 && (least < 0 || next[i].Seq < next[least].Seq) {
					least = i
				}
			}
			if least < 0 || !yield(next[least]) {
				return
			}
			next[least] = v.nextLive(o, next[least].Namespace, next[least].Seq)
		}
	}
}

// nextLive returns the first live envelope of ns above after. Its Seq is 0 if there is none.
func (v *View) nextLive(o owner, ns envelope.Namespace, after envelope.Seq) envelope.Envelope {
	prefix := mailKey(o, ns, 0)[:ownerSize+2]
	for from := mailKey(o, ns, after+1); ; {
		k := v.r.NextKey(TableMail, prefix, from)
		_, _, seq, ok := splitMailKey(k)
		if !ok {
			return envelope.Envelope{}
		}
		e, ok := v.answer(k)
		if !ok {
			return envelope.Envelope{}
		}
		if !v.expired(e.expiry) {
			return e.envelope(ns, seq)
		}
		from = mailKey(o, ns, seq+1)
	}
}

// mayRead returns nil if p may read ns.
func mayRead(p party, ns envelope.Namespace, box *mailbox) *fault.Error {
	rules, _ := envelope.RulesOf(ns)
	if rules.Read&envelope.Anyone != 0 && box.group == nil {
		return nil
	}
	return mayIn(p, ns, rules.Read, envelope.MayRead, box)
}

func (x *run) retrieve(op envelope.Retrieve) (envelope.Result, *fault.Error) {
	for _, ns := range op.Namespaces {
		if err := mayRead(x.party, ns, x.box); err != nil {
			return envelope.Result{}, err
		}
	}
	// A write must have the same effect on replicas of earlier releases, which lack this check.
	if x.readOnly && slices.Contains(op.Namespaces, envelope.GroupLog) && x.skipsLostCommit(x.box, op.After) {
		return envelope.Result{}, fault.New(fault.Invalid, "read group log", reason.PrefixCommitsLost).Because(reason.GroupLogLost)
	}
	p := x.View.page(x.box, op.Namespaces, op.After, limit(int(op.MaxCount), envelope.MaxPageCount),
		limit(int(op.MaxBytes), envelope.MaxPage), x.space)
	for i := range p.Envelopes {
		x.space -= p.Envelopes[i].EncodedSize()
	}
	if !p.More {
		p.Seq = max(op.After, x.reached(x.box, op.Namespaces))
	}
	res := envelope.Result{Seq: p.Seq, More: p.More, Envelopes: p.Envelopes}
	if x.box.group != nil && p.Seq == x.box.next-1 {
		res.Running = x.box.group.running
	}
	return res, nil
}

func (x *run) retrieveKey(op envelope.RetrieveKey) (envelope.Result, *fault.Error) {
	if err := mayRead(x.party, op.Namespace, x.box); err != nil {
		return envelope.Result{}, err
	}
	seq := x.keyed(x.box.owner, op.Namespace, op.Key)
	e, ok := x.answer(mailKey(x.box.owner, op.Namespace, seq))
	if !ok || x.expired(e.expiry) {
		return envelope.Result{}, fault.New(fault.NotFound, "retrieve by key",
			"there is no envelope under key %x", op.Key)
	}
	env := e.envelope(op.Namespace, seq)
	if x.space -= env.EncodedSize(); x.space < 0 {
		return envelope.Result{}, fault.New(fault.Limited, "retrieve by key",
			"the answer is full, ask in a request of its own")
	}
	return envelope.Result{Seq: seq, Expiry: e.expiry, Envelopes: []envelope.Envelope{env}}, nil
}

// digest folds at most MaxPageCount envelopes.
func (x *run) digest(op envelope.Digest) (envelope.Result, *fault.Error) {
	for _, ns := range op.Namespaces {
		if err := mayRead(x.party, ns, x.box); err != nil {
			return envelope.Result{}, err
		}
	}
	res := envelope.Result{Seq: max(op.After, min(op.UpTo, x.reached(x.box, op.Namespaces))), Running: op.Sum}
	last, looked := op.After, 0
	for e := range x.liveEnvelopes(x.box.owner, op.Namespaces, op.After) {
		if e.Seq > op.UpTo {
			res.More = true
			break
		}
		if looked++; looked > envelope.MaxPageCount {
			res.Seq, res.More = last, true
			break
		}
		if e.Lasts(op.Lasting) {
			res.Running = envelope.Fold(res.Running, x.id, &e)
		}
		last = e.Seq
	}
	return res, nil
}

// has reports whether an envelope with the given hash was stored, for as long as its dup row lasts. It omits
// the sequence number, which would reveal the mailbox's traffic volume.
func (x *run) has(op envelope.Has) (envelope.Result, *fault.Error) {
	d, ok := x.dup(x.box.owner, short(op.Hash))
	if !ok || x.expired(d.until) || d.ns != op.Namespace {
		return envelope.Result{}, fault.New(fault.NotFound, "look for envelope",
			"this replica has no envelope %x", op.Hash[:4])
	}
	return envelope.Result{Existed: true}, nil
}

// info returns the swarm's limits, even if the mailbox does not exist, and for insiders the mailbox's usage.
// Bytes and Count include expired envelopes until Expire removes them.
func (x *run) info() envelope.Result {
	i := &envelope.MailboxInfo{
		Exists: x.box != nil, QuotaBytes: x.config.QuotaBytes, StampDifficulty: x.config.StampDifficulty,
		Replicas: x.config.Replicas, DirectoryVersion: x.config.DirectoryVersion,
	}
	res := envelope.Result{Info: i}
	if x.box == nil || !x.insider(x.box) {
		return res
	}
	i.NextSeq, i.Bytes, i.Count, i.StampDifficulty = x.box.next, x.box.bytes, x.box.count, x.difficulty(x.box)
	i.Filled = x.percentFull()
	if x.box.group != nil {
		res.Running = x.box.group.running
		res.SetDropped(x.box.group.dropped, x.box.group.droppedAt)
	}
	return res
}
