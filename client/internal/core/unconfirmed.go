package core

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// Unconfirmed is the end of a mailbox as one replica gave it, which no other replica has confirmed yet. What
// a storage node pushes is applied at once, but a node that lies could leave something out, invent a number,
// or date an envelope. So an Unconfirmed travels in the transactions that take envelopes in, Compare holds it
// against another replica, and where the two differ the reader goes back to From and reads again elsewhere:
// nothing that one node says counts for good.
type Unconfirmed struct {
	From envelope.Seq   // up to here another replica has confirmed what was applied
	sum  [32]byte       // of what came since
	by   []ident.NodeID // who gave it

	// The same after the place up to which a comparison is under way.
	mark    envelope.Seq
	after   [32]byte
	afterBy []ident.NodeID
}

// minComparedLife is the life below which an envelope is not compared: it may be gone from one replica and
// not yet from another.
const minComparedLife = 15 * time.Minute

// maxSources bounds whom an Unconfirmed remembers.
const maxSources = 16

// DecodeUnconfirmed reads what Encode wrote. Without any, the tail begins at the cursor.
func DecodeUnconfirmed(p []byte, cursor envelope.Seq) Unconfirmed {
	s := cryptobyte.String(p)
	t := Unconfirmed{}
	if !s.ReadUint64((*uint64)(&t.From)) || !s.CopyBytes(t.sum[:]) || !readNodes(&s, &t.by) ||
		!s.ReadUint64((*uint64)(&t.mark)) || !s.CopyBytes(t.after[:]) ||
		!readNodes(&s, &t.afterBy) || !s.Empty() {
		return Unconfirmed{From: cursor}
	}
	return t
}

func readNodes(s *cryptobyte.String, out *[]ident.NodeID) bool {
	var n uint8
	if !s.ReadUint8(&n) || n > maxSources {
		return false
	}
	for range n {
		var id ident.NodeID
		if !s.CopyBytes(id[:]) {
			return false
		}
		*out = append(*out, id)
	}
	return true
}

// Encode returns the bytes that are kept beside the cursor.
func (t *Unconfirmed) Encode() []byte {
	var b cryptobyte.Builder
	add := func(seq envelope.Seq, sum [32]byte, by []ident.NodeID) {
		b.AddUint64(uint64(seq))
		b.AddBytes(sum[:])
		b.AddUint8(uint8(len(by)))
		for _, id := range by {
			b.AddBytes(id[:])
		}
	}
	add(t.From, t.sum, t.by)
	add(t.mark, t.after, t.afterBy)
	return b.BytesOrPanic()
}

// Add adds what a replica gave.
func (t *Unconfirmed) Add(m ident.MailboxID, by ident.NodeID, e envelope.Envelope) {
	if e.Lasts(minComparedLife.Milliseconds()) {
		t.sum, t.after = envelope.Fold(t.sum, m, &e), envelope.Fold(t.after, m, &e)
	}
	for _, givers := range []*[]ident.NodeID{&t.by, &t.afterBy} {
		if !slices.Contains(*givers, by) && len(*givers) < maxSources {
			*givers = append(*givers, by)
		}
	}
}

// Mark begins a comparison of everything up to cursor.
func (t *Unconfirmed) Mark(cursor envelope.Seq) { t.mark, t.after, t.afterBy = cursor, [32]byte{}, nil }

// Confirm ends a comparison in which another replica had the same up to seq. It returns false if another one
// has begun meanwhile.
func (t *Unconfirmed) Confirm(seq envelope.Seq) bool {
	if t.mark != seq {
		return false
	}
	*t = Unconfirmed{From: seq, sum: t.after, by: t.afterBy}
	t.Mark(0)
	return true
}

// Verdict is what other replicas say of an Unconfirmed.
type Verdict uint8

const (
	Differs Verdict = iota // none of those that answered has the same
	Agrees                 // another replica has the same, and nothing beyond
	Beyond                 // another replica has the same, and more
	Ahead                  // nothing came, and all others answered that they have not come as far
)

// Reader names a mailbox's namespaces and the key that may read them.
type Reader struct {
	Mailbox    ident.MailboxID
	Namespaces []envelope.Namespace
	Key        account.Signer
}

