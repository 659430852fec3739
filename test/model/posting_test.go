package model

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/client"
)

// A posting records the attempts to set who can post in a group.
type posting struct {
	first   time.Time // of the attempts to let only admins post; zero: there was none
	certain spans     // only admins could post
	unknown bool      // a change timed out, and takes effect at any later time
	commits uint64    // the length of the log after the last change
}

func setPosting(ctx context.Context, m *model, c *call) error {
	p, adminsOnly := &c.group.posting, c.choice == "admins"
	before := slices.Clone(p.certain)
	if !adminsOnly {
		p.certain.set(false)
	} else if p.first.IsZero() {
		p.first = time.Now()
	}
	err := c.groupHandle().SetInfo(ctx, client.GroupInfo{AdminsOnly: &adminsOnly})
	switch {
	case rejected(err):
		p.certain = before
	case err != nil:
		p.unknown = true
	default:
		// A device that has missed the last change may see nothing to do.
		commits := m.groupOn(c.device, c.group).Commits
		if adminsOnly && !p.unknown && commits >= p.commits {
			p.certain.set(true)
		}
		p.commits = max(p.commits, commits)
	}
	return err
}

// alwaysPlain reports whether a has never had a role in g.
func (g *group) alwaysPlain(a *account) bool {
	s := g.member(a)
	return g.created.by.account != a && s.promoted.IsZero() && !s.moderated && !s.claimed && !s.succeeds
}

// judgePosting requires that the members of g show a setting that an admin has made, also after a take-over.
func (o *oracle) judgePosting(g *group) {
	for _, v := range o.joinedViews(g) {
		switch {
		case v.AdminsOnly && g.posting.first.IsZero():
			o.fail("wrong-posting", "only admins can post in %v, which nobody has set", g)
		case !v.AdminsOnly && g.posting.certain.isOpen() && len(o.rollbacks) == 0:
			o.fail("wrong-posting", "everyone can post in %v, although an admin has restricted that", g)
		}
	}
}

// judgeFolding requires that the recipients of x agree on whether it is folded, and that it is if its author could not post.
// The author learns that only by reading x back.
func (o *oracle) judgeFolding(x *message, t transfer) {
	g, author := x.to.group, x.from.account
	may := g != nil && !g.posting.first.IsZero()
	must := false
	if may && g.alwaysPlain(author) && len(o.rollbacks) == 0 {
		_, must = g.posting.certain.covering(t.stored)
	}
	versions := map[string][]*device{}
	for _, d := range o.members {
		if !o.views[d].readable(x) {
			continue
		}
		folded := o.views[d].messages[x].folded
		if d.account == author && !folded {
			continue
		}
		version := fmt.Sprint("folded=", folded)
		versions[version] = append(versions[version], d)
		if (folded && !may) || (!folded && must) {
			o.fail("wrong-folding", "%v on %s: %s", x, d, version)
		}
	}
	if len(versions) > 1 {
		o.fail("folding-differs", "%v is %s", x, describeAll(versions))
	}
}

// judgeFoldedUnread requires that d counts no folded message of g as unread.
func (o *oracle) judgeFoldedUnread(g *group, d *device) {
	v, most := o.views[d], 0
	for _, x := range v.order[g.name] {
		if v.readable(x) && x.from.account != d.account && !v.messages[x].folded {
			most++
		}
	}
	for _, msg := range o.messagesOn(d, client.Filter{Conversation: g.idIn(d.account).String()}) {
		if o.announcesTakeOver(msg) {
			most++
		}
	}
	if got, _ := strconv.Atoi(v.facts[factUnread+g.name]); got > most { // absent is 0
		o.fail("folded-unread", "%s counts %d unread in %v, but shows only %d that are not folded", d, got, g, most)
	}
}

func expectFolded(m *model, c *call) {
	s := m.observe(c.device).messages[c.message]
	m.expect(s != nil && s.folded == c.on, c, "%v: got %+v, want folded=%v", c.message, s, c.on)
}
