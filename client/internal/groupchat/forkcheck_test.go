package groupchat

import (
	"context"
	"crypto/rand"
	"os"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// liar is a network whose storage nodes lie to one client about one mailbox: what they push and what they
// answer passes the lie.
type liar struct {
	core.Network
	mu      sync.Mutex
	mailbox ident.MailboxID
	pushed  lie
	read    lie
	alone   bool // one node lies, and the others do not
}

// lie says what is shown instead of an envelope; false: nothing.
type lie func(envelope.Envelope) (envelope.Envelope, bool)

func honest(e envelope.Envelope) (envelope.Envelope, bool) { return e, true }

// tell makes the nodes lie from now on.
func (l *liar) tell(mailbox ident.MailboxID, pushed, read lie) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mailbox, l.pushed, l.read = mailbox, pushed, read
}

func (l *liar) lies(m ident.MailboxID) (pushed, read lie) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m != l.mailbox || l.pushed == nil {
		return honest, honest
	}
	return l.pushed, l.read
}

func (l *liar) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign core.SignFunc,
	handle func(envelope.Envelope) error) error {
	return l.Network.Subscribe(ctx, m, build, sign, func(e envelope.Envelope) error {
		pushed, _ := l.lies(m)
		e, shown := pushed(e)
		if !shown {
			return nil
		}
		return handle(e)
	})
}

func (l *liar) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign core.SignFunc) (*envelope.Response, ident.Path, error) {
	resp, path, err := l.Network.Do(ctx, purpose, m, b, sign)
	if err != nil {
		return nil, path, err
	}
	_, read := l.lies(m)
	for i := range resp.Results {
		all := resp.Results[i].Envelopes
		var shown []envelope.Envelope
		for _, e := range all {
			if e, ok := read(e); ok {
				shown = append(shown, e)
			}
		}
		resp.Results[i].Envelopes = shown
		if len(all) == 1 && len(shown) == 0 && all[0].Namespace == envelope.GroupSlots {
			return nil, path, fault.New(fault.NotFound, "retrieve", "no envelope of that key")
		}
	}
	return resp, path, nil
}

// Elsewhere finds an honest node, if it is one node that lies.
func (l *liar) Elsewhere(m ident.MailboxID, doubted ...ident.NodeID) {
	if l.alone {
		l.tell(m, honest, honest)
	}
	l.Network.Elsewhere(m, doubted...)
}

// deceived is a group of Alice, its admin, and Bob, whose nodes lie.
type deceived struct {
	alice, bob *device
	liar       *liar
	id         ident.GroupID
	mailbox    ident.MailboxID
}

func deceive(t *testing.T, m *clustertest.Mailboxes) *deceived {
	t.Helper()
	d := &deceived{liar: &liar{}, alice: create(t, m)}
	cfg := configure(t, m)
	cfg.wrap = func(inner core.Network) core.Network {
		d.liar.Network = inner
		return d.liar
	}
	d.bob = createWith(t, cfg)
	approve(t, d.alice, d.bob)
	d.bob.call(t, d.alice.id(), "Alice")
	d.id = d.alice.group(t, "Friends").ID
	d.alice.add(t, d.id, d.bob)
	d.bob.in(t, d.id, "Bob is in", members(2))
	var err error
	d.mailbox, err = account.GroupMailboxOf(d.id, m.ClusterFile().ID)
	ok(t, "find mailbox", err)
	d.alice.say(t, d.id, "before the lie")
	d.bob.message(t, "before the lie")
	return d
}

func (d *deceived) rename(t *testing.T, name string) {
	t.Helper()
	ok(t, "rename", d.alice.SetInfo(patient(t), d.id, Info{Name: &name}))
}

// noticed waits until Bob was told, once, and his client says so of the group.
func (d *deceived) noticed(t *testing.T) {
	t.Helper()
	d.bob.next(t, "warning", func(f core.Event) bool { return f.Kind == core.EventNotice })
	d.bob.in(t, d.id, "warning", func(g View) bool { return g.Warning != "" })
}

func without(ns envelope.Namespace) lie {
	return func(e envelope.Envelope) (envelope.Envelope, bool) { return e, e.Namespace != ns }
}

