package model

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/habit"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

const (
	linkDelay = 15 * time.Millisecond // lets operations of different devices overlap

	patience      = 3 * time.Minute  // for an operation while the device and all nodes are up
	faultPatience = 30 * time.Second // for one during a fault, which may well time out
	cancelGrace   = time.Minute      // for an operation to return after its context has ended
)

// errMissing marks a command that names something that does not exist or is in the wrong state.
var errMissing = errors.New("not available")

// A finding is a violation of a promise. Shrinking preserves its kind.
type finding struct {
	kind, detail string
	// The first of each that the detail names, or nil.
	message *message
	device  *device
	group   *group

	known string // the name of the known failure that explains it, or ""
}

func (m *model) newFinding(kind, format string, args ...any) finding {
	f := finding{kind: kind, detail: fmt.Sprintf(format, args...)}
	for _, arg := range args {
		switch subject := arg.(type) {
		case *message:
			f.message = cmp.Or(f.message, subject)
		case *device:
			f.device = cmp.Or(f.device, subject)
		case *group:
			f.group = cmp.Or(f.group, subject)
		}
	}
	f.known = m.explain(f)
	return f
}

func (f finding) String() string { return f.kind + ": " + f.detail }

// A model is a cluster with its users, and the ledger of their actions.
type model struct {
	t          *testing.T
	world      *swarmtest.World
	transcript *transcript

	// lenient skips commands with errMissing and lets all others fail, as random and shrunk histories need.
	lenient bool
	played  script // the commands that were not skipped

	accounts []*account
	groups   []*group
	messages []*message
	claimed  []string // usernames; looking up the others would only cost their slow hash
	journal  *journal
	faults   clusterFaults
	keep     time.Duration // the lowest keep-days so far

	timerSettings []timerSetting

	rollbacks []rollback
	ends      *hostile.Ends

	mu       sync.Mutex
	findings []finding
}

// An outcome is the result of playing a history.
type outcome struct {
	script   script
	findings []finding
	messages int
	log      string // empty without MODEL_OUT
}

// withModel runs story on a new cluster in fake time.
func withModel(t *testing.T, s setup, story func(m *model)) outcome {
	t.Helper()
	return withModelFrom(t, s, nil, story)
}

// withModelFrom is withModel in a copy of a template, unless that is nil.
func withModelFrom(t *testing.T, s setup, from *template, story func(m *model)) (out outcome) {
	t.Helper()
	var snapshot *swarmtest.Snapshot
	if from != nil {
		snapshot = from.cluster
	}
	log := newTranscript(t)
	// One swarm per cluster is the cheapest; on five nodes a second one separates the accounts.
	cfg := node.EmbeddedConfig{Nodes: s.nodes, Swarms: 1 + s.nodes/5, KeepDays: s.keepDays, Logger: log.logger("nodes")}
	ends := new(hostile.Ends)
	cfg.Storage = ends.Storage
	swarmtest.ResumeBubble(t, snapshot, cfg, func(t *testing.T, w *swarmtest.World) {
		w.Honest = true
		m := &model{t: t, world: w, transcript: log, journal: newJournal(), played: script{setup: s},
			keep: time.Duration(s.keepDays) * day, ends: ends}
		ends.Runs = m.nodeRuns
		w.Net.Shape(memnet.Quality{Delay: linkDelay})
		if from != nil {
			from.resume(m)
		} else {
			// The default proof of work for a username takes seconds of a processor.
			m.must("set the cost of usernames", w.SetLimit(t.Context(), "name-stamp-bits", 1))
		}
		defer func() {
			if t.Failed() {
				t.Logf("played so far:\n%s", m.played)
				saveHistory(t, m.played.String(), log.String())
			}
		}()
		story(m)
		out = outcome{script: m.played, findings: m.found(), messages: len(m.messages), log: log.String()}
	})
	return out
}

func (m *model) trace(format string, args ...any) {
	if w := m.transcript.output(tracing()); w != nil {
		fmt.Fprintf(w, "%s %s\n", time.Now().UTC().Format("Jan _2 15:04:05.000"), fmt.Sprintf(format, args...))
	}
}

func (m *model) report(kind, format string, args ...any) {
	m.record(m.newFinding(kind, format, args...))
}

