package starlingtest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
)

// messageProblems lists the messages and their changes that other devices show, and v should have but lacks.
func (v *view) messageProblems(views []*view) (problems []string) {
	reported := map[client.Ref]bool{}
	for _, other := range views {
		if other.account == v.account { // Converge compares those
			continue
		}
		messages := other.messages
		if !v.online { // an online device has fetched all that it can
			messages = slices.Concat(messages, other.forgotten(v))
		}
		for i := range messages {
			m := &messages[i]
			if reported[m.Ref()] || !v.isOwed(m, other) {
				continue
			}
			if problem := v.compare(m, other, views); problem != "" {
				reported[m.Ref()] = true
				problems = append(problems, problem)
			}
		}
	}
	return problems
}

// forgotten returns the messages that the account of v has sent, and that neither v nor the recipient shows. The sender may have
// deleted its copy, or lost it with a device.
func (v *view) forgotten(recipient *view) (messages []client.Message) {
	withdrawn := map[client.Ref]bool{}
	for _, d := range v.account.devices {
		for _, m := range d.record.sent() {
			if m.Deleted {
				withdrawn[m.Ref()] = true
			}
			// The last sight of a disappearing message may be from before its timer started.
			if v.byRef[m.Ref()] == nil && recipient.byRef[m.Ref()] == nil && !m.Disappears {
				messages = append(messages, m)
			}
		}
	}
	return slices.DeleteFunc(messages, func(m client.Message) bool { return withdrawn[m.Ref()] })
}

// isOwed reports whether m, as other shows it, was sent to v and has not expired.
func (v *view) isOwed(m *client.Message, other *view) bool {
	if m.Notice != nil || m.State == client.StateQueued || m.State == client.StateFailed {
		return false
	}
	if !m.ExpiresAt.IsZero() && m.ExpiresAt.Before(time.Now()) {
		return false
	}
	if v.blockedSince(m.From, m.SentAt) {
		return false
	}
	if g, ok := other.groups[m.Conversation]; ok {
		return g.Status == client.GroupJoined && v.record.wasMemberAt(g.ID, m.SentAt)
	}
	return m.Conversation == v.account.id.String() && m.SentAt.After(v.account.recoveredAt)
}

// compare describes how v is behind on m, as other shows it, or returns "".
func (v *view) compare(m *client.Message, other *view, views []*view) string {
	own := v.byRef[m.Ref()]
	switch {
	case own == nil && (m.Deleted || v.mayLack(m)):
		return ""
	case own == nil:
		return fmt.Sprintf("lacks %q from %s", m.Text, v.cluster.nameOf(m.From))
	case !v.online && other.online && other.isOwed(own, v) && !sameChanges(v.account.id, own, m):
		return fmt.Sprintf("has other changes of its own to %q than %s has received", m.Text, other)
	case own.Deleted || v.mayHaveMissed(m):
		return ""
	case v.online && !other.online: // other may be the one that is behind, or have unsent changes
		return ""
	case m.Deleted:
		return fmt.Sprintf("lacks the deletion of %q", own.Text)
	case v.blockedSince(other.account.id, m.SentAt):
		return ""
	}
	// Only an account's own devices know its last changes for certain, and one of them may be behind too.
	got := changesBy(other.account.id, own)
	for _, e := range views {
		theirs := e.byRef[m.Ref()]
		current := e.online || !other.online
		if e.account == other.account && current && theirs != nil && e.account.confirms(got, theirs) {
			return ""
		}
	}
	return fmt.Sprintf("has %q with these changes by %s: [%s]; %s has [%s]", own.Text, other.account.name,
		strings.Join(got, ", "), other, strings.Join(changesBy(other.account.id, m), ", "))
}

// confirms reports whether got, the changes by a that another account shows, fit a's own copy of the message.
func (a *account) confirms(got []string, own *client.Message) bool {
	want := changesBy(a.id, own)
	if own.SentAt.Before(a.recoveredAt) { // a backup lacks the changes that followed it
		return !slices.ContainsFunc(want, func(item string) bool { return !slices.Contains(got, item) })
	}
	return slices.Equal(got, want)
}

// mayLack reports whether there is a reason why v does not show m, which was sent to it.
func (v *view) mayLack(m *client.Message) bool {
	// The account has deleted it. If a sibling still shows it, the comparison with that one fails.
	had := func(d *Device) bool { return d.record.hasHad(m.Ref()) }
	return slices.ContainsFunc(v.account.devices, had) || v.mayHaveMissed(m)
}

// mayHaveMissed reports whether the nodes may have dropped m, or a change of it, before v fetched it.
func (v *view) mayHaveMissed(m *client.Message) bool {
	if !v.online {
		return false
	}
	if time.Since(m.SentAt) > time.Duration(v.KeepDays())*24*time.Hour {
		return true
	}
	return slices.ContainsFunc(v.messages, func(n client.Message) bool {
		isGap := n.Notice != nil && n.Notice.Kind == client.NoticeGap
		return isGap && n.Conversation == m.Conversation && !n.Notice.Until.Before(m.SentAt)
	})
}

// blockedSince reports whether the account of v has blocked another at any time from the given one on.
func (v *view) blockedSince(id client.AccountID, at time.Time) bool {
	return slices.ContainsFunc(v.account.devices, func(d *Device) bool {
		b, ok := d.record.lastBlock(id)
		if ok && b.ended.IsZero() {
			return d == v.Device // a sibling may have missed its end
		}
		return ok && !b.ended.Before(at)
	})
}

// sameChanges reports whether theirs has the changes that an account has made to its own copy of a message.
func sameChanges(id client.AccountID, own, theirs *client.Message) bool {
	if own.Deleted || theirs.Deleted {
		return theirs.Deleted
	}
	return slices.Equal(changesBy(id, own), changesBy(id, theirs))
}

// changesBy describes the parts of m that an account determines.
func changesBy(id client.AccountID, m *client.Message) (items []string) {
	if m.From == id && m.Edited {
		items = append(items, fmt.Sprintf("text %q", m.Text))
	}
	for _, r := range m.Reactions {
		if r.From == id {
			items = append(items, "reaction "+r.Emoji)
		}
	}
	if m.Poll != nil && m.Poll.Closed && m.From == id {
		items = append(items, "closed")
	}
	if m.Poll != nil && !m.Poll.Closed {
		for _, option := range m.Poll.Choices(id) {
			items = append(items, fmt.Sprint("vote for ", option+1))
		}
	}
	slices.Sort(items)
	return items
}
