// Package liar speaks Raft as a replica that lies would: it leads, appends and installs what it is told to,
// over the connections that replicas use. Only tests import it.
package liar

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/ident"
)

// Liar is one replica of a group towards the others. Replicas are named as consensus.ServerID prints them.
type Liar struct {
	self   string
	header raft.RPCHeader
	trans  *raft.NetworkTransport
}

// New returns a liar with the name of a replica. dial connects to a node's Raft listener as that replica's
// node.
func New(group ident.SwarmID, self string,
	dial func(ctx context.Context, node ident.NodeID) (net.Conn, error)) *Liar {
	s := &stream{group: group, self: self, dial: dial, closed: make(chan struct{})}
	return &Liar{
		self: self,
		header: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(self),
			Addr: []byte(self)},
		trans: raft.NewNetworkTransport(s, 1, 10*time.Second, nil),
	}
}

// Close ends the liar's connections.
func (l *Liar) Close() error { return l.trans.Close() }

// As makes the liar speak in the name of another replica, over its own connections.
func (l *Liar) As(name string) { l.header.ID, l.header.Addr = []byte(name), []byte(name) }

// Entry is one entry of a log. Members says that Data is a list of members, and not commands.
type Entry struct {
	Term    uint64
	Members bool
	Data    []byte
}

// Commands encodes the commands of one entry.
func Commands(commands ...[]byte) []byte {
	b := binary.BigEndian.AppendUint16([]byte{1}, uint16(len(commands)))
	for _, c := range commands {
		b = append(b, byte(len(c)>>16), byte(len(c)>>8), byte(len(c)))
		b = append(b, c...)
	}
	return b
}

// Members encodes a list of voters.
func Members(voters ...string) []byte {
	var c raft.Configuration
	for _, v := range voters {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(v), Address: raft.ServerAddress(v)})
	}
	return raft.EncodeConfiguration(c)
}

// Append is what a leader of a term says to a follower: entries behind the one at Prev, and what is
// committed.
type Append struct {
	Term, Prev, PrevTerm, Commit uint64
	Entries                      []Entry
}

// Append sends entries to a replica and reports whether it has appended them. An error is its refusal, or
// that of the connection.
func (l *Liar) Append(to string, a Append) (bool, error) {
	req := &raft.AppendEntriesRequest{RPCHeader: l.header, Term: a.Term, PrevLogEntry: a.Prev,
		PrevLogTerm: a.PrevTerm, LeaderCommitIndex: a.Commit}
	for i, e := range a.Entries {
		kind := raft.LogCommand
		if e.Members {
			kind = raft.LogConfiguration
		}
		req.Entries = append(req.Entries, &raft.Log{Index: a.Prev + uint64(i) + 1, Term: e.Term, Type: kind,
			Data: e.Data})
	}
	var resp raft.AppendEntriesResponse
	err := l.trans.AppendEntries(raft.ServerID(to), raft.ServerAddress(to), req, &resp)
	return resp.Success, err
}

// Install sends a snapshot that ends at an entry, with its members, and reports whether it is installed.
func (l *Liar) Install(to string, term, index, indexTerm uint64, members, state []byte) (bool, error) {
	req := &raft.InstallSnapshotRequest{RPCHeader: l.header, SnapshotVersion: raft.SnapshotVersionMax,
		Term: term, Leader: []byte(l.self), LastLogIndex: index, LastLogTerm: indexTerm,
		Configuration: members, ConfigurationIndex: 1, Size: int64(len(state))}
	var resp raft.InstallSnapshotResponse
	err := l.trans.InstallSnapshot(raft.ServerID(to), raft.ServerAddress(to), req, &resp,
		bytes.NewReader(state))
	return resp.Success, err
}

// Stand asks a replica for its vote, as if leadership had been handed to the liar.
func (l *Liar) Stand(to string, term, last, lastTerm uint64) (bool, error) {
	req := &raft.RequestVoteRequest{RPCHeader: l.header, Term: term, LastLogIndex: last,
		LastLogTerm:        lastTerm,
		LeadershipTransfer: true}
	var resp raft.RequestVoteResponse
	err := l.trans.RequestVote(raft.ServerID(to), raft.ServerAddress(to), req, &resp)
	return resp.Granted, err
}

// stream dials as the mux of a node does, and takes no connection.
type stream struct {
	group  ident.SwarmID
	self   string
	dial   func(context.Context, ident.NodeID) (net.Conn, error)
	closed chan struct{}
}

func (s *stream) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	node, err := ident.ParseNodeID(string(to)[:2*len(ident.NodeID{})])
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c, err := s.dial(ctx, node)
	if err != nil {
		return nil, err
	}
	_, incarnation, _ := strings.Cut(string(to), ".")
	number, err := strconv.ParseUint(incarnation, 10, 32)
	if err != nil {
		return nil, err
	}
	b := binary.BigEndian.AppendUint32(nil, uint32(s.group))
	_, err = c.Write(binary.BigEndian.AppendUint32(b, uint32(number)))
	return c, err
}

func (s *stream) Accept() (net.Conn, error) {
	<-s.closed
	return nil, net.ErrClosed
}

func (s *stream) Close() error {
	close(s.closed)
	return nil
}

func (s *stream) Addr() net.Addr { return address(s.self) }

type address string

func (address) Network() string  { return "raft" }
func (a address) String() string { return string(a) }