func (m *model) record(f finding) {
	m.trace("FINDING %v", f)
	m.mu.Lock()
	defer m.mu.Unlock()
	if !slices.Contains(m.findings, f) {
		m.findings = append(m.findings, f)
	}
}

func (m *model) found() []finding {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.findings)
}

// must ends the test on an error that leaves nothing to judge.
func (m *model) must(what string, err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("%s: %v", what, err)
	}
}

func (m *model) play(lines ...line) {
	for _, l := range lines {
		m.played.lines = append(m.played.lines, nil)
		for _, c := range l {
			m.execute(c)
		}
		m.played.lines = filter(m.played.lines, func(l line) bool { return len(l) > 0 })
	}
}

func (m *model) playText(text string) {
	s, err := parseScript(text)
	m.must("parse script", err)
	m.play(s.lines...)
}

func (m *model) execute(cmd command) {
	act, c, err := m.resolve(cmd)
	if m.lenient && errors.Is(err, errMissing) {
		return
	}
	m.must(cmd.String(), err)
	current := &m.played.lines[len(m.played.lines)-1]
	*current = append(*current, cmd)

	m.trace("%v", cmd)
	if act.control != nil {
		act.control(m, c)
	} else {
		err = m.operateAs(useFor(act), cmd.String(), c.device, func(ctx context.Context) error { return act.operate(ctx, m, c) })
	}
	if err != nil {
		m.trace("    failed: %v", err)
		if !m.lenient && !cmd.mayFail {
			m.report("failed", "%v: %v", cmd, err)
		}
	}
	(*current)[len(*current)-1].mayFail = err != nil

	m.noteConnections()
	m.noteMemberships()
	m.noteUnblocking()
	m.pass(time.Millisecond) // gives each command its own timestamp
}

// resolve looks up the action and the arguments of a command.
func (m *model) resolve(cmd command) (*action, *call, error) {
	words := slices.Clone(cmd.words)
	if len(words) > 2 && words[0] == "expect" {
		// The name of an expectation surrounds its device.
		words = append([]string{"expect " + words[2], words[1]}, words[3:]...)
	}
	act := find(actions, func(a *action) bool { return a.name == words[0] })
	if act == nil {
		return nil, nil, errors.New("unknown command")
	}
	if len(words)-1 != len(act.params) {
		return nil, nil, fmt.Errorf("want the arguments %s", act.usage())
	}
	c := new(call)
	for i, p := range act.params {
		if err := p.parse(m, c, words[i+1]); err != nil {
			return nil, nil, fmt.Errorf("%s %q: %w", strings.ToLower(p.name), words[i+1], err)
		}
	}
	return act, c, nil
}

// operate runs an operation of d, or of a new device if d is nil, and reports it if it hangs or finds a bug.
func (m *model) operate(what string, d *device, operation func(context.Context) error) error {
	return m.operateAs(habit.Change, what, d, operation)
}

// operateAs is operate with the kind of command that carries the operation out if d only runs commands.
func (m *model) operateAs(use habit.Use, what string, d *device, operation func(context.Context) error) (err error) {
	if d != nil && d.isVisited() {
		release := m.holdVisit(d, use)
		defer func() { release(err) }()
	}
	undisturbed := m.faults.none() && (d == nil || d.connected.isOpen())
	timeout := faultPatience
	if undisturbed {
		timeout = patience
	}
	ctx, cancel := context.WithTimeout(m.t.Context(), timeout)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- operation(ctx) }()

	select {
	case err = <-done:
	case <-time.After(timeout + cancelGrace):
		m.t.Fatalf("hang: %s ignores the end of its context", what)
	}
	if err != nil && ctx.Err() != nil && undisturbed {
		m.report("hang", "%s did not return within %v: %v", what, timeout, err)
	}
	if errors.Is(err, client.ErrInternal) || errors.Is(err, client.ErrCorrupt) {
		m.report("internal-error", "%s: %v", what, err)
	}
	return err
}

// rejected reports whether an operation that returned err certainly has no effect.
func rejected(err error) bool {
	kinds := []error{client.ErrDenied, client.ErrNotFound, client.ErrInvalid, client.ErrExists}
	return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
}
