package webui

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	calls "github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// Most languages inflect a verb by its subject, so "You" is never the value of a placeholder: each event has a whole
// sentence for it.

// byWhom holds the sentences of a change that the user, another member or an unknown admin has made.
type byWhom struct{ me, other, unknown string }

// toWhom holds the sentences of an event whose subject is the user, one other member, or several.
type toWhom struct{ me, one, several string }

// A memberChange holds the sentences of something that one member does to others.
type memberChange struct {
	byMe, toMe, byOther string
	passive             toWhom
}

var groupChanges = map[client.NoticeKind]byWhom{
	client.NoticeCreated: {msg("You created the group “{text}”"), msg("{name} created the group “{text}”"),
		msg("The group “{text}” was created")},
	client.NoticeRenamed: {msg("You changed the name to “{text}”"), msg("{name} changed the name to “{text}”"),
		msg("The name was changed to “{text}”")},
	client.NoticeDescribed: {msg("You changed the description"), msg("{name} changed the description"),
		msg("The description was changed")},
	client.NoticePicture: {msg("You changed the picture"), msg("{name} changed the picture"),
		msg("The picture was changed")},
	client.NoticeDisbanded: {msg("You disbanded the group"), msg("{name} disbanded the group"),
		msg("The group was disbanded")},
}

var (
	timerOff = byWhom{msg("You turned off disappearing messages"), msg("{name} turned off disappearing messages"),
		msg("Disappearing messages were turned off")}
	timerOn = byWhom{msg("You set messages to disappear after {text}"),
		msg("{name} set messages to disappear after {text}"), msg("Messages were set to disappear after {text}")}
	timerAfterReading = byWhom{me: msg("You set messages to disappear {text} after reading"),
		other: msg("{name} set messages to disappear {text} after reading")}
	postingAdmins = byWhom{me: msg("You let only admins post"), other: msg("{name} let only admins post"),
		unknown: msg("Only admins can post")}
	postingAll = byWhom{me: msg("You let everyone post"), other: msg("{name} let everyone post"),
		unknown: msg("Everyone can post")}
	voiceCallStarted = byWhom{me: msg("You started a voice call"), other: msg("{name} started a voice call")}
	videoCallStarted = byWhom{me: msg("You started a video call"), other: msg("{name} started a video call")}
)

var (
	joined       = toWhom{msg("You joined"), msg("{names} joined#one person"), msg("{names} joined#several people")}
	joinedByLink = toWhom{msg("You joined by a link"), msg("{names} joined by a link#one person"),
		msg("{names} joined by a link#several people")}
	left     = toWhom{msg("You left"), msg("{names} left#one person"), msg("{names} left#several people")}
	returned = toWhom{msg("You were let back into the group"), msg("{names} was let back into the group"),
		msg("{names} were let back into the group")}
)

// memberChanges is indexed by the kind of a notice, or by the role that it gives.
var memberChanges = map[string]memberChange{
	string(client.NoticeAdded): {msg("You added {names}"), msg("{name} added you"), msg("{name} added {names}"),
		toWhom{msg("You were added"), msg("{names} was added"), msg("{names} were added")}},
	string(client.NoticeInvited): {msg("You invited {names}"), msg("{name} invited you"), msg("{name} invited {names}"),
		toWhom{msg("You were invited"), msg("{names} was invited"), msg("{names} were invited")}},
	string(client.NoticeRemoved): {msg("You removed {names}"), msg("{name} removed you"), msg("{name} removed {names}"),
		toWhom{msg("You were removed"), msg("{names} was removed"), msg("{names} were removed")}},
	string(client.NoticeBanned): {msg("You banned {names}"), msg("{name} banned you"), msg("{name} banned {names}"),
		toWhom{msg("You were banned"), msg("{names} was banned"), msg("{names} were banned")}},
	string(client.RoleAdmin): {msg("You made {names} an admin"), msg("{name} made you an admin"),
		msg("{name} made {names} an admin"),
		toWhom{msg("You were made an admin"), msg("{names} was made an admin"), msg("{names} were made admins")}},
	string(client.RoleModerator): {msg("You made {names} a moderator"), msg("{name} made you a moderator"),
		msg("{name} made {names} a moderator"), toWhom{msg("You were made a moderator"),
			msg("{names} was made a moderator"), msg("{names} were made moderators")}},
	string(client.RoleMember): {msg("You made {names} a plain member"), msg("{name} made you a plain member"),
		msg("{name} made {names} a plain member"), toWhom{msg("You were made a plain member"),
			msg("{names} was made a plain member"), msg("{names} were made plain members")}},
}

// A narrator words the events of one conversation.
type narrator struct {
	*call
	conversation string
}

