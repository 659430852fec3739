package model

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// Ageing takes ten seconds of a processor. So an opening that ends with "age" is played once in a process, and each script
// that begins with it continues a copy of the result.

// A template is a world at the end of such an opening. Nothing changes it.
type template struct {
	once    sync.Once
	cluster *swarmtest.Snapshot // nil if the opening has failed
	ledger  *model
	dir     string // has a profile for each device
}

var (
	templates   sync.Map // of *template, by the text of the opening
	templateDir string
)

func TestMain(m *testing.M) {
	var err error
	if templateDir, err = os.MkdirTemp("", "old"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(templateDir)
	m.Run()
}

// openingCommands are those whose records in the ledger copyLedger copies.
var openingCommands = []string{"account", "contacts", "link", "group", "add", "publish", "join", "sleep"}

// splitOpening returns the lines up to "age" if a template can stand for them, and the others.
func splitOpening(lines []line) (opening, rest []line) {
	for i, l := range lines {
		if l.String() == "age" {
			return lines[:i+1], lines[i+1:]
		}
		if slices.ContainsFunc(l, func(c command) bool { return c.mayFail || !slices.Contains(openingCommands, c.words[0]) }) {
			break
		}
	}
	return nil, lines
}

// playScript plays a script on a new model, and then story, which may be nil.
func playScript(t *testing.T, s script, lenient bool, story func(m *model)) outcome {
	t.Helper()
	opening, rest := splitOpening(s.lines)
	var from *template
	if opening != nil {
		from = templateOf(t, script{s.setup, opening}, lenient)
	}
	return withModelFrom(t, s.setup, from, func(m *model) {
		m.lenient = lenient
		m.play(rest...)
		if story != nil {
			story(m)
		}
	})
}

func templateOf(t *testing.T, opening script, lenient bool) *template {
	entry, _ := templates.LoadOrStore(opening.String(), new(template))
	p := entry.(*template)
	p.once.Do(func() {
		withModel(t, opening.setup, func(m *model) {
			m.lenient = lenient
			m.play(opening.lines...)
			p.save(m)
		})
	})
	if p.cluster == nil {
		t.Fatal("the opening has failed in another test")
	}
	return p
}

func (p *template) save(m *model) {
	var err error
	p.dir, err = os.MkdirTemp(templateDir, "")
	m.must("make a template", err)
	for _, d := range m.devices() {
		m.must("close "+d.name, d.shutDown())
		m.must("copy "+d.name, swarmtest.CopyTree(filepath.Join(p.dir, d.name), d.config.Dir))
	}
	m.noteConnections()
	p.ledger = m
	p.cluster = m.world.Snapshot(m.t, filepath.Join(p.dir, "cluster"))
}

// resume gives a new model the users of the template, and starts their devices.
func (p *template) resume(m *model) {
	m.copyLedger(p.ledger)
	for _, d := range m.devices() {
		m.must("copy "+d.name, swarmtest.CopyTree(d.config.Dir, filepath.Join(p.dir, d.name)))
		var err error
		d.Client, err = client.Open(d.config)
		m.must("open "+d.name, err)
		m.manage(d)
	}
	m.noteConnections()
	sleep(m, &call{duration: electionTime})
}

// copyLedger copies what openingCommands record.
func (m *model) copyLedger(from *model) {
	accountOf := func(a *account) *account {
		return find(m.accounts, func(b *account) bool { return a != nil && b.name == a.name })
	}
	deviceOf := func(d *device) *device {
		return find(m.devices(), func(e *device) bool { return d != nil && e.name == d.name })
	}
	m.played.lines = slices.Clone(from.played.lines)
	m.findings = slices.Clone(from.findings)
	for _, old := range from.accounts {
		a := newAccountNamed(old.name)
		a.id, a.phrase = old.id, old.phrase
		m.accounts = append(m.accounts, a)
		for _, e := range old.devices {
			d := m.newDevice(a, e.name)
			a.devices = append(a.devices, d)
			d.born = e.born
			d.parent, d.limitedBy, d.noHistory = deviceOf(e.parent), deviceOf(e.limitedBy), e.noHistory
			d.connected, d.online = slices.Clone(e.connected), slices.Clone(e.online)
		}
	}
	for _, old := range from.accounts {
		a := accountOf(old)
		for other := range maps.Keys(old.trusts) {
			a.trusts[accountOf(other)] = true
		}
		for _, w := range old.writes {
			w.by = deviceOf(w.by)
			a.writes = append(a.writes, w)
		}
	}
	for _, old := range from.groups {
		g := *old
		g.created.by = deviceOf(old.created.by)
		g.members = map[*account]*membership{}
		for a, s := range old.members {
			copied := *s
			copied.inviter, copied.joined.by = accountOf(s.inviter), deviceOf(s.joined.by)
			copied.certain, copied.possible = slices.Clone(s.certain), slices.Clone(s.possible)
			g.members[accountOf(a)] = &copied
		}
		m.groups = append(m.groups, &g)
	}
}
