// Package wire converts between generated protobuf messages and Starling's own types, and validates incoming
// messages.
//
// Only this package, internal/transport/rpc and files named grpc.go use the generated types. Decoders return Invalid
// for anything that a correct peer never sends. Sizes are bounded by the transport's message limit, and again
// by each format's own.
//
// The package also has the typed clients of the peer services (clients.go). Messages are defined in
// proto/starling/v1, and the bytes inside them in docs/internals/formats, sections 3 and 4.
package wire

import (
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// maxForwardTimeout bounds how long a leader works for a caller.
const maxForwardTimeout = time.Minute

// maxSigned is the size in bytes of the largest encoded envelope.Signed.
const maxSigned = 72 + envelope.MaxRequest

func bad(what string) error { return fault.New(fault.Invalid, "read message", "%s", what) }

// clip returns at most n bytes of s as valid UTF-8. Protobuf refuses to encode any other string.
func clip(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }

// FaultProto returns the wire form of a classified error: without Op and Cause, which stay on the node.
func FaultProto(e *fault.Error) *pb.Fault {
	return &pb.Fault{
		Kind: uint32(e.Kind), Detail: clip(e.Detail, envelope.MaxDetail), Head: e.Head, Version: e.Version,
		RetryAfterMs: uint32(min(max(e.RetryAfter.Milliseconds(), 0), 1<<32-1)),
		Reason:       e.Reason.Number(), Quote: clip(e.Reason.Quote(), envelope.MaxDetail),
	}
}

// Fault reads the wire form. An unknown kind becomes Internal.
func Fault(p *pb.Fault) *fault.Error {
	e := &fault.Error{
		Kind: fault.Kind(p.GetKind()), Detail: p.GetDetail(), Head: p.GetHead(), Version: p.GetVersion(),
		RetryAfter: time.Duration(p.GetRetryAfterMs()) * time.Millisecond,
		Reason:     reason.Received(uint64(p.GetReason()), p.GetQuote(), p.GetDetail()),
	}
	if p.GetKind() > 255 || !e.Kind.Valid() {
		e.Kind = fault.Internal
	}
	return e
}

// Request is a client's request as the ingress replica forwards it to the leader.
type Request struct {
	ID      uint64
	Swarm   ident.SwarmID
	Tag     [32]byte
	Signed  []byte
	Timeout time.Duration
	// ReplayIngress is not zero for a request that a node salvages: the ingress node that its signature covers.
	ReplayIngress ident.NodeID
}

// RequestProto converts r to its protobuf message.
func RequestProto(r *Request) *pb.ForwardRequest {
	p := &pb.ForwardRequest{Id: r.ID, Swarm: uint32(r.Swarm), Tag: r.Tag[:], Signed: r.Signed,
		TimeoutMs: uint32(min(r.Timeout, maxForwardTimeout).Milliseconds())}
	if !r.ReplayIngress.IsZero() {
		p.ReplayIngress = r.ReplayIngress[:]
	}
	return p
}

// ReadRequest validates and converts a ForwardRequest. Errors: Invalid.
func ReadRequest(p *pb.ForwardRequest) (*Request, error) {
	r := &Request{ID: p.GetId(), Swarm: ident.SwarmID(p.GetSwarm()), Signed: p.GetSigned()}
	if len(p.GetTag()) != len(r.Tag) || len(r.Signed) > maxSigned {
		return nil, bad("request has a tag or a body of the wrong size")
	}
	copy(r.Tag[:], p.GetTag())
	if b := p.GetReplayIngress(); len(b) == len(r.ReplayIngress) {
		r.ReplayIngress = ident.NodeID(b)
	} else if len(b) > 0 {
		return nil, bad("request names an ingress node of the wrong size")
	}
	r.Timeout = min(time.Duration(p.GetTimeoutMs())*time.Millisecond, maxForwardTimeout)
	return r, nil
}

// Answer is the leader's reply to a Request. It has either Response or Fault.
type Answer struct {
	ID        uint64
	Response  []byte
	Fault     *fault.Error
	NotLeader bool // the request was not proposed; retry at another node
}

// AnswerProto converts a to its protobuf message.
func AnswerProto(a *Answer) *pb.ForwardResponse {
	p := &pb.ForwardResponse{Id: a.ID, NotLeader: a.NotLeader,
		Outcome: &pb.ForwardResponse_Response{Response: a.Response}}
	if a.Fault != nil {
		p.Outcome = &pb.ForwardResponse_Fault{Fault: FaultProto(a.Fault)}
	}
	return p
}

// ReadAnswer validates and converts a ForwardResponse. Errors: Invalid.
func ReadAnswer(p *pb.ForwardResponse) (*Answer, error) {
	a := &Answer{ID: p.GetId(), NotLeader: p.GetNotLeader(), Response: p.GetResponse()}
	if f := p.GetFault(); f != nil {
		a.Fault = Fault(f)
	} else if p.GetOutcome() == nil {
		return nil, bad("answer has no outcome")
	}
	return a, nil
}

// Export requests rows of moving slots.
type Export struct {
	Swarm      ident.SwarmID // the source swarm
	Move       uint64
	Cursor     []byte // empty: from the beginning
	MinIndex   uint64 // log index that the replica must have applied
	AnyReplica bool   // a follower may also export changes
	Limit      uint32 // bytes after which no row follows; 0: the default
}

// Exported is one batch of the rows.
type Exported struct {
	Rows, Cursor []byte
	Last         bool   // no more rows at present
	Frozen       uint64 // the step of the move in which no more rows can follow; 0: more may follow
	Index        uint64 // position in the log
}

const (
	maxExportCursor = 255
	maxExported     = 400 << 10
)

// ReadExport validates and converts an ExportRequest. Errors: Invalid.
func ReadExport(p *pb.ExportRequest) (*Export, error) {
	if len(p.GetCursor()) > maxExportCursor {
		return nil, bad("cursor of an export is too long")
	}
	return &Export{Swarm: ident.SwarmID(p.GetSwarm()), Move: p.GetMove(), Cursor: p.GetCursor(),
		MinIndex: p.GetMinIndex(), AnyReplica: p.GetAnyReplica(), Limit: p.GetLimit()}, nil
}

// ExportedProto converts e to its protobuf message.
func ExportedProto(e *Exported) *pb.ExportResponse {
	return &pb.ExportResponse{Rows: e.Rows, Cursor: e.Cursor, Last: e.Last, Frozen: e.Frozen, Index: e.Index}
}

// ReadExported validates and converts an ExportResponse. Errors: Invalid.
func ReadExported(p *pb.ExportResponse) (*Exported, error) {
	if len(p.GetCursor()) > maxExportCursor || len(p.GetRows()) > maxExported {
		return nil, bad("exported rows are too many, or their cursor is too long")
	}
	return &Exported{Rows: p.GetRows(), Cursor: p.GetCursor(), Last: p.GetLast(), Frozen: p.GetFrozen(),
		Index: p.GetIndex()}, nil
}

// Follow is a follower's message on its subscription stream. Exactly one of Open, Credit and Close is set.
type Follow struct {
	ID     uint64
	Open   *Subscription
	Credit uint32 // envelopes consumed
	Close  bool
}

// Subscription is a client's subscription as it is forwarded to the leader.
type Subscription struct {
	Swarm  ident.SwarmID
	Tag    [32]byte
	Signed []byte
	Cursor envelope.Seq
}

// FollowProto converts f to its protobuf message.
func FollowProto(f *Follow) *pb.FollowRequest {
	p := &pb.FollowRequest{Id: f.ID}
	switch {
	case f.Open != nil:
		p.Action = &pb.FollowRequest_Open{Open: &pb.FollowOpen{
			Swarm: uint32(f.Open.Swarm), Tag: f.Open.Tag[:], Signed: f.Open.Signed,
			Cursor: uint64(f.Open.Cursor),
		}}
	case f.Close:
		p.Action = &pb.FollowRequest_Close{Close: true}
	default:
		p.Action = &pb.FollowRequest_Credit{Credit: f.Credit}
	}
	return p
}

// ReadFollow validates and converts a FollowRequest. Errors: Invalid.
func ReadFollow(p *pb.FollowRequest) (*Follow, error) {
	f := &Follow{ID: p.GetId()}
	switch a := p.GetAction().(type) {
	case *pb.FollowRequest_Open:
		o := &Subscription{Swarm: ident.SwarmID(a.Open.GetSwarm()), Signed: a.Open.GetSigned(),
			Cursor: envelope.Seq(a.Open.GetCursor())}
		if len(a.Open.GetTag()) != len(o.Tag) || len(o.Signed) > maxSigned {
			return nil, bad("subscription has a tag or a body of the wrong size")
		}
		copy(o.Tag[:], a.Open.GetTag())
		f.Open = o
	case *pb.FollowRequest_Credit:
		f.Credit = a.Credit
	case *pb.FollowRequest_Close:
		f.Close = true
	default:
		return nil, bad("subscription has no action")
	}
	return f, nil
}

// Push is the leader's message on a subscription stream: an envelope, or the end of a subscription.
type Push struct {
	ID       uint64
	Envelope []byte
	End      *fault.Error
}

// PushProto converts m to its protobuf message.
func PushProto(m *Push) *pb.FollowResponse {
	if m.End != nil {
		return &pb.FollowResponse{Id: m.ID, Event: &pb.FollowResponse_End{End: FaultProto(m.End)}}
	}
	return &pb.FollowResponse{Id: m.ID, Event: &pb.FollowResponse_Envelope{Envelope: m.Envelope}}
}

// ReadPush validates and converts a FollowResponse. Errors: Invalid.
func ReadPush(p *pb.FollowResponse) (*Push, error) {
	switch e := p.GetEvent().(type) {
	case *pb.FollowResponse_Envelope:
		return &Push{ID: p.GetId(), Envelope: e.Envelope}, nil
	case *pb.FollowResponse_End:
		return &Push{ID: p.GetId(), End: Fault(e.End)}, nil
	}
	return nil, bad("push has no event")
}

// NodeStatus is the status that a node reports about itself.
type NodeStatus struct {
	Name             string // set by its operator
	DirectoryVersion uint64
	DiskBytes        uint64
	Now              time.Time
	Groups           []GroupStatus
	Problems         []string
	Instance         uint64   // identifies this run of the node
	CallerReceipts   [][]byte // the caller's own receipts, each of ReceiptSize bytes
	GossipAddr       string
	FreeBytes        uint64 // of its disk; 0: unknown

	LastBackup   unixms.Time // of those saved through this node; 0: none
	RosterSerial uint64

	// Zero before release 0.7.
	Release      string      // the version of its program
	BackupsDaily bool        // its host has scheduled backups
	BackupsOff   bool        // its host wants no reminder of them
	LastLoss     unixms.Time // of its newest report of lost data; 0: none
}

// GroupStatus is a node's view of one group that it hosts.
type GroupStatus struct {
	Group              ident.SwarmID
	Leads              bool
	Leader             ident.NodeID // zero: none known
	Applied, Committed uint64
	Last               uint64          // the newest entry that it has; 0: it is empty
	LastTerm           uint64          // term of that entry; 0: it knows a leader, or its version does not say
	Snapshot           *SnapshotStatus // nil: the replica is not open
	SnapshotChecksum   uint64          // equal for equal snapshots; 0: there is none
	Full               bool            // its disk is full
	Tight              bool            // its disk has no space for more files
	State              *SnapshotStatus // at the last consistency check, with Size 0; nil as above
	Entry              *[32]byte       // digest of the entry that was asked for; nil: its log has none
	EntryTerm          uint64          // term of that entry; 0: not known
	Receipt            []byte          // nil, or ReceiptSize bytes that only the node itself can verify
	Stopped            bool            // damage keeps it closed
	YieldsAt           uint64          // see supervisor.YieldError; 0: it does not
	Fetch              FetchStatus
	Incomplete         bool   // it lacks records of its state, and is fetching them
	MissingBytes       uint64 // an upper bound of their size; 0: not known
	Reading, Read      bool   // see Peer.ReadReplica
}

// Intact reports whether the replica has a state, and knows of nothing that it lacks.
func (g GroupStatus) Intact() bool { return g.Last > 0 && !g.Incomplete && g.Fetch.Total == 0 }

// FetchStatus is the progress of a replica that fetches a snapshot. It is zero for any other.
type FetchStatus struct {
	Bytes, Total uint64
	SecondsLeft  uint32 // 0: not known
}

// SnapshotStatus summarizes a replica's newest snapshot. Index is 0 if it has none.
type SnapshotStatus struct {
	Index, Term uint64   // the last entry in it
	Size        uint64   // bytes
	Digest      [32]byte // zero: not computed, see Peer.DigestSnapshot
}

// Limits of a status.
const (
	maxGroups   = 4096
	maxProblems = 16
	maxRelease  = 64 // bytes
	MaxNodeName = 64 // bytes
	ReceiptSize = 32 // bytes
)

func snapshotProto(s *SnapshotStatus) *pb.SnapshotStatus {
	if s == nil {
		return nil
	}
	return &pb.SnapshotStatus{Index: s.Index, Term: s.Term, Size: s.Size, Digest: s.Digest[:]}
}

func readSnapshot(p *pb.SnapshotStatus) (*SnapshotStatus, error) {
	if p == nil {
		return nil, nil
	}
	s := &SnapshotStatus{Index: p.GetIndex(), Term: p.GetTerm(), Size: p.GetSize()}
	if len(p.GetDigest()) != len(s.Digest) {
		return nil, bad("status has a malformed snapshot")
	}
	copy(s.Digest[:], p.GetDigest())
	return s, nil
}

// StatusProto converts s to its protobuf message.
func StatusProto(s *NodeStatus) *pb.StatusResponse {
	p := &pb.StatusResponse{Name: clip(s.Name, MaxNodeName), DirectoryVersion: s.DirectoryVersion,
		DiskBytes: s.DiskBytes, NowMs: s.Now.UnixMilli(), Instance: s.Instance, CallerReceipts: s.CallerReceipts,
		GossipAddr: s.GossipAddr, FreeBytes: s.FreeBytes, LastBackupMs: int64(s.LastBackup), RosterSerial: s.RosterSerial,
		Release: s.Release, BackupsDaily: s.BackupsDaily, BackupsOff: s.BackupsOff, LastLossMs: int64(s.LastLoss)}
	for _, g := range s.Groups {
		m := &pb.GroupStatus{Group: uint32(g.Group), Leader: g.Leads, Applied: g.Applied,
			Last: g.Last, LastTerm: g.LastTerm, Committed: g.Committed, Full: g.Full, Tight: g.Tight,
			EntryTerm: g.EntryTerm, Receipt: g.Receipt, SnapshotChecksum: g.SnapshotChecksum, Stopped: g.Stopped, YieldsAt: g.YieldsAt,
			Incomplete: g.Incomplete, MissingBytes: g.MissingBytes, Reading: g.Reading, Read: g.Read,
			FetchedBytes: g.Fetch.Bytes, FetchTotalBytes: g.Fetch.Total, FetchSecondsLeft: g.Fetch.SecondsLeft}
		if !g.Leader.IsZero() {
			m.LeaderNode = g.Leader[:]
		}
		m.Snapshot, m.State = snapshotProto(g.Snapshot), snapshotProto(g.State)
		if g.Entry != nil {
			m.Entry = g.Entry[:]
		}
		p.Groups = append(p.Groups, m)
	}
	for _, t := range s.Problems[:min(len(s.Problems), maxProblems)] {
		p.Problems = append(p.Problems, clip(t, envelope.MaxDetail))
	}
	return p
}

// ReadStatus validates and converts a StatusResponse. Errors: Invalid.
func ReadStatus(p *pb.StatusResponse) (*NodeStatus, error) {
	if len(p.GetGroups()) > maxGroups || len(p.GetProblems()) > maxProblems ||
		len(p.GetName()) > MaxNodeName ||
		len(p.GetGossipAddr()) > directory.MaxAddr {
		return nil, bad("status has too many groups or problems, or a long name")
	}
	s := &NodeStatus{Name: p.GetName(), DirectoryVersion: p.GetDirectoryVersion(), DiskBytes: p.GetDiskBytes(),
		Now: time.UnixMilli(p.GetNowMs()), Problems: p.GetProblems(), Instance: p.GetInstance(),
		CallerReceipts: p.GetCallerReceipts(), GossipAddr: p.GetGossipAddr(), FreeBytes: p.GetFreeBytes(),
		LastBackup: unixms.Time(p.GetLastBackupMs()), RosterSerial: p.GetRosterSerial(),
		Release: clip(p.GetRelease(), maxRelease), BackupsDaily: p.GetBackupsDaily(), BackupsOff: p.GetBackupsOff(),
		LastLoss: unixms.Time(p.GetLastLossMs())}
	if slices.ContainsFunc(s.CallerReceipts, func(r []byte) bool { return len(r) != ReceiptSize }) {
		return nil, bad("status has a malformed receipt")
	}
	for _, m := range p.GetGroups() {
		g := GroupStatus{Group: ident.SwarmID(m.GetGroup()), Leads: m.GetLeader(), Applied: m.GetApplied(),
			Last: m.GetLast(), Committed: m.GetCommitted(), Full: m.GetFull(), Tight: m.GetTight(),
			LastTerm: m.GetLastTerm(), EntryTerm: m.GetEntryTerm(), SnapshotChecksum: m.GetSnapshotChecksum(),
			Stopped: m.GetStopped(), YieldsAt: m.GetYieldsAt(),
			Incomplete: m.GetIncomplete(), MissingBytes: m.GetMissingBytes(), Reading: m.GetReading(), Read: m.GetRead(),
			Fetch: FetchStatus{Bytes: m.GetFetchedBytes(), Total: m.GetFetchTotalBytes(), SecondsLeft: m.GetFetchSecondsLeft()}}
		if b := m.GetReceipt(); len(b) == ReceiptSize {
			g.Receipt = b
		} else if len(b) > 0 {
			return nil, bad("status has a malformed receipt")
		}
		switch len(m.GetLeaderNode()) {
		case 0:
		case len(g.Leader):
			copy(g.Leader[:], m.GetLeaderNode())
		default:
			return nil, bad("status names a leader of the wrong size")
		}
		var err error
		if g.Snapshot, err = readSnapshot(m.GetSnapshot()); err != nil {
			return nil, err
		}
		if g.State, err = readSnapshot(m.GetState()); err != nil {
			return nil, err
		}
		if b := m.GetEntry(); len(b) == len(g.Entry) {
			g.Entry = (*[32]byte)(b)
		} else if len(b) > 0 {
			return nil, bad("status has a malformed digest of an entry")
		}
		s.Groups = append(s.Groups, g)
	}
	return s, nil
}
