package naming

import (
	"slices"
	"strings"
)

// Called is how somebody, or a group, can be called.
type Called struct {
	Nick string // what the user calls them
	Name string // what they call themselves
	// Known is what they called themselves when the user accepted them, or before they first changed it; ""
	// if they had no name then, and one at most since.
	Known string
}

// Label is what they are called: as the user does, else as they do; "" if nobody says.
func (c *Called) Label() string {
	if c.Nick != "" {
		return c.Nick
	}
	return c.Name
}

// Find returns the places in all of those whom the user can mean by s, a name or the beginning of one: one,
// or several if that is not clear, or none. Upper and lower case are the same.
//
// A petname counts before all else, whole or, if only one begins so, its beginning. What others call
// themselves counts if nobody else is or was called so. As long as they have not changed it, its beginning
// will do as well; a name that they took later has to be spelled out, and gives way to whoever was meant by
// what was typed before they took it.
//
// If nothing matches, Find tries again without accents, as Fold does.
func Find(s string, all []Called) []int {
	if found := find(s, all, folded); found != nil {
		return found
	}
	return find(s, all, func(name string) string { return Fold(folded(name)) })
}

func find(s string, all []Called, folded func(string) string) []int {
	s = folded(strings.Trim(s, "“”…")) // as it is printed: see Spoken; long names are cut
	if s == "" {
		return nil
	}
	// whole and begun are names that are s, and that begin so.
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
