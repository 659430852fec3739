package envelope

import (
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Seq is a sequence number: the position of an envelope in its mailbox, from 1. It is the same on every
// replica. As a cursor it covers everything up to that position; 0 covers nothing.
type Seq uint64

// Envelope is the stored unit, as it is read and pushed.
type Envelope struct {
	Seq       Seq // from the mailbox's counter, which all namespaces share
	Namespace Namespace
	Key       [KeySize]byte
	StoredAt  unixms.Time // stamped by the swarm's leader
	Expiry    unixms.Time // 0: permanent
	Body      []byte
}

// Response answers a Request: one Result for each operation, in order. With Mode All a failure leaves one
// Result with its Err, that of the operation that failed, and Failed is that operation's index.
type Response struct {
	Clock     unixms.Time // when the last command was proposed, by the swarm's leader
	CertsHead Seq         // sequence number of the newest certificate, of a group the newest commit; 0: none
	Failed    int         // -1: none, or Mode Each
	Results   []Result
}

// Result is the outcome of one operation. Which fields are set depends on the operation.
type Result struct {
	Err       *fault.Error // nil: success
	Seq       Seq          // store: the envelope's sequence number; retrieve, digest: the last one looked at
	Expiry    unixms.Time  // store; 0: permanent
	Existed   bool         // store, has: the same envelope was already stored
	Deleted   uint32       // deletes: number of envelopes removed
	More      bool         // retrieve, digest: there is more after Seq; DeleteBefore: some are left; store: some gave way
	Envelopes []Envelope   // retrieve, retrieve by key
	Info      *MailboxInfo // info
	// info, and a retrieve that reached the mailbox's head: the group's running hash; digest: the Fold of the
	// envelopes up to Seq
	Running [32]byte
}

// Dropped returns, from the result of a member's Info, the sequence number and the storage time of the group's newest
// message that gave way or was cleared. Both are 0 if there is none. They travel in two fields
// that Info does not otherwise use.
func (r *Result) Dropped() (seq Seq, storedAt unixms.Time) { return r.Seq, r.Expiry }

// SetDropped sets the results of Dropped.
func (r *Result) SetDropped(seq Seq, storedAt unixms.Time) { r.Seq, r.Expiry = seq, storedAt }

// MailboxInfo is the result of Info. NextSeq, Bytes, Count and Filled are set only for an account's authority
// and the holders of a group key. For others they are 0, and StampDifficulty is the swarm's minimum.
type MailboxInfo struct {
	Exists           bool
	NextSeq          Seq
	Bytes, Count     uint64
	QuotaBytes       uint64
	StampDifficulty  uint8 // bits of an inbox store's admission stamp
	Replicas         uint8
	DirectoryVersion uint64
	Filled           uint8 // percent used of the quota for messages; before protocol 5 also of that for copies
}

const (
	resultExisted = 1 << 0
	resultMore    = 1 << 1
	resultInfo    = 1 << 2
	resultRunning = 1 << 3
)

// Encode returns the bytes of r.
func (r *Response) Encode() []byte {
	size := 128 * (1 + len(r.Results))
	for i := range r.Results {
		for j := range r.Results[i].Envelopes {
			size += r.Results[i].Envelopes[j].EncodedSize()
		}
	}
	b := cryptobyte.NewBuilder(make([]byte, 0, size))
	b.AddUint8(Version)
	b.AddUint64(uint64(r.Clock))
	b.AddUint64(uint64(r.CertsHead))
	b.AddUint8(uint8(r.Failed + 1))
	b.AddUint8(uint8(len(r.Results)))
	for i := range r.Results {
		r.Results[i].encode(b)
	}
	return b.BytesOrPanic()
}

func (r *Result) encode(b *cryptobyte.Builder) {
	addFault(b, r.Err)
	if r.Err != nil {
		return
	}
	flags := boolByte(r.Existed)*resultExisted | boolByte(r.More)*resultMore | boolByte(
		r.Info != nil)*resultInfo | boolByte(r.Running != [32]byte{})*resultRunning
	b.AddUint8(flags)
	b.AddUint64(uint64(r.Seq))
	b.AddUint64(uint64(r.Expiry))
	b.AddUint32(r.Deleted)
	b.AddUint16(uint16(len(r.Envelopes)))
	for i := range r.Envelopes {
		r.Envelopes[i].encode(b)
	}
	if r.Running != [32]byte{} {
		b.AddBytes(r.Running[:])
	}
	if r.Info != nil {
		b.AddUint8(boolByte(r.Info.Exists))
		b.AddUint64(uint64(r.Info.NextSeq))
		b.AddUint64(r.Info.Bytes)
		b.AddUint64(r.Info.Count)
		b.AddUint64(r.Info.QuotaBytes)
		b.AddUint8(r.Info.StampDifficulty)
		b.AddUint8(r.Info.Replicas)
		b.AddUint64(r.Info.DirectoryVersion)
		b.AddUint8(r.Info.Filled)
	}
}

// addFault writes kind u8 and, for an error, retry-after ms u32 | head or reason u64 | version u64 | text. Only the
// Detail of a classified error leaves the node. Clients of release 0.7 refuse additional fields, so the reason takes the
// place of the head, which only Stale has.
func addFault(b *cryptobyte.Builder, e *fault.Error) {
	if e == nil {
		b.AddUint8(0)
		return
	}
	b.AddUint8(uint8(e.Kind))
	b.AddUint32(uint32(min(max(e.RetryAfter.Milliseconds(), 0), 1<<32-1)))
	if e.Kind == fault.Stale {
		b.AddUint64(e.Head)
	} else {
		b.AddUint64(uint64(e.Reason.Number()))
	}
	b.AddUint64(e.Version)
	text := e.Detail
	if len(text) > MaxDetail {
		text = text[:MaxDetail]
	}
	b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(text)) })
}