// noticeText returns the sentence of a notice, with namesakes marked.
func (k *call) noticeText(m *client.Message) string {
	n, tell := m.Notice, narrator{k, m.Conversation}
	switch n.Kind {
	case client.NoticeCall:
		return tell.callSentence(n)
	case client.NoticeTimer:
		after, _ := time.ParseDuration(n.Text) // "" means off
		return tell.timer(n.By, client.Timer{After: after})
	case client.NoticePosting:
		if n.Text == "admins" {
			return tell.by(postingAdmins, n.By, "")
		}
		return tell.by(postingAll, n.By, "")
	case client.NoticeJoined:
		if n.By == (ident.AccountID{}) {
			return tell.about(joined, n.Members)
		}
		return tell.about(joinedByLink, n.Members)
	case client.NoticeLeft:
		return tell.about(left, n.Members)
	case client.NoticeReturned:
		return tell.about(returned, n.Members)
	case client.NoticeMoved:
		if len(n.Members) > 0 {
			return k.T("The group has moved to the new server without its open invitations. Add {names} again.",
				"names", tell.names(n.Members))
		}
		return k.T("The group has moved to the new server")
	case client.NoticeGap:
		const layout = "2006-01-02 15:04"
		until := n.From.Add(max(n.Until.Sub(n.From), time.Minute)) // both could read the same
		return k.T("Any messages from {from} to {to} are missing, because this device did not have their keys",
			"from", n.From.In(k.tab.zone.Load()).Format(layout), "to", until.In(k.tab.zone.Load()).Format(layout))
	case client.NoticeRole:
		if change, ok := memberChanges[n.Text]; ok {
			return tell.memberChange(change, n)
		}
	}
	if change, ok := memberChanges[string(n.Kind)]; ok {
		return tell.memberChange(change, n)
	}
	if change, ok := groupChanges[n.Kind]; ok {
		return tell.by(change, n.By, plain.Line(naming.Clean(n.Text)))
	}
	return k.T("The group changed")
}

// name returns the name of a member. One of several words is in quotes, so that it cannot pass for the sentence.
func (n narrator) name(id ident.AccountID) string {
	name, _ := n.named(id)
	return name
}

// named is name, and also reports whether the result is more than an ID.
func (n narrator) named(id ident.AccountID) (string, bool) {
	if id == n.me {
		return naming.Spoken(plain.Line(n.c.Account().Name)), true
	}
	contact := n.personInNotice(n.conversation, id)
	name, marked := n.nameOf(contact)
	if !marked {
		name = naming.Spoken(name)
	}
	return name, n.isNamed(contact)
}

func (n narrator) names(members []ident.AccountID) string { return n.listNames(members, n.named) }

func (n narrator) by(sentences byWhom, id ident.AccountID, text string) string {
	switch {
	case id == n.me:
		return n.T(sentences.me, "text", text)
	case id == ident.AccountID{} && sentences.unknown != "":
		return n.T(sentences.unknown, "text", text)
	}
	return n.T(sentences.other, "name", n.name(id), "text", text)
}

func (n narrator) isOnlyMe(members []ident.AccountID) bool {
	return slices.Equal(members, []ident.AccountID{n.me})
}

func (n narrator) about(sentences toWhom, members []ident.AccountID) string {
	switch {
	case n.isOnlyMe(members):
		return n.T(sentences.me)
	case len(members) == 1:
		return n.T(sentences.one, "names", n.names(members))
	}
	return n.T(sentences.several, "names", n.names(members))
}

func (n narrator) memberChange(sentences memberChange, notice *client.Notice) string {
	switch {
	case notice.By == ident.AccountID{}:
		return n.about(sentences.passive, notice.Members)
	case notice.By == n.me:
		return n.T(sentences.byMe, "names", n.names(notice.Members))
	case n.isOnlyMe(notice.Members):
		return n.T(sentences.toMe, "name", n.name(notice.By))
	}
	return n.T(sentences.byOther, "name", n.name(notice.By), "names", n.names(notice.Members))
}

func (n narrator) timer(by ident.AccountID, t client.Timer) string {
	span := wording{Language: n.language()}.span(t.After)
	switch {
	case t.After == 0:
		return n.by(timerOff, by, "")
	case t.AfterRead:
		return n.by(timerAfterReading, by, span)
	}
	return n.by(timerOn, by, span)
}

func (n narrator) callSentence(notice *client.Notice) string {
	r := notice.Call
	voiceOrVideo := func(voice, video string) string {
		if r.Video {
			return video
		}
		return voice
	}
	var what string
	switch {
	case r == nil:
		return n.T("The group changed")
	case r.Group && r.Video:
		return n.by(videoCallStarted, notice.By, "")
	case r.Group:
		return n.by(voiceCallStarted, notice.By, "")
	case notice.By == n.me:
		what = voiceOrVideo(n.T("Outgoing voice call"), n.T("Outgoing video call"))
	case r.Missed():
		return voiceOrVideo(n.T("Missed voice call"), n.T("Missed video call"))
	default:
		what = voiceOrVideo(n.T("Incoming voice call"), n.T("Incoming video call"))
	}
	switch {
	case r.Outcome == calls.OutcomeMissed:
		return n.T("{call}, no answer", "call", what)
	case r.Outcome == calls.OutcomeBusy:
		return n.T("{call}, busy", "call", what)
	case r.Outcome == calls.OutcomeDeclined:
		return n.T("{call}, declined", "call", what)
	case r.Dropped():
		return n.T("{call}, connection lost after {length}", "call", what, "length", clockLength(r.Duration))
	case r.Outcome == calls.OutcomeFailed:
		return n.T("{call}, did not connect", "call", what)
	case r.Outcome == calls.OutcomeCompleted:
		return n.T("{call}, {length}", "call", what, "length", clockLength(r.Duration))
	}
	return what
}
