package model

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
)

// Keys of facts and fields that both the actions and the observations use. Those that end in a space are
// followed by a name.
const (
	factName     = "name"
	factNick     = "nick "
	factSetting  = "setting "
	factUnread   = "unread "
	factUsername = "username "

	fieldText     = "text"
	fieldDeleted  = "deleted"
	fieldPinned   = "pinned"
	fieldReply    = "reply"
	fieldFiles    = "files"
	fieldReaction = "reaction "
)

const yes = "yes"

// flag returns the value of a boolean fact. A fact or field that is absent has the value "".
func flag(set bool) string {
	if set {
		return yes
	}
	return ""
}

// A view is everything that a device shows its user.
type view struct {
	out      error // why the device is no longer in its account
	facts    map[string]string
	messages map[*message]*shown
	passed   map[*message]client.AccountID // pinned messages that an admin has passed on, which are not in messages
	order    map[string][]*message         // by conversation, with duplicates
	unknown  []string                      // texts that nobody sent
	groups   map[*group]client.Group
	lastAt   map[string]time.Time // of the newest message or notice, by conversation
	claimed  map[string]time.Time // arrival of the newest unverified message, by claimed sender
	shared   client.SharedState
	digest   string // of the messages, as "sync status" has cached it
}

// shown is a message on a device.
type shown struct {
	fields     map[string]string
	state      client.State
	cause      error
	files      []client.Attachment
	disappears bool
	folded     bool
	toAll      bool
	readers    []client.Reader
	doubted    bool // it is a direct message that is marked as unverified
}

// readable reports whether the device shows more of x than a deletion mark.
func (v *view) readable(x *message) bool {
	return v.messages[x] != nil && v.messages[x].fields[fieldDeleted] == ""
}

func setFact(facts map[string]string, key, value string) {
	if value != "" {
		facts[key] = value
	}
}

// nameOf returns the model's name for the ID of an account or a group.
func (m *model) nameOf(id string) string {
	if a := find(m.accounts, func(a *account) bool { return a.id.String() == id }); a != nil {
		return a.name
	}
	if g := find(m.groups, func(g *group) bool { return g.hasID(id) }); g != nil {
		return g.name
	}
	return fmt.Sprintf("%.8s", id) // a group whose creation timed out
}

func (m *model) labelOf(id client.MessageID) string {
	if x := m.messageWithID(id); x != nil {
		return x.label
	}
	return id.String()
}

func (m *model) messagesOn(d *device, f client.Filter) []client.Message {
	all, err := d.Messages(m.t.Context(), f)
	m.must("list messages of "+d.name, err)
	return all
}

// observe reads the view of d from its profile, without using the network.
func (m *model) observe(d *device) *view {
	v := &view{
		out:      d.CheckActive(),
		facts:    map[string]string{},
		messages: map[*message]*shown{},
		order:    map[string][]*message{},
		passed:   map[*message]client.AccountID{},
		groups:   map[*group]client.Group{},
		lastAt:   map[string]time.Time{},
		claimed:  m.unverifiedRequests(d),
	}
	for _, g := range m.groups {
		m.groupOn(d, g) // it finds the ID that the conversations need
	}
	var err error
	v.shared, err = d.SharedState(m.t.Context())
	m.must("read the shared state of "+d.name, err)
	status, err := d.SyncStatus(m.t.Context())
	m.must("read the sync status of "+d.name, err)
	v.digest = status.Digests["messages"]
	m.observeConversations(d, v)
	m.observeContacts(d, v)
	m.observeAccount(d, v)
	for _, g := range m.groups {
		v.groups[g] = m.groupOn(d, g)
		setFact(v.facts, "group "+g.name, m.describeGroup(v.groups[g]))
		if v.groups[g].Status == client.GroupJoined { // its conversation is not listed while it is deleted and empty
			setFact(v.facts, "timer "+g.name, describeTimer(v.groups[g].Timer))
		}
	}
	return v
}

func (m *model) unverifiedRequests(d *device) map[string]time.Time {
	requests, err := d.Requests(m.t.Context())
	m.must("list requests of "+d.name, err)
	newest := map[string]time.Time{}
	for _, r := range requests {
		if r.Claimed {
			newest[m.nameOf(r.Last.From.String())] = r.Last.ReceivedAt
		}
	}
	return newest
}

func describeTimer(t client.Timer) string {
	if t.After == 0 {
		return ""
	}
	return fmt.Sprint(t.After, " after-read=", t.AfterRead)
}

