package core

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

// Range selects the envelopes after a sequence number in some namespaces of a mailbox.
type Range struct {
	Purpose    string
	Mailbox    ident.MailboxID
	Namespaces []envelope.Namespace
	After      envelope.Seq
	Key        account.Signer // nil: unsigned
	// MinSeq is an unverified hint of a sequence number that the mailbox has reached; 0: none. Lagging
	// replicas get reachTimeout to catch up.
	MinSeq envelope.Seq
	// Current is for callers that act on the absence of an envelope. The swarm's leader answers, and a second replica
	// confirms even an empty page. Two other replicas could lag alike, such as after a restart.
	Current bool
	Extra   []envelope.Op // sent with each page; the results are not confirmed
	// Peek, if set, sees each non-empty page before it is confirmed. The page may be forged.
	Peek func([]envelope.Envelope)

	doubtful bool // more envelopes are said to exist
}

// reachTimeout is how long a replica has to reach MinSeq, which may be fabricated.
const reachTimeout = 2 * time.Second

// Read passes the pages of a range to take in order and returns the last results of s.Extra. A second replica
// confirms each page, so that a single node cannot invent, withhold, reorder or renumber envelopes. An empty
// result is trusted without confirmation if After is set but neither MinSeq nor Current: a caller that misses
// something learns of it from a later rejection.
//
// Errors: NotFound (there is no such mailbox), Unavailable (no replica responds, or no two agree), those of
// Request, and take's.
func (c *Core) Read(ctx context.Context, s Range,
	take func([]envelope.Envelope) error) (beside []envelope.Result, err error) {
	s.doubtful = s.doubtful || s.MinSeq > 0 || s.Current
	for {
		page, rest, err := c.page(ctx, &s)
		if err != nil {
			return beside, err
		}
		beside = rest
		if n := len(page.Envelopes); n > 0 {
			if err := take(page.Envelopes); err != nil {
				return beside, err
			}
			s.After = page.Envelopes[n-1].Seq
		}
		if !page.More {
			return beside, nil
		}
	}
}

// page reads the next page of a range.
func (c *Core) page(ctx context.Context, s *Range) (page envelope.Result, beside []envelope.Result,
	err error) {
	r := &envelope.Request{Mailbox: s.Mailbox, MinSeq: s.MinSeq, Mode: envelope.Each,
		Ops: append([]envelope.Op{envelope.Retrieve{Namespaces: s.Namespaces, After: s.After}}, s.Extra...)}
	if s.Current {
		// Only the leader may report that a record is missing, and no mailbox has one for day 0.
		r.Ops = append(r.Ops, envelope.RetrieveKey{Namespace: envelope.Days, Key: account.DayKey(0)})
	}
	var early *SecondOpinion
	if s.After == 0 || s.doubtful { // even an empty page needs a proof, and most ranges have only one page
		ctx, early = c.AskAlongside(ctx, s.Purpose, &envelope.Request{Mailbox: s.Mailbox, Mode: envelope.Each,
			Ops: []envelope.Op{s.digest()}}, s.Key)
		defer early.Close()
	}
	prove := func(resp *envelope.Response) (*proof, error) {
		p, err := s.prove(&resp.Results[0])
		if p != nil {
			p.early, early = early, nil
		}
		return p, err
	}
	within, stop := ctx, func() {}
	if s.MinSeq > 0 {
		within, stop = stall.WithTimeout(ctx, reachTimeout)
	}
	resp, _, err := c.requestVerified(within, s.Purpose, r, s.Key, nil, prove)
	stop()
	if s.MinSeq > 0 && errors.Is(err, fault.Unavailable) && ctx.Err() == nil {
		s.MinSeq, r.MinSeq = 0, 0
		resp, _, err = c.requestVerified(ctx, s.Purpose, r, s.Key, nil, prove)
	}
	if err != nil {
		return page, nil, err
	}
	if page = resp.Results[0]; page.Err != nil {
		return page, nil, page.Err
	}
	return page, resp.Results[1 : 1+len(s.Extra)], nil
}

// digest returns the operation that requests the digest of the whole range.
func (s *Range) digest() envelope.Digest {
	return envelope.Digest{Namespaces: s.Namespaces, After: s.After, UpTo: math.MaxUint64,
		Lasting: minComparedLife.Milliseconds()}
}

// prove returns the proof that another replica must satisfy for page, or an error if page is malformed.
func (s *Range) prove(page *envelope.Result) (*proof, error) {
	if page.Err != nil {
		if page.Err.Kind != fault.NotFound && s.Key != nil {
			return nil, nil // the error concerns the key, which the caller handles
		}
	} else if err := s.follows(page); err != nil || len(page.Envelopes) == 0 && s.After > 0 && !s.doubtful {
		return nil, err
	}
	n := len(page.Envelopes)
	if n > 0 && s.Peek != nil {
		s.Peek(page.Envelopes)
	}
	want := s.digest()
	if n > 0 {
		want.UpTo = page.Envelopes[n-1].Seq
	}
	var digest [32]byte
	for i := range page.Envelopes {
		if e := &page.Envelopes[i]; e.Lasts(want.Lasting) {
			digest = envelope.Fold(digest, s.Mailbox, e)
		}
	}
	return &proof{ask: envelope.Request{Mailbox: s.Mailbox, Ops: []envelope.Op{want}}, read: true,
		agree: func(r []envelope.Result) bool {
			more := r[0].More
			switch {
			case page.Err != nil || r[0].Err != nil:
				return page.Err != nil && r[0].Err != nil && page.Err.Kind == r[0].Err.Kind
			case r[0].Running != digest || more && n == 0:
				return false
			case more && !page.More: // just stored, or withheld: the next page must have it
				page.More, s.doubtful = true, true
			}
			return true
		}}, nil
}

// follows checks that a page continues the range in order and has only the requested namespaces.
func (s *Range) follows(page *envelope.Result) error {
	last := s.After
	for i := range page.Envelopes {
		e := &page.Envelopes[i]
		if e.Seq <= last || !slices.Contains(s.Namespaces, e.Namespace) {
			return fault.New(fault.Corrupt, "read mailbox", "envelope %d of namespace %d after %d, want one "+
				"of %v with a higher number", e.Seq, e.Namespace, last, s.Namespaces)
		}
		last = e.Seq
	}
	if page.More && last == s.After {
		return fault.New(fault.Corrupt, "read mailbox", "an empty page claims that more follows")
	}
	return nil
}

// ReadAll is like Read but returns all envelopes.
func (c *Core) ReadAll(ctx context.Context, s Range) (all []envelope.Envelope, beside []envelope.Result,
	err error) {
	beside, err = c.Read(ctx, s, func(page []envelope.Envelope) error {
		all = append(all, page...)
		return nil
	})
	return all, beside, err
}