func readFault(s *cryptobyte.String) (*fault.Error, bool) {
	var kind uint8
	if !s.ReadUint8(&kind) {
		return nil, false
	}
	if kind == 0 {
		return nil, true
	}
	var ms uint32
	var headOrReason uint64
	var text cryptobyte.String
	e := &fault.Error{Kind: fault.Kind(kind)}
	if !e.Kind.Valid() || !s.ReadUint32(&ms) || !s.ReadUint64(&headOrReason) || !s.ReadUint64(&e.Version) ||
		!s.ReadUint8LengthPrefixed(&text) {
		return nil, false
	}
	e.RetryAfter, e.Detail = time.Duration(ms)*time.Millisecond, string(text)
	if e.Kind == fault.Stale {
		e.Head = headOrReason
	} else {
		e.Reason = reason.Received(headOrReason, "", e.Detail)
	}
	return e, true
}

// EncodeFault encodes an error that replaces a whole response, as in an END or a refused request.
func EncodeFault(e *fault.Error) []byte {
	var b cryptobyte.Builder
	addFault(&b, e)
	return b.BytesOrPanic()
}

// DecodeFault decodes the output of EncodeFault. Errors: Invalid.
func DecodeFault(p []byte) (*fault.Error, error) {
	s := cryptobyte.String(p)
	e, ok := readFault(&s)
	if !ok || !s.Empty() || e == nil {
		return nil, fault.New(fault.Invalid, "decode error", "is malformed")
	}
	return e, nil
}

// Lasts reports whether e is permanent or has a lifetime of at least ms milliseconds.
func (e *Envelope) Lasts(ms int64) bool { return e.Expiry == 0 || int64(e.Expiry-e.StoredAt) >= ms }

// EncodedSize returns len(e.Encode()), which counts against the byte limit of a page.
func (e *Envelope) EncodedSize() int { return envelopeHeader + len(e.Body) }

const envelopeHeader = 8 + 2 + KeySize + 8 + 8 + 3

func (e *Envelope) encode(b *cryptobyte.Builder) {
	b.AddUint64(uint64(e.Seq))
	b.AddUint16(uint16(e.Namespace))
	b.AddBytes(e.Key[:])
	b.AddUint64(uint64(e.StoredAt))
	b.AddUint64(uint64(e.Expiry))
	b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(e.Body) })
}

