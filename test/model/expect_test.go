package model

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
)

// expect reports a finding unless a script's expectation holds.
func (m *model) expect(holds bool, c *call, format string, args ...any) {
	if !holds {
		m.report("expectation", "line %d: %s %s", len(m.played.lines), c.device, fmt.Sprintf(format, args...))
	}
}

// expectValue requires the call's pattern to match all of got.
func (m *model) expectValue(c *call, what, got string) {
	c.pattern.Longest()
	match := c.pattern.FindStringIndex(got)
	m.expect(slices.Equal(match, []int{0, len(got)}), c, "%s: got %q, want %q", what, got, c.pattern)
}

func expectHas(m *model, c *call) {
	m.expect(m.observe(c.device).readable(c.message), c, "lacks %v", c.message)
}

func expectOpens(m *model, c *call) {
	s := m.observe(c.device).messages[c.message]
	if s == nil || len(s.files) == 0 {
		m.expect(false, c, "lacks the file of %v", c.message)
		return
	}
	got, err := m.open(c.device, c.message, s.files[0])
	m.expect(err == nil && got == c.message.file, c, "opens %v: got %q, %v", c.message, got, err)
}

func expectLacks(m *model, c *call) {
	m.expect(!m.observe(c.device).readable(c.message), c, "has %v", c.message)
}

func expectState(m *model, c *call) {
	got := "absent"
	if s := m.observe(c.device).messages[c.message]; s != nil {
		got = s.state.String()
	}
	m.expectValue(c, "state of "+c.message.label, got)
}

func expectField(m *model, c *call) {
	s := m.observe(c.device).messages[c.message]
	m.expect(s != nil, c, "lacks %v", c.message)
	if s != nil {
		m.expectValue(c, c.text+" of "+c.message.label, s.fields[c.text])
	}
}

func expectFact(m *model, c *call) { m.expectValue(c, c.text, m.observe(c.device).facts[c.text]) }

func expectWait(m *model, c *call) {
	got := ""
	if w := m.groupOn(c.device, c.group).AdminWait; w != nil {
		why := "away"
		if w.KeysLost {
			why = "keys-lost"
		}
		got = fmt.Sprintf("%s %dd", why, time.Until(w.TakeOverFrom).Round(day)/day)
	}
	m.expectValue(c, "wait of "+c.group.name, got)
}

func expectOrder(m *model, c *call) {
	var labels []string
	for _, x := range m.observe(c.device).order[c.peer.String()] {
		labels = append(labels, x.label)
	}
	m.expectValue(c, "messages of "+c.peer.String(), strings.Join(labels, " "))
}

func expectCause(m *model, c *call) {
	got := ""
	if s := m.observe(c.device).messages[c.message]; s != nil && fault.ReasonOf(s.cause) != nil {
		got = string(fault.ReasonOf(s.cause).ID)
	}
	m.expectValue(c, "cause of "+c.message.label, got)
}

func expectNotice(m *model, c *call) {
	got := m.journal.noticesOf(c.device)
	m.expect(slices.ContainsFunc(got, c.pattern.MatchString), c, "notices: got %q, want one with %q", got, c.pattern)
}

func expectNoNotice(m *model, c *call) {
	got := m.journal.noticesOf(c.device)
	m.expect(!slices.ContainsFunc(got, c.pattern.MatchString), c, "notices: got %q, want none with %q", got, c.pattern)
}

func expectOut(m *model, c *call) {
	err := c.device.CheckActive()
	m.expect(err != nil && c.pattern.MatchString(err.Error()), c, "is out: got %v, want an error with %q",
		err, c.pattern)
}

// show prints the view of a device, for writing and debugging scripts.
func show(m *model, c *call) { m.observe(c.device).print(m.t.Output(), c.device) }

func (v *view) print(w io.Writer, d *device) {
	fmt.Fprintf(w, "%s (out: %v)\n", d, v.out)
	for _, key := range sortedKeys(v.facts) {
		fmt.Fprintf(w, "    %s = %s\n", key, v.facts[key])
	}
	for _, conversation := range sortedKeys(v.order) {
		for _, x := range v.order[conversation] {
			if s := v.messages[x]; s != nil {
				fmt.Fprintf(w, "    %v: %v %v (cause: %v)\n", x, s.fields, s.state, s.cause)
			}
		}
	}
}