func TestWithheldCommitsAreFetchedFromOtherReplicas(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		d := deceive(t, m)
		d.liar.tell(d.mailbox, without(envelope.GroupLog), honest)
		d.rename(t, "Better friends")
		d.alice.say(t, d.id, "after the rename")
		d.bob.message(t, "after the rename")
		d.bob.in(t, d.id, "the rename", func(g View) bool {
			return g.Name == "Better friends" &&
				g.Warning == ""
		})
	})
}

// TestWithheldCommitIsFound by a member that nobody writes to in words: a message without a body is enough.
func TestWithheldCommitIsFound(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		d := deceive(t, m)
		ok(t, "say", d.alice.sayAtOnce(patient(t), d.id, nil))
		d.bob.sync(t)
		if g := d.bob.in(t, d.id, "joined", members(2)); g.Warning != "" {
			t.Fatalf("warned without a cause: %s", g.Warning)
		}
		d.liar.tell(d.mailbox, without(envelope.GroupLog), honest)
		d.rename(t, "orchestra")
		ok(t, "say", d.alice.sayAtOnce(patient(t), d.id, nil))
		d.bob.in(t, d.id, "the commit comes from another node",
			func(g View) bool { return g.Name == "orchestra" })
	})
}

func TestWithheldGenerationIsFetchedFromOtherReplicas(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		d := deceive(t, m)
		d.liar.tell(d.mailbox, without(envelope.GroupLog), honest)
		if err := d.alice.Rekey(patient(t), d.id); err != nil {
			t.Fatal(err)
		}
		d.alice.say(t, d.id, "with new keys")
		d.bob.message(t, "with new keys")
		d.bob.in(t, d.id, "the generation", func(g View) bool { return g.Generation == 2 && g.Warning == "" })
	})
}

func TestWithheldCommitsAreNoticed(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		d := deceive(t, m)
		d.liar.tell(d.mailbox, without(envelope.GroupLog), without(envelope.GroupLog))
		d.rename(t, "Better friends")
		d.alice.say(t, d.id, "after the rename")
		d.noticed(t)
		d.bob.message(t, "after the rename")
		d.bob.in(t, d.id, "who says so", func(g View) bool { return strings.Contains(g.Warning, "Alice") })
	})
}

// TestMemberThatClaimsAnotherLogIsAtFault: nobody but it has the commit that its messages speak of.
func TestMemberThatClaimsAnotherLogIsAtFault(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		d := deceive(t, m)
		commit := d.otherCommit(t)
		for _, text := range []string{"you all miss something", "believe me"} {
			d.alice.sayAhead(patient(t), t, d.id, commit, text)
		}
		d.bob.message(t, "you all miss something")
		d.bob.message(t, "believe me")
		if g, err := d.bob.View(patient(t), d.id); err != nil || g.Warning != "" {
			t.Errorf("got warning %q, %v, want none: the nodes agree", g.Warning, err)
		}
		if n := d.bob.doubted(d.id); n != 1 {
			t.Errorf("got %d members at fault, want Alice", n)
		}
	})
}

func TestWithheldMessageComesFromOthers(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		d := deceive(t, m)
		d.bob.sync(t)
		hidden := false
		d.liar.tell(d.mailbox, func(e envelope.Envelope) (envelope.Envelope, bool) {
			if e.Namespace == envelope.GroupMail && !hidden {
				hidden = true
				return e, false
			}
			return e, true
		}, honest)
		d.alice.say(t, d.id, "nobody tells Bob")
		d.alice.say(t, d.id, "but he has this")
		d.bob.message(t, "but he has this")
		d.bob.message(t, "nobody tells Bob")
	})
}

// TestForkedLogIsNoticed lets an admin and the nodes conspire: Bob is shown a commit that the admin signed,
// in the place of the one that all others have.
func TestForkedLogIsNoticed(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		d := deceive(t, m)
		fork := d.otherCommit(t)
		d.liar.tell(d.mailbox, func(e envelope.Envelope) (envelope.Envelope, bool) {
			if e.Namespace == envelope.GroupLog {
				e.Body = fork
			}
			return e, true
		}, honest)
		d.rename(t, "What all but Bob see")
		d.bob.in(t, d.id, "the fork", func(g View) bool { return g.Name == "What only Bob sees" })
		d.alice.say(t, d.id, "what do you see?")
		d.noticed(t)
	})
}