func (e *Envelope) decode(s *cryptobyte.String) bool {
	var ns uint16
	var stored, expiry uint64
	var body cryptobyte.String
	if !s.ReadUint64((*uint64)(&e.Seq)) || !s.ReadUint16(&ns) || !s.CopyBytes(e.Key[:]) ||
		!s.ReadUint64(&stored) ||
		!s.ReadUint64(&expiry) || !s.ReadUint24LengthPrefixed(&body) || len(body) > MaxBody {
		return false
	}
	e.Namespace, e.StoredAt, e.Expiry, e.Body = Namespace(ns), unixms.Time(stored), unixms.Time(expiry), body
	return true
}

// Encode returns the bytes of one envelope, as pushed.
func (e *Envelope) Encode() []byte {
	var b cryptobyte.Builder
	e.encode(&b)
	return b.BytesOrPanic()
}

// DecodeEnvelope decodes the output of Envelope.Encode. Body aliases p. Errors: Invalid.
func DecodeEnvelope(p []byte) (e Envelope, err error) {
	s := cryptobyte.String(p)
	if !e.decode(&s) || !s.Empty() {
		return e, fault.New(fault.Invalid, "decode envelope", "is malformed")
	}
	return e, nil
}

// DecodeResponse decodes the output of Response.Encode. Bodies alias p. Errors: Invalid.
func DecodeResponse(p []byte) (*Response, error) {
	bad := func() (*Response, error) {
		return nil, fault.New(fault.Invalid, "decode response", "is malformed")
	}
	s := cryptobyte.String(p)
	var version, failed, count uint8
	var clock uint64
	r := new(Response)
	if !s.ReadUint8(&version) || version != Version || !s.ReadUint64(&clock) ||
		!s.ReadUint64((*uint64)(&r.CertsHead)) ||
		!s.ReadUint8(&failed) || failed > MaxOps || !s.ReadUint8(&count) || count > MaxOps {
		return bad()
	}
	r.Clock, r.Failed, r.Results = unixms.Time(clock), int(failed)-1, make([]Result, count)
	for i := range r.Results {
		if !r.Results[i].decode(&s) {
			return bad()
		}
	}
	if !s.Empty() {
		return bad()
	}
	return r, nil
}

func (r *Result) decode(s *cryptobyte.String) (ok bool) {
	if r.Err, ok = readFault(s); !ok || r.Err != nil {
		return ok
	}
	var flags uint8
	var expiry uint64
	var n uint16
	if !s.ReadUint8(&flags) || flags > resultExisted|resultMore|resultInfo|resultRunning ||
		!s.ReadUint64((*uint64)(&r.Seq)) ||
		!s.ReadUint64(&expiry) || !s.ReadUint32(&r.Deleted) || !s.ReadUint16(&n) || n > MaxPageCount ||
		int(n)*envelopeHeader > len(*s) {
		return false
	}
	r.Existed, r.More, r.Expiry = flags&resultExisted != 0, flags&resultMore != 0, unixms.Time(expiry)
	if n > 0 {
		r.Envelopes = make([]Envelope, n)
	}
	for i := range r.Envelopes {
		if !r.Envelopes[i].decode(s) {
			return false
		}
	}
	if flags&resultRunning != 0 && (!s.CopyBytes(r.Running[:]) || r.Running == [32]byte{}) {
		return false
	}
	if flags&resultInfo == 0 {
		return true
	}
	r.Info = new(MailboxInfo)
	var exists uint8
	ok = s.ReadUint8(&exists) && exists <= 1 && s.ReadUint64((*uint64)(&r.Info.NextSeq)) &&
		s.ReadUint64(&r.Info.Bytes) &&
		s.ReadUint64(&r.Info.Count) && s.ReadUint64(&r.Info.QuotaBytes) &&
		s.ReadUint8(&r.Info.StampDifficulty) &&
		s.ReadUint8(&r.Info.Replicas) && s.ReadUint64(&r.Info.DirectoryVersion) &&
		s.ReadUint8(&r.Info.Filled)
	r.Info.Exists = exists == 1
	return ok
}

// Refuse returns the response of a request that failed as a whole.
func Refuse(err *fault.Error) *Response {
	return &Response{Failed: 0, Results: []Result{{Err: err}}}
}

// Err returns the first error among the results, or nil if all operations succeeded. Errors: those of the node.
func (r *Response) Err() error {
	for i := range r.Results {
		if r.Results[i].Err != nil {
			return r.Results[i].Err
		}
	}
	return nil
}
