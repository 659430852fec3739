package model

import (
	"errors"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const soundHistory = `
account A; account B; account C; contacts A1 B1; contacts A1 C1
link A1 A2 history; link B1 B2 history; revoke B1 B2
group A1 G1 shared; add A1 G1 B 0; add A1 G1 C 0; sleep 20s
remove A1 G1 C; sleep 6m
send A1 B first; send A1 B second; send B1 A deleted; send A1 G1 grouped; sleep 10s
edit A1 second edited; delete A1 deleted; set A1 typing off
check`

// A scene gives a test of the oracle the views by name.
type scene struct{ *oracle }

func (s scene) view(name string) *view { return s.views[s.deviceNamed(name)] }

func (s scene) shown(name, label string) *shown { return s.view(name).messages[s.messageNamed(label)] }

func (s scene) drop(name, label string) { delete(s.view(name).messages, s.messageNamed(label)) }

func (s scene) copy(label, from, to string) {
	s.view(to).messages[s.messageNamed(label)] = s.shown(from, label)
}

func (s scene) changeGroup(name string, change func(*client.Group)) {
	g := s.view(name).groups[s.groups[0]]
	change(&g)
	s.view(name).groups[s.groups[0]] = g
}

// falsifications alter the views of soundHistory as a faulty product would, by the finding that must result.
var falsifications = map[string]func(s scene){
	"lost": func(s scene) {
		s.drop("B1", "first")
		delete(s.journal.shown, sighting{s.deviceNamed("B1"), s.messageNamed("first").id})
	},
	"vanished":          func(s scene) { s.drop("B1", "grouped") },
	"leak":              func(s scene) { s.copy("first", "B1", "C1") },
	"leak-group":        func(s scene) { s.copy("grouped", "B1", "C1") },
	"undeleted":         func(s scene) { s.copy("deleted", "B1", "A2") },
	"duplicate":         func(s scene) { s.view("B1").order["A"] = slices.Repeat(s.view("B1").order["A"], 2) },
	"diverged-message":  func(s scene) { s.drop("A2", "grouped") },
	"diverged-order":    func(s scene) { slices.Reverse(s.view("A2").order["B"]) },
	"diverged-state":    func(s scene) { s.shown("A2", "first").state = client.StateStored },
	"diverged-content":  func(s scene) { s.shown("A2", "first").fields[fieldPinned] = yes },
	"diverged-unread":   func(s scene) { s.view("A2").facts[factUnread+"B"] = "7" },
	"diverged-hidden":   func(s scene) { s.view("A2").facts["hidden B"] = yes },
	"forgotten-setting": func(s scene) { s.view("A1").facts[factSetting+"typing"] = yes },
	"false-result":      func(s scene) { s.shown("B1", "second").fields[fieldResult] = "closed A=1" },
	"wrong-text":        func(s scene) { s.shown("B1", "second").fields[fieldText] = "second" },
	"accounts-disagree": func(s scene) { s.shown("B1", "first").fields[fieldPinned] = yes },
	"stuck":             func(s scene) { s.shown("A1", "first").state = client.StateQueued },
	"false-failure":     func(s scene) { s.shown("A1", "first").state = client.StateFailed },
	"false-read":        func(s scene) { s.shown("A1", "first").state = client.StateRead },
	"false-mention":     func(s scene) { s.shown("B1", "grouped").toAll = true },
	"false-reader": func(s scene) {
		s.shown("A1", "grouped").readers = []client.Reader{{Account: s.deviceNamed("B1").account.id}}
	},
	"leak-pin":                   func(s scene) { s.view("C1").passed[s.messageNamed("grouped")] = s.deviceNamed("A1").account.id },
	"false-unread-count":         func(s scene) { delete(s.view("B1").facts, factUnread+"A") },
	"removed-device-reads":       func(s scene) { s.copy("first", "B1", "B2") },
	"removed-device-reads-group": func(s scene) { s.copy("grouped", "B1", "B2") },
	"standing":                   func(s scene) { s.view("A2").out = errors.New("revoked") },
	"wrong-posting":              func(s scene) { s.changeGroup("B1", func(g *client.Group) { g.AdminsOnly = true }) },
	"wrong-folding":              func(s scene) { s.shown("B1", "grouped").folded = true },
	"folding-differs":            func(s scene) { s.shown("A2", "grouped").folded = true },
	"folded-unread":              func(s scene) { s.shown("B1", "grouped").folded = true },
	"group-fork":                 func(s scene) { s.changeGroup("B1", func(g *client.Group) { g.Commits++ }) },
	"group-limbo":                func(s scene) { s.changeGroup("B1", func(g *client.Group) { g.Status = client.GroupRemoved }) },
	"request-lost":               func(s scene) { s.changeGroup("C1", func(g *client.Group) { g.Status = client.GroupWaiting }) },
	"group-without-admin": func(s scene) {
		for _, name := range []string{"A1", "A2"} {
			s.changeGroup(name, func(g *client.Group) { g.Status = client.GroupReturning })
		}
	},
	"timer-lost":     func(s scene) { s.messageNamed("first").agreedTimer = day },
	"group-intruder": func(s scene) { s.changeGroup("C1", func(g *client.Group) { g.Status = client.GroupJoined }) },
}

func hasKind(findings []finding, kind string) bool {
	return slices.ContainsFunc(findings, func(f finding) bool { return f.kind == kind })
}

func TestOracleRejectsFalsifiedViews(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	out := withModel(t, shortSetup, func(m *model) {
		m.playText(soundHistory)
		for _, kind := range sortedKeys(falsifications) {
			o := m.newOracle()
			falsifications[kind](scene{o})
			if got := o.judge(); !hasKind(got, kind) {
				m.t.Errorf("got %v, want a finding of the kind %s", got, kind)
			}
			m.messageNamed("first").agreedTimer = 0 // the views are new each time, but the ledger is not
		}
	})
	if len(out.findings) > 0 {
		t.Errorf("before any falsification: got %v, want no finding", out.findings)
	}
}

// The scheduling device could fetch the copy, so the removal of the sender is no excuse.
func TestOracleRequiresAScheduledMessageThatASiblingSent(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	out := withModel(t, shortSetup, func(m *model) {
		m.playText(`account A; account B; contacts A1 B1; link A1 A2 history; sleep 10s
schedule A2 B m1 20s; sleep 2s; off A2; sleep 4m
on A2; sleep 2m; revoke A2 A1; check`)
		s := scene{m.newOracle()}
		s.drop("A2", "m1")
		delete(s.journal.shown, sighting{s.deviceNamed("A2"), s.messageNamed("m1").id})
		if got := s.judge(); !hasKind(got, "lost") {
			m.t.Errorf("got %v, want a finding of the kind lost", got)
		}
	})
	if len(out.findings) > 0 {
		t.Errorf("before the falsification: got %v, want no finding", out.findings)
	}
}

// The client is used behind the ledger's back, so the devices really lose a message and leak another.
func TestCheckFindsTamperedProfiles(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	out := withModel(t, shortSetup, func(m *model) {
		m.playText("account A; account B; account C; contacts A1 B1; send A1 B lost; send A1 B secret; sleep 10s")
		ctx, b := m.t.Context(), m.deviceNamed("B1")
		_, err := b.Message(m.messageNamed("lost").ref()).Delete(ctx)
		m.must("delete", err)
		_, err = b.Send(ctx, m.accountNamed("C").id, client.Outgoing{ID: m.messageNamed("secret").id, Text: "secret"})
		m.must("leak", err)
		m.playText("check")
	})
	for _, kind := range []string{"vanished", "leak"} {
		if !hasKind(out.findings, kind) {
			t.Errorf("got %v, want a finding of the kind %s", out.findings, kind)
		}
	}
}