// otherCommit returns a commit that would follow the newest one, made by a copy of Alice's device.
func (d *deceived) otherCommit(t *testing.T) []byte {
	t.Helper()
	d.alice.idle(t)
	d.alice.stop()
	cfg := *d.alice.cfg
	cfg.dir = t.TempDir()
	ok(t, "copy profile", os.CopyFS(cfg.dir, os.DirFS(d.alice.cfg.dir)))
	caught := make(chan []byte, 1)
	cfg.wrap = func(inner core.Network) core.Network { return &catching{inner, d.mailbox, caught} }
	twin := cfg.open(t)
	ctx, stop := context.WithCancel(patient(t))
	ended := make(chan error, 1)
	go func() {
		name := "What only Bob sees"
		ended <- twin.SetInfo(ctx, d.id, Info{Name: &name})
	}()
	var commit []byte
	select {
	case commit = <-caught:
	case err := <-ended:
		t.Fatalf("the twin's change ended before it was stored: %v", err)
	}
	stop()
	<-ended
	twin.stop()
	d.alice = d.alice.reopen(t)
	return commit
}

// catching is a network that hands commits over instead of storing them, and stores nothing else either.
type catching struct {
	core.Network
	mailbox ident.MailboxID
	commits chan []byte
}

func (n *catching) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign core.SignFunc) (*envelope.Response, ident.Path, error) {
	r, err := envelope.DecodeRequest(b)
	if err != nil {
		return nil, ident.Path{}, err
	}
	for _, op := range r.Ops {
		put, ok := op.(envelope.Store)
		if !ok {
			continue
		}
		if m == n.mailbox && put.Namespace == envelope.GroupLog {
			select {
			case n.commits <- put.Body:
			default:
			}
		}
		return nil, ident.Path{}, fault.New(fault.Unavailable, "test", "nothing is stored")
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

func TestOneNodeCannotMakeAMemberBelieveThatItWasRemoved(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		d := deceive(t, m)
		d.liar.alone = true
		d.liar.tell(d.mailbox, honest, without(envelope.GroupSlots))
		if err := d.alice.Rekey(patient(t), d.id); err != nil {
			t.Fatal(err)
		}
		d.bob.in(t, d.id, "Bob stays", func(g View) bool { return g.Status == Joined && g.Generation == 2 })
		d.alice.say(t, d.id, "with new keys")
		d.bob.message(t, "with new keys")
	})
}

// sayAhead writes to a group as if a commit were in its log that no node has.
func (d *device) sayAhead(ctx context.Context, t testing.TB, id ident.GroupID, commit []byte, text string) {
	t.Helper()
	var s *groups.State
	err := d.core.View(func(tx *store.Tx) error {
		g, err := d.member.Get(tx, id)
		if err == nil {
			s = g.State.Clone()
		}
		return err
	})
	if err == nil {
		err = s.Apply(d.core.Net.Now(), commit, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	body, err := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Text{Text: &bodyv1.Text{Text: text}}})
	if err != nil {
		t.Fatal(err)
	}
	var mid ident.MessageID
	rand.Reader.Read(mid[:])
	blob, err := s.Seal(rand.Reader, d.core.Net.Now(), mid, body)
	if err != nil {
		t.Fatal(err)
	}
	put := envelope.Store{Namespace: envelope.GroupMail, TTL: 3600, Body: blob}
	if _, _, err := d.member.Request(ctx, id, member.SeedKey{Seed: s.WriteKey()}, put); err != nil {
		t.Fatal(err)
	}
}

// doubted counts the members of a group that were found at fault.
func (d *device) doubted(id ident.GroupID) (n int) {
	d.core.View(func(tx *store.Tx) error {
		for _, e := range tx.GroupTasks() {
			if e.Group == id && strings.HasPrefix(e.Kind, markerDoubted.Kind) {
				n++
			}
		}
		return nil
	})
	return n
}
