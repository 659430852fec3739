// Package clustertest provides a cluster's mailboxes without its nodes, for tests of clients. It runs the
// replicas' state machine in memory and calls it directly. There is no consensus, relay or socket, so nothing
// lags or is lost, and an account costs a few milliseconds. It has no stable API.
package clustertest

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Mailboxes is a single swarm that holds every mailbox and acts as a client's network. Any number of clients
// can share it. In a testing/synctest bubble it uses the bubble's clock.
type Mailboxes struct {
	file *directory.ClusterFile
	dir  atomic.Pointer[directory.Directory] // replaced, never modified: clients read it

	mu    sync.Mutex
	state storetest.Memory
	moved map[ident.MailboxID]chan struct{} // closed when something happens to the mailbox

	ticked unixms.Time // of the last tick
}

// sign is how a client signs b for the node and circuit that carry it.
type sign = func(node ident.NodeID, tag [32]byte, at unixms.Time, label string, b []byte) envelope.Signed

// replicas is how many nodes the directory names: three for a path, and as many that store.
const replicas = 3

// tag stands for the circuit that a request would come by.
var tag = [32]byte{'t', 'a', 'g'}

// New returns the mailboxes of a new cluster.
func New() *Mailboxes {
	m := &Mailboxes{moved: map[ident.MailboxID]chan struct{}{}}
	var key, salt [32]byte
	rand.Read(key[:])
	rand.Read(salt[:])
	var err error
	if m.file, err = directory.NewClusterFile("test", key, [][32]byte{key}, 1, salt, nil); err != nil {
		panic(err) // nothing in it comes from outside
	}
	swarm := directory.Swarm{ID: 1, Config: 1}
	dir := &directory.Directory{Cluster: m.file.ID, Version: 1,
		Slots: []directory.SlotRange{{Last: ident.SlotCount - 1, Swarm: swarm.ID, Config: 1}}}
	for i := range byte(replicas) {
		id := ident.NodeID{i + 1}
		node := directory.Node{ID: id, State: directory.Alive}
		node.Announce(directory.CurrentProtocol)
		dir.Nodes = append(dir.Nodes, node)
		swarm.Replicas = append(swarm.Replicas, id)
	}
	dir.Swarms = []directory.Swarm{swarm}
	// Tests that outlast keep-days are fastest with the lowest value.
	if err := directory.FindLimit("keep-days").Set(&dir.Params, directory.MinKeepDays); err != nil {
		panic(err)
	}
	m.configure(dir, statemachine.Config{DirectoryVersion: dir.Version, Replicas: replicas, Slots: statemachine.AllSlots()})
	return m
}

// Clone returns the same cluster with a copy of its mailboxes. Later changes of one do not affect the other.
func (m *Mailboxes) Clone() *Mailboxes {
	m.mu.Lock()
	defer m.mu.Unlock()
	clone := &Mailboxes{file: m.file, state: m.state.Clone(), moved: map[ident.MailboxID]chan struct{}{}, ticked: m.ticked}
	dir := *m.Directory() // tests change its parameters and nodes in place
	dir.Nodes = slices.Clone(dir.Nodes)
	dir.Swarms = slices.Clone(dir.Swarms)
	clone.dir.Store(&dir)
	return clone
}

// Restore returns the mailboxes to a result of Clone, and states that in the directory. No client may be running.
func (m *Mailboxes) Restore(backup *Mailboxes) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state = backup.state.Clone()
	m.state.Apply(statemachine.EncodeCommand(&statemachine.Floor{Stamp: stamp()}))
	dir := *m.Directory()
	dir.Params.SetRestoredAt(unixms.Of(time.Now()))
	m.configure(&dir, statemachine.NewView(&m.state).Config())
}

func stamp() statemachine.Stamp {
	now := unixms.Of(time.Now())
	return statemachine.Stamp{Time: now, Clock: now}
}

// ClusterFile returns the cluster file for clients.
func (m *Mailboxes) ClusterFile() *directory.ClusterFile { return m.file }

// Directory returns the cluster's only directory.
func (m *Mailboxes) Directory() *directory.Directory { return m.dir.Load() }

