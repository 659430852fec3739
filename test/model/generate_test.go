package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
)

// A history describes a random history.
type history struct {
	seed  uint64
	steps int
	setup
	classes []string
	old     bool // its accounts and its first group are over a year old
}

// maxDraws bounds the search for an action that is possible, in case the classes allow none.
const maxDraws = 1000

// pauses follow the steps. Short ones let operations race, and long ones let them complete.
var pauses = []string{"10ms", "10ms", "200ms", "200ms", "1s", "2s", "2s", "7s"}

// opening gives every history accounts with one and two devices. B and C are strangers.
const opening = `
account A
account B
account C
contacts A1 B1
contacts A1 C1
link A1 A2 history
link B1 B2 history
sleep 10s`

const groupOpening = `
group A1 G1 %s
add A1 G1 B 0
add A1 G1 C 0
sleep 10s`

// classes returns the names of all classes of actions.
func classes() []string {
	all := names(actions, func(a *action) string { return a.class }, func(a *action) bool { return a.weight > 0 })
	slices.Sort(all)
	return slices.Compact(all)
}

func choose[T any](r *rand.Rand, all []T) T { return all[r.IntN(len(all))] }

// play generates the history while it plays it, because the possible actions depend on what devices show.
func (h history) play(t *testing.T) outcome {
	var bag []*action
	for _, a := range actions {
		if slices.Contains(h.classes, a.class) {
			bag = append(bag, slices.Repeat([]*action{a}, a.weight)...)
		}
	}
	text := opening
	if slices.Contains(h.classes, classGroups) || slices.Contains(h.classes, classMembers) {
		text += fmt.Sprintf(groupOpening, choose(rand.New(rand.NewPCG(h.seed, 0)), sortedKeys(forms)))
	}
	if h.old {
		text += "\nage"
	}
	s, err := parseScript(text)
	if err != nil {
		t.Fatal(err)
	}
	s.setup = h.setup
	return playScript(t, s, false, func(m *model) {
		m.lenient = true
		for step := range h.steps {
			// With a generator for each step, one that goes differently in a second run does not shift the rest.
			r := rand.New(rand.NewPCG(h.seed, uint64(step+1)))
			pause := command{words: []string{"sleep", choose(r, pauses)}}
			for range maxDraws {
				if c, ok := m.draw(r, choose(r, bag)); ok {
					m.play(line{c, pause})
					break
				}
			}
		}
		m.playText("check")
		if len(unknown(m.found())) == 0 {
			m.playText(m.epilogue(h.classes))
		}
	})
}

// epilogue returns a script for two situations that take longer than random steps leave them: removed devices listen
// after the keys have changed, and mail expires while one device of each account is off.
func (m *model) epilogue(classes []string) string {
	var steps []string
	write := func(from *device, to string) {
		steps = append(steps, fmt.Sprintf("try send %s %s last%d", from, to, len(steps)))
	}
	current := filter(m.devices(), func(d *device) bool { return !d.gone() })
	if m.hasRemovedDevice() {
		steps = append(steps, fmt.Sprint("sleep ", opportunity+rekeyTime))
		for _, g := range m.groups {
			if d := find(current, func(d *device) bool { return m.groupOn(d, g).Status == client.GroupJoined }); d != nil {
				write(d, g.name)
			}
		}
		steps = append(steps, "sleep 10s")
	}
	if slices.Contains(classes, classMonths) {
		for _, a := range m.accounts {
			sender := find(current, func(d *device) bool { return d.account != a })
			if devices := a.current(); len(devices) > 1 && sender != nil {
				steps = append(steps, "off "+devices[len(devices)-1].name)
				write(sender, a.name)
			}
		}
		steps = append(steps, "sleep 70s", fmt.Sprint("downtime ", m.keep+day))
		steps = append(steps, m.thievesEpilogue()...)
	}
	if len(steps) == 0 {
		return ""
	}
	return strings.Join(append(steps, "check"), "\n")
}

// draw chooses arguments for an action, and reports whether there are any that fit.
func (m *model) draw(r *rand.Rand, a *action) (command, bool) {
	cmd := command{words: []string{a.name}}
	c := new(call)
	for _, p := range a.params {
		candidates := p.candidates(m, c)
		if len(candidates) == 0 {
			return cmd, false
		}
		word := choose(r, candidates)
		m.must("draw "+a.name, p.parse(m, c, word))
		cmd.words = append(cmd.words, word)
	}
	return cmd, true
}
