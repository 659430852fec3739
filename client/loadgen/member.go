package loadgen

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// asked is the TTL of a join request, in seconds.
const asked = 24 * 3600

// member is one account in the group, with one online device. All members in this process share the group state
// that each device would hold: the memory of 1,000 copies says nothing about a device with one.
type member struct {
	*device
	self   ident.AccountID
	keys   *groups.Keys
	cursor envelope.Seq

	mu    sync.Mutex // guards state, which the admin uses both to commit and to follow
	state *groups.State

	fetched atomic.Pointer[fetched] // for the last new generation
}

// fetched is the size in bytes of the envelopes that a member read to get new keys.
type fetched struct{ commit, slot int }

func newMember(d *device) (*member, error) {
	account, _, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "make member", err)
	}
	m := &member{device: d}
	m.self[0] = ident.AccountType
	copy(m.self[1:], account)
	m.keys, err = groups.NewKeys(rand.Reader)
	return m, err
}

// credential returns a placeholder for the account's signature of its member keys, which nothing here checks.
func credential() []byte { return make([]byte, 64) }

// ask stores the request to join and returns its sequence number.
func (m *member) ask(ctx context.Context, in *groups.Invitation) (seq envelope.Seq, err error) {
	b, err := in.Request(m.self, m.keys, credential())
	if err != nil {
		return 0, err
	}
	res, _, err := m.do(ctx, in.RequestSigner().Signing(), envelope.Store{Namespace: envelope.GroupAsk,
		TTL: asked, Body: b})
	if err != nil {
		return 0, err
	}
	return res[0].Seq, nil
}

// enter fetches the log up to head and the member's slot, and builds its state from them.
func (m *member) enter(ctx context.Context, in *groups.Invitation, head envelope.Seq,
	sh *groups.Shared) error {
	key := in.ReadKey().Signing()
	log, seq, err := m.retrieve(ctx, key, envelope.GroupLog, 0, head)
	if err != nil {
		return err
	}
	ticket := m.keys.EntryKeys(in.Group, m.self)
	commits := make([][]byte, len(log))
	var at groups.Locator
	for i, e := range log {
		commits[i] = e.Body
		if l, ok := ticket.Locator(e.Body); ok {
			at = l
		}
	}
	slot, _, err := m.slot(ctx, key, at)
	if err != nil {
		return err
	}
	m.state, err = sh.Enter(m.net.Now(), m.net.Directory().Cluster, ticket, in, commits, slot)
	if err != nil {
		return err
	}
	index, _ := m.state.Head()
	for _, c := range commits[index:] {
		if err := m.state.Apply(m.net.Now(), c, nil); err != nil {
			return err
		}
	}
	m.cursor = seq
	return nil
}

// slot fetches the slot at a locator, and returns it with the size of its envelope.
func (m *member) slot(ctx context.Context, key account.Signer,
	at groups.Locator) (body []byte, size int, err error) {
	res, _, err := m.do(ctx, key, envelope.RetrieveKey{Namespace: envelope.GroupSlots, Key: at})
	if err != nil {
		return nil, 0, err
	}
	e := res[0].Envelopes[0]
	return e.Body, e.EncodedSize(), nil
}

// errRemoved means that a commit excluded the member.
var errRemoved = errors.New("removed from the group")

// follow applies the group's envelopes until ctx ends or the member is removed. It calls got with the number of
// each message, and with renewed for each new generation.
func (m *member) follow(ctx context.Context, got func(n uint64)) error {
	for {
		err := m.subscribe(ctx, m.readKey(), &m.cursor,
			func(e envelope.Envelope) error { return m.take(e, got) })
		switch {
		case ctx.Err() != nil:
			return nil
		case fault.KindOf(err) != fault.Stale:
			return err
		}
		switch err := m.renew(ctx, headOf(err)); {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, errRemoved):
			return nil
		case err != nil:
			return err
		}
		got(renewed)
	}
}

func (m *member) readKey() private.SigningKey {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.ReadKey().Signing()
}

// take applies one envelope.
func (m *member) take(e envelope.Envelope, got func(n uint64)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch e.Namespace {
	case envelope.GroupLog: // already applied if it started a generation
		return m.state.Apply(m.net.Now(), e.Body, nil)
	case envelope.GroupMail:
		msg, err := m.state.Open(e.Body)
		if err != nil {
			return err
		}
		if len(msg.Body) < MinGroupText {
			return fault.New(fault.Corrupt, "open message", "has %d bytes", len(msg.Body))
		}
		got(binary.BigEndian.Uint64(msg.Body))
	}
	return nil
}

// headOf returns the log head that a Stale error reports.
func headOf(err error) envelope.Seq {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return envelope.Seq(f.Head)
	}
	return 0
}

// renew applies the commits of new generations, whose keys later messages need.
func (m *member) renew(ctx context.Context, head envelope.Seq) error {
	key := m.readKey()
	log, _, err := m.retrieve(ctx, key, envelope.GroupLog, m.cursor, head)
	if err != nil {
		return err
	}
	var f fetched
	for _, e := range log {
		n, err := m.takeCommit(ctx, key, e.Body)
		if err != nil {
			return err
		}
		f.commit += e.EncodedSize()
		f.slot += n
	}
	m.fetched.Store(&f)
	return nil
}

// takeCommit applies a commit, fetching its slot if necessary, and returns the size of the slot.
func (m *member) takeCommit(ctx context.Context, key account.Signer, commit []byte) (size int, err error) {
	m.mu.Lock()
	at, must, err := m.state.Needs(commit)
	m.mu.Unlock()
	if err != nil {
		return 0, err
	}
	var slot []byte
	if must {
		slot, size, err = m.slot(ctx, key, at)
		if errors.Is(err, fault.NotFound) {
			return 0, errRemoved
		}
		if err != nil {
			return 0, err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return size, m.state.Apply(m.net.Now(), commit, slot)
}
