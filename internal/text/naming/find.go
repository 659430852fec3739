package naming

import (
	"slices"
	"strings"
)

// Called holds the names of a person or group.
type Called struct {
	Nick string // the petname that the user chose
	Name string // the name that they chose
	// Known is their own name when the user accepted them, or before they first changed it. It is "" if they
	// had no name then and at most one since.
	Known string
}

// Label returns the petname if there is one, and otherwise their own name, which may be "".
func (c *Called) Label() string {
	if c.Nick != "" {
		return c.Nick
	}
	return c.Name
}

// Find returns the indexes of the entries of all that match s, a name or a prefix of one, ignoring case. It
// returns several if s is ambiguous.
//
// A petname takes precedence, in full or as a unique prefix. A self-chosen name matches if no other entry has
// or had it. Its prefix also matches as long as the name is unchanged. A name adopted later must be typed in
// full, and does not displace the entry that the same input matched before.
//
// If nothing matches, Find tries again without accents, as Fold does.
func Find(s string, all []Called) []int { return NewIndex(all).Find(s) }

// An Index serves many calls of Find with the same entries, and normalizes each name once. It is for one goroutine.
type Index struct {
	all  []Called
	keys map[string]string // the results of folded
}

// NewIndex returns an Index of all, which must not change afterwards.
func NewIndex(all []Called) *Index { return &Index{all: all, keys: map[string]string{}} }

// Find is the function [Find] for the entries of x.
func (x *Index) Find(s string) []int {
	if found := find(s, x.all, x.key); found != nil {
		return found
	}
	return find(s, x.all, func(name string) string { return Fold(x.key(name)) })
}

func (x *Index) key(name string) string {
	key, ok := x.keys[name]
	if !ok {
		key = folded(name)
		x.keys[name] = key
	}
	return key
}

func find(s string, all []Called, folded func(string) string) []int {
	s = folded(strings.Trim(s, "“”…")) // accept the printed form: quoted by Spoken, or truncated
	if s == "" {
		return nil
	}
	// whole holds the exact matches, and begun the prefix matches.
	var whole, begun struct{ nicks, accepted, first, later []int }
	for i := range all {
		c := &all[i]
		nick, name, was := folded(c.Nick), folded(c.Name), folded(c.Known)
		found := &whole
		if nick != s && name != s && was != s || nick != s && strings.HasPrefix(nick, s) {
			found = &begun
		}
		fits := func(name string) bool {
			return name == s || found == &begun && strings.HasPrefix(name, s)
		}
		switch {
		case fits(nick):
			found.nicks = append(found.nicks, i)
		case fits(name) && name == was:
			found.accepted = append(found.accepted, i)
		case fits(name) && was == "":
			found.first = append(found.first, i)
		case fits(name) || fits(was):
			found.later = append(found.later, i)
		}
	}
	switch {
	case len(whole.nicks) > 0:
		return whole.nicks
	case len(begun.nicks) > 0:
		return append(begun.nicks, whole.accepted...)
	case len(whole.accepted) > 0:
		return slices.Concat(whole.accepted, whole.first, whole.later)
	case len(whole.later) > 0:
		return slices.Concat(whole.first, whole.later, begun.accepted, begun.first)
	case len(whole.first) > 0:
		return append(whole.first, begun.accepted...)
	case len(begun.accepted)+len(begun.first) > 0:
		return slices.Concat(begun.accepted, begun.first, begun.later)
	}
	return nil
}
