package chat

import (
	"slices"
	"strings"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// mentions holds the members of the open group, and those that the user has chosen for the draft.
type mentions struct {
	members []refs.Named
	chosen  []refs.Named
	// completed is the draft after the last choice. Until that changes, the completion key moves the choice to a namesake.
	completed string
}

// membersMsg lists the members that can be mentioned in a group.
type membersMsg struct {
	id      string
	members []refs.Named
}

// loadMembers loads the members that can be mentioned in the open conversation.
func (m *Model) loadMembers() tea.Cmd {
	id := m.thread.id
	if _, err := ident.ParseGroupID(id); err != nil {
		return nil
	}
	return func() tea.Msg {
		members, _ := m.svc.Mentionable(m.ctx, sessionapi.GroupRequest{Group: id}) // a group that is gone has none
		return membersMsg{id, members}
	}
}

// matching returns the members whose nickname or name begins with typed, and then those with a later word that does.
func (s *mentions) matching(typed string) (out []completion) {
	typed = naming.Fold(typed)
	begins := func(name string) bool { return name != "" && strings.HasPrefix(naming.Fold(name), typed) }
	hasWord := func(name string) bool { return strings.Contains(naming.Fold(name), " "+typed) }
	var first, later []refs.Named
	for _, p := range s.members {
		if begins(p.Nick) || begins(p.Name) {
			first = append(first, p)
		} else if hasWord(p.Nick) || hasWord(p.Name) {
			later = append(later, p)
		}
	}
	all := append(first, later...)
	for _, p := range all[:min(len(all), offered)] {
		out = append(out, s.completion(p))
	}
	return out
}

// completion shows a member as the user knows them, and inserts the name that they gave themselves.
func (s *mentions) completion(p refs.Named) completion {
	shown := "@" + p.Label()
	if p.Nick == "" && len(s.namesakes(p)) > 0 {
		shown += " (" + refs.ShortAccount(p.ID) + ")"
	}
	return completion{shown: shown, text: "@" + p.OwnName() + " ", member: &p}
}

// namesakes returns the other members with the name of p, from the one after p on.
func (s *mentions) namesakes(p refs.Named) []refs.Named {
	at := slices.IndexFunc(s.members, func(o refs.Named) bool { return o.ID == p.ID })
	if at < 0 {
		return nil
	}
	others := slices.Concat(s.members[at+1:], s.members[:at])
	return slices.DeleteFunc(others, func(o refs.Named) bool { return o.OwnName() != p.OwnName() })
}

// choose records the member whose name has just completed draft. Earlier choices end if their mentions were deleted.
func (s *mentions) choose(p refs.Named, draft string) {
	same := func(o refs.Named) bool { return o.OwnName() == p.OwnName() }
	earlier := 0
	for _, o := range s.chosen {
		if same(o) {
			earlier++
		}
	}
	for ; earlier > 0 && earlier >= strings.Count(draft, "@"+p.OwnName()); earlier-- {
		at := slices.IndexFunc(s.chosen, same)
		s.chosen = slices.Delete(s.chosen, at, at+1)
	}
	s.chosen = append(s.chosen, p)
	s.completed = draft
}

// otherNamesakes returns the members who could be meant instead of the one that has just completed draft.
func (s *mentions) otherNamesakes(draft string) (out []completion) {
	if len(s.chosen) == 0 || draft != s.completed {
		return nil
	}
	for _, p := range s.namesakes(s.chosen[len(s.chosen)-1]) {
		out = append(out, s.completion(p))
	}
	return out[:min(len(out), offered)]
}

// nextNamesake chooses the first of otherNamesakes, and reports whether there was one.
func (s *mentions) nextNamesake(draft string) bool {
	others := s.otherNamesakes(draft)
	if len(others) > 0 {
		s.chosen[len(s.chosen)-1] = *others[0].member
	}
	return len(others) > 0
}

// take returns the IDs of the chosen members, and forgets them.
func (s *mentions) take() (ids []string) {
	for _, p := range s.chosen {
		ids = append(ids, p.ID.String())
	}
	s.chosen = nil
	return ids
}
