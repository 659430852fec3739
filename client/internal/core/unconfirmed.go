package core

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// Unconfirmed is the tail of a mailbox that one replica sent and no other has confirmed yet. Pushed envelopes
// are applied immediately, but a dishonest node could omit one or falsify its sequence number or time. The
// Unconfirmed is therefore updated in the transactions that apply envelopes, and Compare checks it against
// another replica. On a mismatch the reader rewinds to From and reads from another replica, so that no single
// node is trusted permanently.
type Unconfirmed struct {
	From envelope.Seq   // another replica has confirmed everything up to here
	sum  [32]byte       // digest of the envelopes after From
	by   []ident.NodeID // the replicas that sent them

	// The same for the envelopes after mark, the end of the comparison in progress.
	mark    envelope.Seq
	after   [32]byte
	afterBy []ident.NodeID
}

// minComparedLife is the lifetime below which an envelope is not compared: it may have expired on one replica
// but not yet on another.
const minComparedLife = 15 * time.Minute

// IsCompared reports whether e lives long enough for a second replica to confirm it.
func IsCompared(e *envelope.Envelope) bool { return e.Lasts(minComparedLife.Milliseconds()) }

// maxSources limits the replicas that an Unconfirmed records.
const maxSources = 16

// DecodeUnconfirmed decodes the output of Encode. If p is empty or malformed, the tail starts at cursor.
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

// Encode returns the encoding that is stored with the cursor.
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

// Add adds an envelope received from replica by.
func (t *Unconfirmed) Add(m ident.MailboxID, by ident.NodeID, e envelope.Envelope) {
	if IsCompared(&e) {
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

// Confirm completes a comparison in which another replica agreed up to seq. It returns false if a newer
// comparison has started.
func (t *Unconfirmed) Confirm(seq envelope.Seq) bool {
	if t.mark != seq {
		return false
	}
	*t = Unconfirmed{From: seq, sum: t.after, by: t.afterBy}
	t.Mark(0)
	return true
}

// Verdict is the result of comparing an Unconfirmed with other replicas.
type Verdict uint8

const (
	Differs Verdict = iota // no responding replica agrees
	Agrees                 // another replica agrees and has nothing newer
	Beyond                 // another replica agrees and has newer envelopes
	Ahead                  // nothing was received, and no other replica has reached the cursor
)

// Reader names a mailbox's namespaces and the key that may read them.
type Reader struct {
	Mailbox    ident.MailboxID
	Namespaces []envelope.Namespace
	Key        account.Signer
}

// A replica gets about five seconds to apply what another one has already served, which may require a leader
// election. It is polled lagTries times, with pauses that grow from lagPause to maxLagPause.
const (
	lagPause    = 10 * time.Millisecond
	maxLagPause = time.Second
	lagTries    = 11
	quickTries  = 4 // for what no replica can still lack because of its lag
)

// Compare checks t, up to cursor, against replicas other than its sources and giver. One that agrees is
// enough. With Beyond, end is the last sequence number of its mailbox. Errors: Unavailable (none could be asked), Stale,
// Denied and Unauthenticated (all that were asked rejected the key), ctx's.
func (c *Core) Compare(ctx context.Context, r Reader, t Unconfirmed, cursor envelope.Seq,
	giver ident.NodeID) (v Verdict, end envelope.Seq, err error) {
	asked := slices.Clone(t.by)
	if !slices.Contains(asked, giver) {
		asked = append(asked, giver)
	}
	odd, refused := false, error(nil)
	for givers := len(asked); ; {
		res, by, err := c.digest(ctx, r, t, cursor, asked)
		switch {
		case errors.Is(err, errNoOtherReplica) && refused != nil:
			return Differs, 0, refused // the key may be outdated
		case errors.Is(err, errNoOtherReplica) && odd && t.From == cursor:
			return Ahead, 0, nil
		case err != nil && odd:
			return Differs, 0, nil
		case errors.Is(err, errNoOtherReplica) && len(asked) == 1:
			return Agrees, 0, nil // the swarm has one replica
		case errors.Is(err, errNoOtherReplica) && len(asked) == givers:
			return c.compareParts(ctx, r, t, cursor) // every replica sent a part
		case errors.Is(err, errNoOtherReplica):
			return Differs, 0, nil
		case err != nil:
			return Differs, 0, err
		case res.Err != nil:
			refused = res.Err
		case res.Seq < cursor || res.Running != t.sum:
			odd = true
		case res.More:
			return Beyond, EndOf(res), nil
		default:
			return Agrees, 0, nil
		}
		asked = append(asked, by)
	}
}

// compareParts is Compare for a tail of which every replica sent a part. Two replicas must confirm all of it.
func (c *Core) compareParts(ctx context.Context, r Reader, t Unconfirmed, cursor envelope.Seq) (Verdict,
	envelope.Seq, error) {
	verdict, end := Agrees, envelope.Seq(0)
	var asked []ident.NodeID
	for agree := 0; agree < 2; {
		res, by, err := c.digest(ctx, r, t, cursor, asked)
		switch {
		case errors.Is(err, errNoOtherReplica):
			return Differs, 0, nil
		case err != nil:
			return Differs, 0, err
		case res.Err == nil && res.Seq >= cursor && res.Running == t.sum:
			agree++
			if res.More {
				verdict = Beyond
				end = max(end, EndOf(res))
			}
		}
		asked = append(asked, by)
	}
	return verdict, end, nil
}

// waitForLag sleeps with exponential backoff before a lagging replica is polled again.
func (c *Core) waitForLag(ctx context.Context, tries int) {
	retry.Sleep(ctx, retry.Backoff(tries, lagPause, maxLagPause))
}

var errNoOtherReplica = fault.New(fault.NotFound, "ask another replica", "there is none")

// digest returns the digest of the range from t.From to cursor from a replica not in asked, with the Info of its mailbox.
func (c *Core) digest(ctx context.Context, r Reader, t Unconfirmed, cursor envelope.Seq,
	asked []ident.NodeID) (res envelope.Result, by ident.NodeID, err error) {
	op := envelope.Digest{Namespaces: r.Namespaces, After: t.From, UpTo: cursor,
		Lasting: minComparedLife.Milliseconds()}
	for tries := 0; ; {
		resp, by, err := c.Ask(ctx, &envelope.Request{Mailbox: r.Mailbox, Mode: envelope.Each,
			Ops: []envelope.Op{op, envelope.Info{}}}, r.Key, asked...)
		if errors.Is(err, fault.NotFound) {
			return res, by, errNoOtherReplica
		}
		if err != nil {
			return res, by, err
		}
		res = resp.Results[0]
		res.Info = resp.Results[1].Info
		switch {
		case res.Err == nil && res.More && res.Seq < cursor && res.Seq > op.After: // partial digest: continue
			op.After, op.Sum = res.Seq, res.Running
		case res.Err == nil && res.Seq < cursor && tries < lagTries: // it lags
			c.waitForLag(ctx, tries)
			tries++
			if ctx.Err() != nil {
				return res, by, ctx.Err()
			}
		default:
			return res, by, nil
		}
	}
}

// EndOf returns the last sequence number that a mailbox had given out, according to a result of Info. If the result does not
// tell, no cursor reaches it.
func EndOf(res envelope.Result) envelope.Seq {
	if res.Info == nil || res.Info.NextSeq == 0 {
		return math.MaxUint64
	}
	return res.Info.NextSeq - 1
}
