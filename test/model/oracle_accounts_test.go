package model

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// judgeAccount requires the devices of a to show the same, and to keep what their user set.
func (o *oracle) judgeAccount(a *account) {
	devices := o.devicesOf(a)
	for i, d := range devices {
		o.judgeListing(d)
		o.judgeUnread(d)
		for _, sibling := range devices[:i] {
			o.compareSiblings(sibling, d)
		}
	}
	settled := settledValues(a.writes)
	for _, key := range sortedKeys(settled) {
		w := settled[key]
		// The name that an account is created with is stored before Create returns.
		if writeLimit(w.by, w.at) != noLimit && w.value != a.name {
			continue
		}
		for _, d := range devices {
			if got := o.views[d].facts[key]; got != w.value {
				o.fail("forgotten-"+firstWord(key), "%s on %s: got %q, want %q", key, d, got, w.value)
			}
		}
	}
}

// judgeListing requires each message to be listed once, in its own conversation.
func (o *oracle) judgeListing(d *device) {
	v := o.views[d]
	for _, text := range v.unknown {
		o.fail("invented", "%s shows %q, which nobody sent", d, text)
	}
	for _, conversation := range sortedKeys(v.order) {
		listed := v.order[conversation]
		for i, x := range listed {
			if slices.Contains(listed[:i], x) {
				o.fail("duplicate", "%s shows %v twice", d, x)
			}
			if conversation != x.conversation(d.account).String() {
				o.fail("misplaced", "%s shows %v in the conversation with %s", d, x, conversation)
			}
		}
	}
}

// judgeUnread requires that d counts the messages that its account has not read.
func (o *oracle) judgeUnread(d *device) {
	v := o.views[d]
	for _, conversation := range sortedKeys(v.order) {
		unread := filter(v.order[conversation], func(x *message) bool {
			counts := v.readable(x) && !v.messages[x].folded && x.from.account != d.account
			return counts && !x.readBy[d.account] && !x.cleared[d.account]
		})
		if got, _ := strconv.Atoi(v.facts[factUnread+conversation]); got < len(unread) { // absent is 0
			o.fail("false-unread-count", "%s counts %d unread in %s, but nobody has read %v", d, got, conversation, unread)
		}
	}
}

func (o *oracle) compareSiblings(d, e *device) {
	before := len(o.verdict)
	o.compareViews(d, e)
	if len(o.verdict) == before { // a difference is one finding
		o.compareDigests(d, e)
	}
}

// compareDigests requires that "sync status" reports no difference between siblings that show the same.
func (o *oracle) compareDigests(d, e *device) {
	for _, diff := range o.views[d].shared.Diff(o.views[e].shared) {
		o.fail("diverged-digest", "%s of %s is %q on %s and %q on %s", diff.Subject, diff.Part, diff.This, d, diff.Other, e)
	}
	for _, dev := range []*device{d, e} {
		if v := o.views[dev]; v.digest != v.shared.Digests()["messages"] {
			o.fail("diverged-digest", "the cached digest of the messages on %s is not that of its messages", dev)
		}
	}
}

func (o *oracle) compareViews(d, e *device) {
	v, w := o.views[d], o.views[e]

	// Facts that follow from the messages are compared only between equal conversations; a missing message is one
	// finding.
	unequal := map[string]bool{}
	for _, x := range o.messages {
		if !o.compareMessage(x, d, e) {
			for _, fact := range []string{factUnread, "request ", "hidden "} {
				unequal[fact+x.conversation(d.account).String()] = true
			}
		}
	}

	for _, g := range o.groups {
		unequal["group "+g.name] = o.missesRefusal(d, e, g) || o.missesRefusal(e, d, g)
	}

	keys := maps.Clone(v.facts)
	maps.Copy(keys, w.facts)
	for _, key := range sortedKeys(keys) {
		if firstWord(key) == "draft" && (v.facts[key] == "" && draftLimit(d, w.facts[key]) != noLimit ||
			w.facts[key] == "" && draftLimit(e, v.facts[key]) != noLimit) {
			continue
		}
		if o.hiddenLimit(d, e, key) != noLimit || o.hiddenLimit(e, d, key) != noLimit {
			continue
		}
		if v.facts[key] != w.facts[key] && !unequal[key] {
			var subject any = key
			if g := find(o.groups, func(g *group) bool { return key == "group "+g.name }); g != nil {
				subject = g
			}
			o.fail("diverged-"+firstWord(key), "%s is %q on %s and %q on %s", subject, v.facts[key], d, w.facts[key], e)
		}
	}

	common := func(all []*message) []string {
		return names(all, func(x *message) string { return x.label },
			func(x *message) bool {
				return v.readable(x) && w.readable(x) && !belowFloor(x, d, e) && ageLimit(d.account, x) == noLimit
			})
	}
	for _, conversation := range sortedKeys(v.order) {
		first, second := common(v.order[conversation]), common(w.order[conversation])
		if !slices.Equal(first, second) {
			o.fail("diverged-order", "%s is %v on %s and %v on %s", conversation, first, d, second, e)
		}
	}
}

// belowFloor reports whether x predates one of the devices, which then knows only what was sent after its link.
func belowFloor(x *message, d, e *device) bool {
	return historyLimit(d, x) != noLimit || historyLimit(e, x) != noLimit
}

// compareMessage reports whether both siblings have x, or neither.
func (o *oracle) compareMessage(x *message, d, e *device) (both bool) {
	first, second := o.views[d].messages[x], o.views[e].messages[x]
	switch {
	case first == nil && second == nil:
	case belowFloor(x, d, e) && (first != nil && second != nil || o.resentLimit(o.transferOf(x)) != noLimit):
		return false
	case ageLimit(d.account, x) != noLimit:
		return first != nil && second != nil && o.views[d].readable(x) == o.views[e].readable(x)
	case first == nil:
		o.missingOnSibling(x, d, e)
		return false
	case second == nil:
		o.missingOnSibling(x, e, d)
		return false
	case !maps.Equal(first.fields, second.fields):
		o.fail("diverged-content", "%v is %v on %s and %v on %s", x, first.fields, d, second.fields, e)
	case first.state != second.state && o.views[d].readable(x):
		o.fail("diverged-state", "%v is %v on %s and %v on %s", x, first.state, d, second.state, e)
	}
	return true
}

func (o *oracle) missingOnSibling(x *message, lacking, having *device) {
	if historyLimit(lacking, x) != noLimit {
		return
	}
	kind := "diverged-message"
	if !o.views[having].readable(x) {
		kind = "diverged-deletion-mark"
	}
	o.fail(kind, "%v is on %s and not on %s", x, having, lacking)
}

func firstWord(key string) string {
	word, _, _ := strings.Cut(key, " ")
	return word
}

// describeAll lists which devices show which value.
func describeAll(holders map[string][]*device) string {
	var parts []string
	for _, value := range sortedKeys(holders) {
		parts = append(parts, fmt.Sprintf("%s on %v", value, holders[value]))
	}
	return strings.Join(parts, " and ")
}
