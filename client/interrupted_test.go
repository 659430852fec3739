package client_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// These tests end a command of several steps at one of its requests. The user then repeats it, or merely runs another
// command. The profile runs nothing but these commands, so no background work can make up for a lost step.

// An operation is a command of several steps.
type operation struct {
	name string
	club bool   // it runs on a node that requires invitations, and otherwise on mailboxes
	by   string // the profile that runs it
	// pivot is the namespace of the store after which the operation cannot be taken back.
	pivot envelope.Namespace

	prepare func(*trial) // can be nil
	// An operation has either command, which gets a running client, or setUp, which makes the profile.
	command func(context.Context, *trial, *client.Client) error
	setUp   func(context.Context, *trial, client.Config) (*client.Client, error)
	// begun reports whether the profile shows the operation as made, so that its user would not repeat it. If it is nil, the
	// user always does.
	begun func(*trial, *client.Client) bool
	// refusal is the error with which a repetition may say that the operation is made already.
	refusal error
	// check tests the result. Other profiles may run, but not that of the operation.
	check func(*trial)
}

// An interruption says where and how a command ends, and what its user does next.
type interruption struct {
	request int  // counted from 1; 0: the operation's pivot
	arrives bool // the request takes effect, and only its response is lost
	killed  bool // otherwise the command times out
	repeats bool // otherwise the user first runs another command
}

func (i interruption) String() string {
	s := fmt.Sprint("request ", i.request)
	if i.request == 0 {
		s = "pivot"
	}
	for _, choice := range []struct {
		is      bool
		yes, no string
	}{{i.arrives, "arrives", "is lost"}, {i.killed, "kill", "timeout"}, {i.repeats, "repeat", "other command"}} {
		word := choice.no
		if choice.is {
			word = choice.yes
		}
		s += "," + word
	}
	return s
}

// TestOperationsSurviveAnInterruption interrupts each operation at its pivot.
func TestOperationsSurviveAnInterruption(t *testing.T) {
	testenv.Extended(t)
	forOperations(t, func(t *testing.T, s *scene, op operation) {
		ways := []interruption{{arrives: true, killed: true}, {arrives: true, repeats: true}}
		if op.club { // a node makes a trial cost three times as much
			ways = ways[:1]
		}
		for _, i := range ways {
			t.Run(i.String(), func(t *testing.T) {
				if !s.try(t, op, i) {
					t.Errorf("the operation stores nothing in namespace %v", op.pivot)
				}
			})
		}
	})
}

// TestOperationsSurviveEveryInterruption interrupts each operation at each of its requests. The seed picks one of the
// eight ways to do so.
func TestOperationsSurviveEveryInterruption(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	forOperations(t, func(t *testing.T, s *scene, op operation) {
		rng := testenv.Rand(t)
		for request, reached := 1, true; reached; request++ {
			way := rng.IntN(8)
			i := interruption{request: request, arrives: way&1 != 0, killed: way&2 != 0, repeats: way&4 != 0}
			reached = false
			t.Run(i.String(), func(t *testing.T) {
				defer func() { reached = reached || t.Failed() && request < maxRequests }()
				reached = s.try(t, op, i)
			})
		}
	})
}

// maxRequests is more than any operation needs. It ends the trials of one that fails without an interruption.
const maxRequests = 250

func forOperations(t *testing.T, f func(*testing.T, *scene, operation)) {
	onMailboxes := &scene{dir: t.TempDir()}
	inClub := &scene{dir: t.TempDir(), club: true}
	for _, op := range slices.Concat(accountOperations(), groupOperations(), otherOperations()) {
		t.Run(op.name, func(t *testing.T) {
			t.Parallel()
			s := onMailboxes
			if op.club {
				s = inClub
			}
			s.set(t)
			f(t, s, op)
		})
	}
}

// try runs an operation with an interruption, and reports whether the command got that far.
func (s *scene) try(t *testing.T, op operation, i interruption) (reached bool) {
	s.resume(t, func(tr *trial) {
		if op.prepare != nil {
			op.prepare(tr)
		}
		reached = tr.interrupt(op, i)
		if !reached {
			op.check(tr)
			return
		}
		if i.repeats || !tr.runAnother(op) {
			err := tr.perform(op, new(line))
			if err != nil && (op.refusal == nil || !errors.Is(err, op.refusal)) {
				tr.Fatalf("repeat: %v", err)
			}
			if err != nil { // a command that fails does not wait for other work
				tr.runAnother(op)
			}
		}
		op.check(tr)
	})
	return reached
}

// interrupt runs an operation on a line that fails, and reports whether it did fail.
func (tr *trial) interrupt(op operation, i interruption) (reached bool) {
	dir := tr.config(op.by).Dir
	atKill := filepath.Join(tr.TempDir(), "profile")
	l := &line{interruption: i, pivot: op.pivot, armed: true}
	l.onFailure = func() {
		if !i.killed {
			return
		}
		synctest.Wait() // no write is half done
		if err := swarmtest.CopyTree(atKill, dir); err != nil {
			tr.Error(err)
		}
		l.abort()
	}
	err := tr.perform(op, l)
	if !l.failed() {
		ok(tr, op.name, err)
		return false
	}
	if i.killed {
		must(tr, os.RemoveAll(dir))
		must(tr, swarmtest.CopyTree(dir, atKill))
	}
	return true
}