// A replica gets some five seconds to apply what another one has given out already, which it may do only once
// there is a new leader. It is asked lagTries times, with pauses that grow from lagPause to maxLagPause.
const (
	lagPause    = 10 * time.Millisecond
	maxLagPause = time.Second
	lagTries    = 11
)

// Compare asks other replicas than those that gave the tail, and giver, whether they have the same up to
// cursor; one that has is enough. Errors: Unavailable (none could be asked), Stale, Denied and
// Unauthenticated (all that were refused the key), ctx's.
func (c *Core) Compare(ctx context.Context, r Reader, t Unconfirmed, cursor envelope.Seq,
	giver ident.NodeID) (Verdict, error) {
	asked := slices.Clone(t.by)
	if !slices.Contains(asked, giver) {
		asked = append(asked, giver)
	}
	odd, refused := false, error(nil)
	for givers := len(asked); ; {
		res, by, err := c.digest(ctx, r, t, cursor, asked)
		switch {
		case errors.Is(err, errNoOtherReplica) && refused != nil:
			return Differs, refused // the key may be of the past
		case errors.Is(err, errNoOtherReplica) && odd && t.From == cursor:
			return Ahead, nil
		case err != nil && odd:
			return Differs, nil
		case errors.Is(err, errNoOtherReplica) && len(asked) == 1:
			return Agrees, nil // the swarm has one replica
		case errors.Is(err, errNoOtherReplica) && len(asked) == givers:
			return c.compareParts(ctx, r, t, cursor) // each gave a part of it
		case errors.Is(err, errNoOtherReplica):
			return Differs, nil
		case err != nil:
			return Differs, err
		case res.Err != nil:
			refused = res.Err
		case res.Seq < cursor || res.Running != t.sum:
			odd = true
		case res.More:
			return Beyond, nil
		default:
			return Agrees, nil
		}
		asked = append(asked, by)
	}
}

// compareParts is Compare for a tail of which every replica gave a part: two that have all of it bear each
// other's part out.
func (c *Core) compareParts(ctx context.Context, r Reader, t Unconfirmed, cursor envelope.Seq) (Verdict,
	error) {
	verdict := Agrees
	var asked []ident.NodeID
	for agree := 0; agree < 2; {
		res, by, err := c.digest(ctx, r, t, cursor, asked)
		switch {
		case errors.Is(err, errNoOtherReplica):
			return Differs, nil
		case err != nil:
			return Differs, err
		case res.Err == nil && res.Seq >= cursor && res.Running == t.sum:
			agree++
			if res.More {
				verdict = Beyond
			}
		}
		asked = append(asked, by)
	}
	return verdict, nil
}

// waitForLag pauses after a replica was asked so many times before.
func (c *Core) waitForLag(ctx context.Context, tries int) {
	retry.Sleep(ctx, min(lagPause<<tries, maxLagPause))
}

var errNoOtherReplica = fault.New(fault.NotFound, "ask another replica", "there is none")

// digest returns what a replica that is not among asked has after t.From up to cursor.
func (c *Core) digest(ctx context.Context, r Reader, t Unconfirmed, cursor envelope.Seq,
	asked []ident.NodeID) (res envelope.Result, by ident.NodeID, err error) {
	op := envelope.Digest{Namespaces: r.Namespaces, After: t.From, UpTo: cursor,
		Lasting: minComparedLife.Milliseconds()}
	for tries := 0; ; {
		resp, by, err := c.Ask(ctx, &envelope.Request{Mailbox: r.Mailbox, Mode: envelope.Each,
			Ops: []envelope.Op{op}}, r.Key, asked...)
		if errors.Is(err, fault.NotFound) {
			return res, by, errNoOtherReplica
		}
		if err != nil {
			return res, by, err
		}
		res = resp.Results[0]
		switch {
		case res.Err == nil && res.More && res.Seq < cursor && res.Seq > op.After: // it has more to look at
			op.After, op.Sum = res.Seq, res.Running
		case res.Err == nil && res.Seq < cursor && tries < lagTries: // it lags
			c.waitForLag(ctx, tries)
			if tries++; ctx.Err() != nil {
				return res, by, ctx.Err()
			}
		default:
			return res, by, nil
		}
	}
}