// Run waits for the end of ctx.
func (m *Mailboxes) Run(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// Now returns this machine's time.
func (m *Mailboxes) Now() time.Time { return time.Now() }

// Times returns this machine's time for every node.
func (m *Mailboxes) Times(context.Context, int, map[ident.NodeID]time.Time) (map[ident.NodeID]time.Time,
	error) {
	out := map[ident.NodeID]time.Time{}
	for _, n := range m.Directory().Nodes {
		out[n.ID] = time.Now()
	}
	return out, nil
}

// Elsewhere does nothing: all replicas are one.
func (m *Mailboxes) Elsewhere(ident.MailboxID, ...ident.NodeID) {}

// Probe returns nil.
func (m *Mailboxes) Probe(context.Context) error { return nil }

// Enroll fails: there are no guards here, and no roster.
func (m *Mailboxes) Enroll(context.Context, []byte) error { return errors.ErrUnsupported }

// AskGuard fails: there are no guards.
func (m *Mailboxes) AskGuard(context.Context, func(context.Context, ident.NodeID, grpc.ClientConnInterface) error, ...ident.NodeID) error {
	return errors.ErrUnsupported
}

// Standing fails: there is no roster.
func (m *Mailboxes) Standing(context.Context) (admission.Standing, error) {
	return admission.Standing{}, errors.ErrUnsupported
}

// SetCluster does nothing: there are no addresses.
func (m *Mailboxes) SetCluster(*directory.ClusterFile) {}

// Do executes a request. One that waits for a sequence number is retried until ctx ends, and then fails with
// Unavailable.
func (m *Mailboxes) Do(ctx context.Context, _ string, mailbox ident.MailboxID, request []byte,
	sign sign) (*envelope.Response, ident.Path, error) {
	nodes := m.Directory().Nodes
	path := ident.Path{nodes[0].ID, nodes[1].ID, nodes[2].ID}
	for ctx.Err() == nil {
		resp, moved, err := m.do(path[0], mailbox, request, sign)
		if err != nil || !slices.ContainsFunc(resp.Results,
			func(r envelope.Result) bool { return r.Err != nil && r.Err.Kind == fault.Unavailable }) {
			return resp, path, err
		}
		select {
		case <-moved:
		case <-ctx.Done():
		}
	}
	return nil, ident.Path{}, fault.Wrap(fault.Unavailable, "reach mailbox", ctx.Err())
}

// Ask executes a request once, as a replica that is not in besides. Errors: NotFound.
func (m *Mailboxes) Ask(_ context.Context, mailbox ident.MailboxID, request []byte, sign sign,
	besides ...ident.NodeID) (*envelope.Response, error) {
	for _, n := range m.Directory().Nodes {
		if !slices.Contains(besides, n.ID) {
			resp, _, err := m.do(n.ID, mailbox, request, sign)
			return resp, err
		}
	}
	return nil, fault.New(fault.NotFound, "ask another replica", "there are only %d", len(m.Directory().Nodes))
}

// do is one attempt. moved is closed when something happens to the mailbox after it.
func (m *Mailboxes) do(node ident.NodeID, mailbox ident.MailboxID, request []byte,
	sign sign) (resp *envelope.Response, moved <-chan struct{}, err error) {
	in, now := ingress(node, envelope.LabelRequest, request, sign)
	m.mu.Lock()
	defer m.mu.Unlock()
	if r, err := envelope.DecodeRequest(request); err == nil && r.ReadOnly() {
		m.tick()
		resp, _ = m.state.Read(in, r)
	} else {
		res := m.state.Apply(statemachine.EncodeCommand(&statemachine.Request{Stamp: now, Ingress: in}))
		if res.Response == nil {
			return nil, nil, fault.Wrap(fault.Internal, "apply request", res.Err)
		}
		resp = res.Response
		for _, e := range res.Events {
			if c := m.moved[e.Mailbox]; c != nil {
				close(c)
				delete(m.moved, e.Mailbox)
			}
		}
	}
	resp, err = envelope.DecodeResponse(resp.Encode()) // nobody shares bytes with the tables
	return resp, m.watch(mailbox), err
}

func ingress(node ident.NodeID, label string, b []byte, sign sign) (statemachine.Ingress,
	statemachine.Stamp) {
	now := stamp()
	return statemachine.Ingress{Node: node, Tag: tag, Signed: sign(node, tag, now.Time, label, b)}, now
}

// tick advances the swarm's clock before a read. A real leader does so when an envelope expires. It needs mu.
func (m *Mailboxes) tick() {
	if now := stamp(); now.Time > m.ticked {
		m.ticked = now.Time
		m.state.Apply(statemachine.EncodeCommand(&statemachine.Expire{Stamp: now, Max: 1}))
	}
}

// watch returns what is closed when something happens to a mailbox. It needs mu.
func (m *Mailboxes) watch(mailbox ident.MailboxID) <-chan struct{} {
	c := m.moved[mailbox]
	if c == nil {
		c = make(chan struct{})
		m.moved[mailbox] = c
	}
	return c
}

// Subscribe calls handle with each stored and each new envelope of a mailbox, in order, until ctx ends,
// handle fails or the key loses its rights.
func (m *Mailboxes) Subscribe(ctx context.Context, mailbox ident.MailboxID, build func() []byte, sign sign,
	handle func(envelope.Envelope) error) error {
	b := build()
	sub, err := envelope.DecodeSubscribe(b)
	if err != nil {
		return err
	}
	in, _ := ingress(m.Directory().Nodes[0].ID, envelope.LabelSubscribe, b, sign)
	verify := func(v *statemachine.View) *fault.Error { return v.VerifySubscribe(&in, sub) }
	for cursor := sub.Cursor; ; {
		page, moved, err := m.page(mailbox, sub, cursor, verify)
		if err != nil {
			return err
		}
		for _, e := range page.Envelopes {
			if err := handle(e); err != nil {
				return err
			}
		}
		cursor = max(cursor, page.Seq)
		verify = func(v *statemachine.View) *fault.Error { return v.StillAllowed(sub) }
		if page.More {
			continue
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, "subscribe", ctx.Err())
		}
	}
}