func (m *model) observeConversations(d *device, v *view) {
	rows, err := d.ListConversations(m.t.Context(), client.ConversationFilter{Hidden: true})
	m.must("list conversations of "+d.name, err)
	unread := map[string]int{} // a group can have a second conversation: see findSuccessor
	for _, row := range rows {
		name := m.nameOf(row.ID)
		v.lastAt[name] = row.LastAt
		setFact(v.facts, "draft "+name, row.Draft)
		setFact(v.facts, "request "+name, flag(row.Request))
		setFact(v.facts, "archived "+name, flag(row.Archived))
		setFact(v.facts, "pinned "+name, flag(row.Pinned))
		setFact(v.facts, "hidden "+name, flag(row.Hidden))
		setFact(v.facts, "marked "+name, flag(row.Marked))
		setFact(v.facts, "muted "+name, flag(!row.MutedUntil.IsZero()))
		setFact(v.facts, "silenced "+name, flag(row.MuteScope == client.MuteMentionsToo))
		unread[name] += row.Unread
		if unread[name] > 0 {
			v.facts[factUnread+name] = fmt.Sprint(unread[name])
		}
		if row.Status == "" {
			setFact(v.facts, "timer "+name, describeTimer(row.Timer))
		}
		for _, msg := range m.messagesOn(d, client.Filter{Conversation: row.ID}) {
			if x := m.messageWithID(msg.ID); x != nil && msg.PassedOnBy == nil {
				v.order[name] = append(v.order[name], x)
			}
		}
	}
	for _, msg := range m.messagesOn(d, client.Filter{}) {
		if x := m.messageWithID(msg.ID); x != nil && msg.PassedOnBy != nil {
			v.passed[x] = *msg.PassedOnBy
		} else if x != nil {
			m.journal.noteMessage(d, &msg)
			v.messages[x] = m.describeMessage(msg)
			v.messages[x].readers = m.readersOf(d, msg)
		} else if msg.Notice == nil && msg.Text != "" && !isMarkedForgery(msg) && !m.announcesTakeOver(msg) {
			v.unknown = append(v.unknown, msg.Text)
		}
	}
	for _, row := range rows {
		id, err := client.ParsePeer(row.ID)
		m.must("parse conversation", err)
		pinned, err := d.Conversation(id).Pinned(m.t.Context())
		m.must("list pins of "+d.name, err)
		for _, msg := range pinned {
			if x := m.messageWithID(msg.ID); v.readable(x) {
				v.messages[x].fields[fieldPinned] = yes
			}
		}
	}
}

func (m *model) describeMessage(msg client.Message) *shown {
	s := &shown{fields: map[string]string{}, state: msg.State, cause: msg.Cause, files: msg.Attachments}
	setFact(s.fields, fieldDeleted, flag(msg.Deleted))
	setFact(s.fields, fieldText, msg.Text)
	s.disappears = msg.Disappears
	s.folded = msg.Folded
	s.toAll = msg.MentionsAll
	s.doubted = msg.Unverified && msg.Conversation == msg.From.String()
	if msg.ReplyTo != nil {
		s.fields[fieldReply] = m.labelOf(*msg.ReplyTo)
	}
	if len(msg.Attachments) > 0 {
		s.fields[fieldFiles] = fmt.Sprint(len(msg.Attachments))
	}
	if msg.Poll != nil {
		m.describePoll(msg.Poll, s.fields)
	}
	for _, r := range msg.Reactions {
		s.fields[fieldReaction+m.nameOf(r.From.String())] += r.Emoji
	}
	return s
}

func (m *model) observeContacts(d *device, v *view) {
	contacts, err := d.Contacts(m.t.Context())
	m.must("list contacts of "+d.name, err)
	for _, c := range contacts {
		name := m.nameOf(c.ID.String())
		setFact(v.facts, "contact "+name, flag(c.Approved))
		setFact(v.facts, "blocked "+name, flag(c.Blocked))
		setFact(v.facts, "contact-name "+name, c.Name)
		setFact(v.facts, factNick+name, c.Nick)
	}
}

func (m *model) observeAccount(d *device, v *view) {
	ctx := m.t.Context()
	setFact(v.facts, factName, d.Account().Name)

	settings, err := d.Settings(ctx)
	m.must("list settings of "+d.name, err)
	for _, s := range settings {
		setFact(v.facts, factSetting+s.Name, flag(s.On))
	}

	held, err := d.Usernames(ctx)
	m.must("list usernames of "+d.name, err)
	for _, u := range held {
		v.facts[factUsername+u.Name] = string(u.State)
	}

	scheduled, err := d.Scheduled(ctx)
	m.must("list scheduled messages of "+d.name, err)
	for _, s := range scheduled {
		v.facts["scheduled "+m.labelOf(s.ID)] = yes
	}

	list, err := d.Devices(ctx)
	m.must("list devices of "+d.name, err)
	labels := names(list.Devices, func(x client.Device) string { return x.Label },
		func(x client.Device) bool { return x.Status == "active" })
	slices.Sort(labels)
	v.facts["devices"] = strings.Join(labels, " ")
}

// describeGroup returns the state that all members must share, or only the status for other accounts.
func (m *model) describeGroup(g client.Group) string {
	if g.Status != client.GroupJoined {
		return string(g.Status)
	}
	var members []string
	for _, member := range g.Members {
		text := m.nameOf(member.Account.String()) + ":" + string(member.Role)
		if member.Status != "member" {
			text += ":" + member.Status
		}
		members = append(members, text)
	}
	slices.Sort(members)
	text := fmt.Sprintf("joined %s %v commits=%d", g.Name, members, g.Commits)
	if g.AdminsOnly {
		text += " admins-only"
	}
	return text
}
