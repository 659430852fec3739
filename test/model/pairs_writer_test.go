package model

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// settle gives every device that is online its opportunity.
const settle = "sleep 70s"

// A scriptWriter writes the script of a pair. It follows which devices exist and run, so that the steps after a
// disturbance name the right ones.
type scriptWriter struct {
	script
	remaining  []command // of the procedure
	tolerant   bool      // the remaining commands may fail
	opened     int       // see pair
	impossible bool      // the disturbance does not apply to the party

	devices   map[string][]string // the current ones, by account
	off       map[string]bool
	abandoned map[string]bool
	unmoved   map[string]bool   // accounts that a continued cluster does not have yet
	standIns  map[string]string // for lost devices
	labels    map[string]bool
	behind    string   // the device that has come to a continued cluster without the newest keys
	branch    []string // the devices that it has linked there
	recovered bool     // some account was
	blocked   bool     // some account was
	removed   bool     // some device was
}

func newScriptWriter(keepDays int) *scriptWriter {
	return &scriptWriter{
		script:    script{setup: setup{nodes: 1, keepDays: keepDays}},
		devices:   map[string][]string{},
		off:       map[string]bool{},
		abandoned: map[string]bool{},
		unmoved:   map[string]bool{},
		standIns:  map[string]string{},
		labels:    map[string]bool{},
	}
}

// accountOf returns the account of a device, or the account itself.
func accountOf(name string) string { return name[:1] }

// contactOf returns the account to which a device writes directly.
func contactOf(device string) string {
	if accountOf(device) == "A" {
		return "B"
	}
	return "A"
}

func mustParseLine(text string) line {
	l, err := parseLine(text)
	if err != nil {
		panic(fmt.Sprintf("parse %q: %v", text, err))
	}
	return l
}

// write adds a line.
func (w *scriptWriter) write(format string, args ...any) {
	w.add(mustParseLine(fmt.Sprintf(format, args...)))
}

// add adds a line, without the commands that would have no effect.
func (w *scriptWriter) add(l line) {
	var kept line
	for _, c := range l {
		if w.hasEffect(c) {
			w.follow(c)
			kept = append(kept, c)
		} else if c.words[0] == "link" && w.abandoned[c.words[1]] {
			w.impossible = true // the remaining steps need the new device
		}
	}
	if len(kept) > 0 {
		w.lines = append(w.lines, kept)
	}
}

func (w *scriptWriter) hasEffect(c command) bool {
	if len(c.words) < 2 {
		return true
	}
	actor := c.words[1]
	if devices, known := w.devices[accountOf(actor)]; known && len(devices) == 0 {
		return false // its account is deleted
	}
	if w.abandoned[actor] {
		return false
	}
	switch c.words[0] {
	case "on":
		return w.off[actor]
	case "off":
		return !w.off[actor]
	case "revoke":
		return actor != c.words[2] // one of the two was lost, and the other stands in for it
	}
	return true
}

// follow notes the effect of a command.
func (w *scriptWriter) follow(c command) {
	args := c.words[1:]
	switch c.words[0] {
	case "account":
		w.devices[args[0]] = []string{args[0] + "1"}
	case "link", "relink":
		linked := args[1]
		if c.words[0] == "relink" {
			linked = args[2]
		}
		w.devices[accountOf(linked)] = append(w.devices[accountOf(linked)], linked)
		if args[0] == w.behind {
			w.branch = append(w.branch, linked)
		}
	case "reckless":
		w.behind = args[0]
	case "heed":
		if len(w.branch) > 0 { // only the phrase helps, and it removes the devices of the lost cluster
			w.devices[accountOf(w.behind)] = append(w.branch, w.behind)
		}
	case "revoke", "expel":
		a := accountOf(args[1])
		w.devices[a] = filter(w.devices[a], func(d string) bool { return d != args[1] })
		w.removed = true
	case "continue":
		for a, devices := range w.devices {
			w.unmoved[a] = !slices.ContainsFunc(devices, func(d string) bool { return !w.off[d] })
		}
	case "recover":
		if w.unmoved[args[0]] { // with its cluster and all its devices, an account is gone
			w.impossible = true
		}
		w.devices[args[0]] = []string{args[1]}
		w.recovered, w.removed = true, true
	case "return":
		w.devices[accountOf(args[1])] = []string{args[1]}
	case "delete-account":
		w.devices[accountOf(args[0])] = nil
	case "on", "off":
		w.off[args[0]] = c.words[0] == "off"
		if !w.off[args[0]] {
			delete(w.unmoved, accountOf(args[0]))
		}
	case "abandon":
		w.abandoned[args[0]] = true
		w.off[args[0]] = true
	case "block":
		w.blocked = true
	case "check":
		clear(w.off)
	case "send":
		w.labels[args[2]] = true
	}
}