// page reads on in a subscription, if it may go on.
func (m *Mailboxes) page(mailbox ident.MailboxID, sub *envelope.Subscribe, after envelope.Seq,
	verify func(*statemachine.View) *fault.Error) (statemachine.Page, <-chan struct{}, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tick()
	v := statemachine.NewView(&m.state)
	if err := verify(v); err != nil {
		return statemachine.Page{}, nil, err
	}
	page, err := v.ReadAfter(mailbox, sub.Namespaces, after, 0, 0)
	if err != nil {
		return page, nil, err
	}
	for i := range page.Envelopes { // nobody shares bytes with the tables
		page.Envelopes[i].Body = append([]byte{}, page.Envelopes[i].Body...)
	}
	return page, m.watch(mailbox), nil
}

// Want sets the proof of work, in bits, that strangers need.
func (m *Mailboxes) Want(bits uint8) {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir := *m.Directory()
	dir.Params.StampDifficulty = bits
	m.dir.Store(&dir)
	v := statemachine.NewView(&m.state)
	config := v.Config()
	config.Stamp, config.Number, config.StampDifficulty = stamp(), config.Number+1, bits
	m.state.Apply(statemachine.EncodeCommand(&config))
}

// SetLimit changes one of directory.Limits. Errors: Invalid (the name or the value).
func (m *Mailboxes) SetLimit(name string, value uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	limit := directory.FindLimit(name)
	if limit == nil {
		return fault.New(fault.Invalid, "set limit", "%q is unknown", name)
	}
	dir := *m.Directory()
	old := dir.Params
	if err := limit.Set(&dir.Params, value); err != nil {
		return err
	}
	dir.IssuedAt = unixms.Of(time.Now())
	dir.Params = dir.Params.Replacing(old, dir.Protocol(), dir.IssuedAt)
	m.configure(&dir, statemachine.NewView(&m.state).Config())
	return nil
}

// configure publishes dir, and applies config with the limits of dir.
func (m *Mailboxes) configure(dir *directory.Directory, config statemachine.Config) {
	m.dir.Store(dir)
	config.Stamp, config.Number, config.QuotaBytes = stamp(), config.Number+1, dir.MailboxBytes()
	config.MemoryDays, config.IdleYears = uint16(dir.MemoryDays()), uint8(dir.Params.IdleYears())
	config.Files = statemachine.FileLimitsOf(dir)
	config.Contests, config.Repairs, config.Loss = true, true, statemachine.LossOf(dir)
	config.Names, config.NameStampBits = dir.Params.Names(), dir.Params.NameStampBits()
	m.state.Apply(statemachine.EncodeCommand(&config))
}

// Held returns the envelopes in a namespace of a mailbox, without checking access rights.
func (m *Mailboxes) Held(mailbox ident.MailboxID, ns envelope.Namespace) []envelope.Envelope {
	page, _, err := m.page(mailbox, &envelope.Subscribe{Namespaces: []envelope.Namespace{ns}}, 0,
		func(*statemachine.View) *fault.Error { return nil })
	if err != nil {
		return nil
	}
	return page.Envelopes
}
