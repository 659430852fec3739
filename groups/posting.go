package groups

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// adminsOnlyMark in Info.About lets only admins and moderators post. Signed logs hold it, and the setting has no other
// encoding.
const adminsOnlyMark = "[Only admins can post]"

// AdminsOnly reports whether only admins and moderators may post.
func (i Info) AdminsOnly() bool { return strings.Contains(i.About, adminsOnlyMark) }

// Description returns About without the mark of AdminsOnly.
func (i Info) Description() string {
	text := i.About
	for {
		before, after, found := strings.Cut(text, adminsOnlyMark)
		if !found {
			return text
		}
		text = strings.TrimSuffix(before, "\n") + after
	}
}

// SetAbout sets both parts of About. The mark takes 23 bytes of MaxAbout, and is ignored within description.
func (i *Info) SetAbout(description string, adminsOnly bool) {
	i.About = Info{About: description}.Description()
	if !adminsOnly {
		return
	}
	if i.About != "" {
		i.About += "\n"
	}
	i.About += adminsOnlyMark
}

// Posters lists the accounts that may post. If it is empty, all members may.
type Posters []ident.AccountID

// Include reports whether a member may post.
func (p Posters) Include(id ident.AccountID) bool { return len(p) == 0 || slices.Contains(p, id) }

// Posters returns who may post after the head.
func (s *State) Posters() Posters { return s.core.posters() }

func (c *core) posters() (out Posters) {
	if !c.info.AdminsOnly() {
		return nil
	}
	for _, m := range c.members {
		if m.Role >= Moderator {
			out = append(out, m.Account)
		}
	}
	return out
}

// A Posting records the accounts that could post after a commit.
type Posting struct {
	Posters Posters
	At      unixms.Time // the commit's date, as claimed by its author; 0 if it is void
}

// PastPosters returns who could post after each commit of log, up to the head. It returns nil if all members always could.
// Errors: Invalid (log lacks the head), Corrupt, Denied and Unavailable (as for Enter).
func (s *State) PastPosters(log [][]byte) ([]Posting, error) {
	index, sum := s.Head()
	var commits []*commit
	for _, b := range log[:min(uint64(len(log)), index)] {
		c, err := decodeCommit(b)
		if err != nil {
			return nil, err
		}
		commits = append(commits, c)
	}
	if len(commits) == 0 || commits[len(commits)-1].hash != sum {
		return nil, fault.New(fault.Invalid, "read group log", "it lacks commit %d", index)
	}
	keys := s.walkBack(commits, &s.grant.all)
	// Only a replay tells which commits are void. Most groups are spared it.
	if !slices.ContainsFunc(commits, func(c *commit) bool { return s.marks(c, keys[c.Generation]) }) {
		return nil, nil
	}
	out := make([]Posting, len(commits))
	t := &taken{core: &core{group: s.group}}
	for i, c := range commits {
		var err error
		if t, err = s.replayCommit(t, c, keys); err != nil {
			return nil, err
		}
		out[i] = Posting{Posters: t.core.posters(), At: t.at}
	}
	return out, nil
}

// marks reports whether c, which may be void, has an info with AdminsOnly. all is nil if its generation is unknown.
func (s *State) marks(c *commit, all *secret) bool {
	if all == nil || (c.Kind != KindCreate && c.Kind != KindInfo) {
		return false
	}
	d, err := s.describe(c, false, all)
	return err == nil && d.Change.Info.AdminsOnly()
}
