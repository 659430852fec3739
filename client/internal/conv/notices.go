package conv

import (
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// NoticeKind says what happened to a group.
type NoticeKind string

// The kinds of group notice.
const (
	NoticeCreated   NoticeKind = "created"
	NoticeAdded     NoticeKind = "added"  // Members accepted an admin's invitation
	NoticeJoined    NoticeKind = "joined" // Members joined by a link, or this account joined
	NoticeRemoved   NoticeKind = "removed"
	NoticeLeft      NoticeKind = "left"
	NoticeBanned    NoticeKind = "banned" // Members cannot rejoin until they are added again
	NoticeRole      NoticeKind = "role"   // Notice.Text is the new GroupRole
	NoticeRenamed   NoticeKind = "renamed"
	NoticeDescribed NoticeKind = "described"
	NoticePicture   NoticeKind = "picture"
	NoticeTimer     NoticeKind = "timer" // Notice.Text is the time, "" for off
	NoticeDisbanded NoticeKind = "disbanded"
	NoticeInvited   NoticeKind = "invited"
	// Members lost their keys and rejoined with new ones, as plain members
	NoticeReturned NoticeKind = "returned"
	NoticeGap      NoticeKind = "gap"     // this account cannot read the messages from Notice.From to Notice.Until
	NoticeMoved    NoticeKind = "moved"   // to a continued cluster, where Members have to be invited again
	NoticePosting  NoticeKind = "posting" // Notice.Text is PostingAdmins or PostingAll
)

// The texts of NoticePosting.
const (
	PostingAdmins = "admins"
	PostingAll    = "all"
)

// TextMoved makes a notice of KIND_JOINED one of NoticeMoved. Its first member is the account itself.
const TextMoved = "moved"

var noticeKinds = map[bodyv1.Notice_Kind]NoticeKind{
	bodyv1.Notice_KIND_CREATED: NoticeCreated, bodyv1.Notice_KIND_ADDED: NoticeAdded,
	bodyv1.Notice_KIND_JOINED:  NoticeJoined,
	bodyv1.Notice_KIND_REMOVED: NoticeRemoved, bodyv1.Notice_KIND_LEFT: NoticeLeft,
	bodyv1.Notice_KIND_BANNED: NoticeBanned,
	bodyv1.Notice_KIND_ROLE:   NoticeRole, bodyv1.Notice_KIND_RENAMED: NoticeRenamed,
	bodyv1.Notice_KIND_DESCRIBED: NoticeDescribed,
	bodyv1.Notice_KIND_PICTURE:   NoticePicture, bodyv1.Notice_KIND_TIMER: NoticeTimer,
	bodyv1.Notice_KIND_DISBANDED: NoticeDisbanded,
	bodyv1.Notice_KIND_INVITED:   NoticeInvited, bodyv1.Notice_KIND_RETURNED: NoticeReturned,
	bodyv1.Notice_KIND_CALL: NoticeCall, bodyv1.Notice_KIND_GAP: NoticeGap, bodyv1.Notice_KIND_POSTING: NoticePosting,
}

// Notice describes an event in a group.
type Notice struct {
	Kind    NoticeKind
	By      ident.AccountID // the actor; zero if unknown
	Members []ident.AccountID
	Text    string       // the new name, description, role or timer
	Call    *call.Record // set for NoticeCall

	From, Until time.Time // set for NoticeGap
}

// NoticeOf converts a notice whose lengths content.DecodeBody has validated.
func NoticeOf(n *bodyv1.Notice) *Notice {
	out := &Notice{Kind: noticeKinds[n.GetKind()], Text: n.GetText(), Call: recordOf(n.GetCall())}
	copy(out.By[:], n.GetBy())
	members := n.GetMembers()
	if out.Kind == NoticeJoined && out.Text == TextMoved && len(members) > 0 {
		out = &Notice{Kind: NoticeMoved}
		members = members[1:]
	}
	if out.Kind == NoticeGap {
		out.From, out.Until = time.UnixMilli(n.GetFrom()), time.UnixMilli(n.GetUntil())
	}
	for _, b := range members {
		out.Members = append(out.Members, ident.AccountID(b))
	}
	return out
}

// TextOf returns the text of a message. A notice is rendered with current names.
func (c *Conversations) TextOf(tx *store.Tx, m *store.Message) string {
	if !m.Notice || m.Deleted {
		return m.Text
	}
	body, ok := content.DecodeBody(m.Body)
	if !ok {
		return m.Text
	}
	text := ""
	c.core.Failures.Try("read message "+m.ID.Short(), func() { text = c.NoticeText(tx, m.Conversation, NoticeOf(body.GetNotice())) })
	return text
}

// NoticeText renders a notice as a sentence.
func (c *Conversations) NoticeText(tx *store.Tx, conversation string, n *Notice) string {
	group := people.GroupOf(conversation)
	return NoticeSentence(n, c.core.Me, func(id ident.AccountID) string { return c.people.Announced(tx, group, id).Spoken(id) })
}

// NoticeSentence renders a notice as a sentence in which the account me is "you". name returns what to call the others.
func NoticeSentence(n *Notice, me ident.AccountID, name func(ident.AccountID) string) string {
	spoken := func(id ident.AccountID) string {
		if id == me {
			return "you"
		}
		return name(id)
	}
	by, known := spoken(n.By), n.By != ident.AccountID{}
	if n.Call != nil {
		return capital(callSentence(n.Call, by, n.By == me))
	}
	var all []string
	for _, id := range n.Members {
		all = append(all, spoken(id))
	}
	whom := listOf(all)
	were := "was"
	if len(n.Members) > 1 || len(n.Members) == 1 && n.Members[0] == me {
		were = "were"
	}
	// done returns "Alice added Bob", or "Bob was added" if the actor is unknown.
	done := func(verb, after string) string {
		if known {
			return by + " " + verb + " " + whom + after
		}
		return whom + " " + were + " " + verb + after
	}
	// set is "Alice changed the picture", or "the picture was changed".
	set := func(what, to string) string {
		if known {
			return by + " changed " + what + to
		}
		return what + " was changed" + to
	}
	var s string
	switch n.Kind {
	case NoticeCreated:
		s = by + " created the group " + quoted(n.Text)
	case NoticeAdded:
		s = done("added", "")
	case NoticeJoined:
		s = whom + " joined"
		if known { // otherwise this account itself joined
			s += " by a link"
		}
	case NoticeMoved:
		s = "the group has moved to the new server"
		if len(n.Members) > 0 {
			s += " without its open invitations: add " + whom + " again"
		}
	case NoticeReturned:
		s = whom + " " + were + " let back into the group"
	case NoticeRemoved:
		s = done("removed", "")
	case NoticeLeft:
		s = whom + " left"
	case NoticeBanned:
		s = done("banned", "")
	case NoticeRole:
		s = done("made", " "+roleWords[n.Text])
	case NoticeRenamed:
		s = set("the name", " to "+quoted(n.Text))
	case NoticeDescribed:
		s = set("the description", "")
	case NoticePicture:
		s = set("the picture", "")
	case NoticeTimer:
		s = set("disappearing messages", ": "+n.Text)
		if n.Text == "" {
			s = set("disappearing messages", ": off")
		}
	case NoticePosting:
		s = set("who can post", ": everyone")
		if n.Text == PostingAdmins {
			s = set("who can post", ": only admins and moderators")
		}
	case NoticeDisbanded:
		s = "the group was disbanded"
		if known {
			s = by + " disbanded the group"
		}
	case NoticeInvited:
		s = done("invited", "")
	case NoticeGap:
		s = "any messages " + core.Period(n.From, n.Until) + " are missing, because this device did not have their keys"
	default:
		s = "the group changed"
	}
	return capital(s)
}

var roleWords = map[string]string{"member": "a plain member", "moderator": "a moderator", "admin": "an admin"}

// listOf joins names: "Alice, Bob and Carol".
func listOf(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

func quoted(name string) string { return "“" + naming.Clean(name) + "”" }

func capital(s string) string {
	r, n := utf8.DecodeRuneInString(s)
	if n == 0 {
		return s
	}
	return string(unicode.ToUpper(r)) + s[n:]
}