// visit adds commands for which a device must be online, and leaves it on or off as it was.
func (w *scriptWriter) visit(device, format string, args ...any) {
	wasOff := w.off[device]
	if wasOff {
		w.write("on %s; sleep 10s", device)
		w.tolerant = true // the procedure may depend on its absence
	}
	w.write(format+"; "+settle, args...)
	if wasOff {
		w.write("off %s", device)
	}
}

// pass lets time pass, and then the devices that are on catch up.
func (w *scriptWriter) pass(d time.Duration) {
	if d > 0 {
		w.write("downtime %dh; %s", d/time.Hour, settle)
	}
}

// untilNeeded returns how many of the remaining commands can be played without a device.
func (w *scriptWriter) untilNeeded(device string) int {
	needs := func(c command) bool { return c.words[0] != "off" && c.words[1] == device }
	if i := slices.IndexFunc(w.remaining, needs); i >= 0 {
		return i
	}
	return len(w.remaining)
}

// proceed adds the next n of the remaining commands.
func (w *scriptWriter) proceed(n int) {
	var l line
	for _, c := range w.remaining[:n] {
		c.words = slices.Clone(c.words)
		for i, word := range c.words {
			if standIn, ok := w.standIns[word]; ok {
				c.words[i] = standIn
			}
		}
		c.mayFail = c.mayFail || w.tolerant && isOperation(c)
		l = append(l, c)
	}
	w.remaining = w.remaining[n:]
	w.add(l)
}

func isOperation(c command) bool {
	return slices.ContainsFunc(actions, func(a *action) bool { return a.name == c.words[0] && a.operate != nil })
}

func downtimeOf(commands []command) (total time.Duration) {
	for _, c := range commands {
		if c.words[0] == "downtime" {
			d, _ := parseDuration(c.words[1]) // the interpreter reports an invalid one
			total += d
		}
	}
	return total
}

// open writes the accounts, the group and the messages with which a procedure begins.
func (w *scriptWriter) open(p procedure) {
	w.write("account A; account B; contacts A1 B1; group A1 G1 %s; add A1 G1 B 0; sleep 10s", p.form)
	if p.third != "" {
		w.write("account C; contacts A1 C1")
	}
	if p.third == asMember {
		w.write("add A1 G1 C 0; sleep 10s")
	}
	w.opened = len(w.lines)
	if p.third != "" {
		w.write("send C1 A c-direct")
	}
	if p.third == asMember {
		w.write("send C1 G1 c-group")
	}
	if p.devices != "" {
		w.write("%s; sleep 10s", p.devices)
	}
	w.write("send A1 B a-direct; send A1 G1 a-group; send B1 A b-direct; send B1 G1 b-group")
	w.write("file B1 A photo; send A1 B regret; send A1 G1 regret-all; sleep 10s")
}

// probe writes the end of a script: everybody writes, and an account that has a backup relies on it.
func (w *scriptWriter) probe(p procedure) {
	for _, a := range sortedKeys(w.devices) {
		for _, d := range w.devices[a] {
			w.write("on %s", d)
		}
	}
	if w.recovered {
		w.write("%s; downtime 73h", settle)
	}
	if w.removed {
		w.write("sleep %v", opportunity+rekeyTime)
	} else {
		w.write(settle)
	}
	for _, a := range sortedKeys(w.devices) {
		for _, d := range w.devices[a] {
			label := "probe-" + strings.ToLower(d)
			direct := "send"
			if w.blocked || len(w.devices[contactOf(d)]) == 0 {
				direct = "try send"
			}
			w.write("try send %s G1 %s-all; %s %[1]s %[4]s %[2]s", d, label, direct, contactOf(d))
		}
	}
	w.write("%s; check", settle)

	devices := filter(w.devices[p.backup], func(d string) bool { return !w.abandoned[d] })
	if len(devices) == 0 {
		return
	}
	w.write("downtime 9h; %s; backed-up %s", settle, devices[0])
	w.write("recover %s %s; %s", p.backup, p.backup+probingDevice, settle)
	if admins := w.devices["A"]; len(admins) > 0 {
		w.write("try approve %s G1 %s", admins[0], p.backup)
	}
	w.write("%s; check", settle)
}