// commandTimeout is the timeout of a whole command.
const commandTimeout = 20 * time.Second

// perform runs an operation as a process does.
func (tr *trial) perform(op operation, l *line) error {
	ctx, cancel := context.WithTimeout(tr.Context(), commandTimeout)
	defer cancel()
	l.abort = cancel
	cfg := tr.config(op.by)
	cfg.SetNetwork(func(inner client.Network) client.Network { return lineNetwork{inner, l} })
	var c *client.Client
	var err error
	if op.setUp != nil {
		c, err = op.setUp(ctx, tr, cfg)
	} else {
		c, err = client.Open(cfg)
	}
	if err != nil {
		return err
	}
	d := run(tr, c, cfg)
	defer d.stop()
	if op.command != nil {
		if err := op.command(ctx, tr, c); err != nil {
			return err
		}
	}
	if c.CheckActive() == nil && c.Idle(ctx) == nil {
		c.Maintain(ctx)
	}
	return nil
}

// runAnother runs a command that only fetches mail, and reports whether the profile then shows op as made.
func (tr *trial) runAnother(op operation) (begun bool) {
	err := tr.perform(operation{by: op.by, command: func(ctx context.Context, _ *trial, c *client.Client) error {
		return c.SyncToHeads(ctx)
	}}, new(line))
	if op.setUp != nil && errors.Is(err, fault.NotFound) {
		return false // there is no account yet
	}
	if err != nil && !errors.Is(err, fault.Denied) {
		tr.Fatalf("another command: %v", err)
	}
	if op.begun == nil {
		return op.setUp != nil
	}
	tr.inspect(op.by, func(c *client.Client) { begun = op.begun(tr, c) })
	return begun
}

// A line connects a process to the cluster. Once it has failed, nothing passes in either direction.
type line struct {
	interruption
	armed     bool
	pivot     envelope.Namespace
	slow      ident.MailboxID // its requests take a second more
	onFailure func()
	abort     func() // ends the command at once

	mu       sync.Mutex
	requests int
	down     bool
}

// lineDelay lets a command end before background work for which it does not wait.
const lineDelay = 20 * time.Millisecond

func (l *line) failed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.down
}

// carry calls send, unless the line has failed. request is nil for a change of the roster.
func (l *line) carry(ctx context.Context, request []byte, send func() error) error {
	if err := retry.Sleep(ctx, lineDelay); err != nil {
		return fault.Wrap(fault.Unavailable, "send request", err)
	}
	l.mu.Lock()
	l.requests++
	wasDown := l.down
	fails := l.armed && !wasDown && (l.requests == l.request || l.request == 0 && storesIn(request, l.pivot))
	l.down = wasDown || fails
	l.mu.Unlock()
	if !wasDown && (!fails || l.arrives) {
		if err := send(); !l.failed() {
			return err
		}
	}
	if fails {
		l.onFailure()
	}
	<-ctx.Done()
	return fault.Wrap(fault.Unavailable, "send request", ctx.Err())
}

func storesIn(request []byte, ns envelope.Namespace) bool {
	r, err := envelope.DecodeRequest(request)
	return err == nil && slices.ContainsFunc(r.Ops, func(op envelope.Op) bool {
		put, ok := op.(envelope.Store)
		return ok && put.Namespace == ns
	})
}

type lineNetwork struct {
	client.Network
	line *line
}

func (n lineNetwork) Do(ctx context.Context, purpose string, mailbox ident.MailboxID, request []byte,
	sign client.SignFunc) (resp *envelope.Response, path ident.Path, err error) {
	if mailbox == n.line.slow {
		_ = retry.Sleep(ctx, time.Second) // carry reports the end of ctx
	}
	err = n.line.carry(ctx, request, func() (err error) {
		resp, path, err = n.Network.Do(ctx, purpose, mailbox, request, sign)
		return err
	})
	if err != nil {
		return nil, path, err
	}
	return resp, path, nil
}

func (n lineNetwork) Ask(ctx context.Context, mailbox ident.MailboxID, request []byte, sign client.SignFunc,
	besides ...ident.NodeID) (resp *envelope.Response, err error) {
	err = n.line.carry(ctx, request, func() (err error) {
		resp, err = n.Network.Ask(ctx, mailbox, request, sign, besides...)
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

func (n lineNetwork) Enroll(ctx context.Context, change []byte) error {
	return n.line.carry(ctx, nil, func() error { return n.Network.Enroll(ctx, change) })
}

func (n lineNetwork) Subscribe(ctx context.Context, mailbox ident.MailboxID, build func() []byte, sign client.SignFunc,
	handle func(envelope.Envelope) error) error {
	var err error
	if !n.line.failed() {
		err = n.Network.Subscribe(ctx, mailbox, build, sign, func(e envelope.Envelope) error {
			if n.line.failed() {
				return fault.Unavailable
			}
			return handle(e)
		})
	}
	if !n.line.failed() {
		return err
	}
	<-ctx.Done()
	return ctx.Err()
}
