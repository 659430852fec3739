package sessionapi

import (
	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// Message is a message of a conversation; kind message.
type Message struct {
	ID              string       `json:"id" jsonschema:"unique only together with from"`
	Short           string       `json:"short" jsonschema:"a short reference for commands"`
	Conversation    string       `json:"conversation" jsonschema:"account ID or group ID"`
	From            string       `json:"from" jsonschema:"the author's account ID"`
	FromName        string       `json:"from_name"`
	FromNamesake    bool         `json:"from_namesake,omitempty" jsonschema:"from_name looks like that of a contact or another member: show it with from"`
	Request         bool         `json:"request" jsonschema:"the author is not a contact"`
	Unverified      bool         `json:"unverified,omitempty" jsonschema:"the author's key is not checked yet, or was replaced"`
	Unsupported     bool         `json:"unsupported,omitempty" jsonschema:"this version cannot show its content"`
	Text            string       `json:"text" jsonschema:"empty if it is deleted or has only files"`
	SentAt          Millis       `json:"sent_at"`
	ReceivedAt      Millis       `json:"received_at"`
	Edited          bool         `json:"edited"`
	Deleted         bool         `json:"deleted"`
	ReplyTo         *string      `json:"reply_to" jsonschema:"ID of the quoted message"`
	ReplyToFrom     string       `json:"reply_to_from,omitempty" jsonschema:"author of the quoted message"`
	Reactions       []Reaction   `json:"reactions"`
	Attachments     []Attachment `json:"attachments"`
	Link            *Link        `json:"link,omitempty" jsonschema:"a preview supplied by the author"`
	Poll            *Poll        `json:"poll,omitempty" jsonschema:"set for a poll; text then has its question and options"`
	Played          bool         `json:"played,omitempty" jsonschema:"this voice message was played"`
	State           *string      `json:"state,omitempty" jsonschema:"the status, of your own messages only"`
	Cause           string       `json:"cause,omitempty" jsonschema:"why it failed or is still queued"`
	Cursor          int64        `json:"cursor" jsonschema:"for listen --since"`
	Mentions        []string     `json:"mentions" jsonschema:"account IDs"`
	MentionsMe      bool         `json:"mentions_me,omitempty"`
	MentionsAll     bool         `json:"mentions_all,omitempty"`
	ConcernsMe      bool         `json:"concerns_me,omitempty" jsonschema:"it mentions you or everybody, or answers you in a group"`
	QueuedElsewhere bool         `json:"queued_elsewhere,omitempty" jsonschema:"another of your devices is to send it; resend takes it over"`
	Automatic       bool         `json:"automatic,omitempty" jsonschema:"a bot's reply; do not answer it"`
	Folded          bool         `json:"folded,omitempty" jsonschema:"its author wrote it while only admins could post"`
	PassedOnBy      string       `json:"passed_on_by,omitempty" jsonschema:"the admin whose word it is that from wrote this pinned message"`
	Readers         *Readers     `json:"readers,omitempty" jsonschema:"only from message.show, for your own message in a group"`
	Notice          *Notice      `json:"notice,omitempty" jsonschema:"set for a call or a change of a group"`
}

// MessageChange is a message after a change; kind message.changed.
type MessageChange struct {
	Message
	Change string `json:"change" jsonschema:"edit, deletion, reaction or vote; closing a poll is an edit"`
	By     string `json:"by,omitempty" jsonschema:"the account that edited, reacted or voted"`
}

// MessageChangeOf returns the document for a message's change.
func MessageChangeOf(e client.Event) MessageChange {
	d := MessageChange{Message: MessageOf(*e.Message), Change: e.Text}
	if e.Contact != nil {
		d.By = e.Contact.String()
	}
	return d
}

// Notice describes a change to a group, or a call.
type Notice struct {
	Kind    string      `json:"kind"`
	By      string      `json:"by,omitempty"`
	Members []string    `json:"members"`
	Text    string      `json:"text,omitempty"` // the new name, role, ...
	Call    *CallRecord `json:"call,omitempty"`
	From    *Millis     `json:"from,omitempty"` // with Until, the period of a gap
	Until   *Millis     `json:"until,omitempty"`
}

func noticeOf(n *client.Notice) *Notice {
	if n == nil {
		return nil
	}
	d := &Notice{Kind: string(n.Kind), Members: accountStrings(n.Members), Text: n.Text,
		Call: callRecordOf(n)}
	if n.Kind == client.NoticeGap {
		d.From, d.Until = new(Millis(n.From)), new(Millis(n.Until))
	}
	if n.By != (ident.AccountID{}) {
		d.By = n.By.String()
	}
	return d
}

func accountStrings(ids []ident.AccountID) []string {
	out := []string{}
	for _, id := range ids {
		out = append(out, id.String())
	}
	return out
}

// Link is the sender's preview of a web page.
type Link struct {
	URL   string `json:"url"`
	Title string `json:"title"`
	About string `json:"about,omitempty"`
}

// Reaction is an emoji that somebody put on a message.
type Reaction struct {
	Emoji string `json:"emoji"`
	From  string `json:"from"`
}

// ShortRef returns the reference that people type for a message: a prefix of its ID, plus a prefix of its
// author's ID if the message ID is reused.
func ShortRef(m client.Message) string {
	if m.IDReused {
		return m.ID.Short() + "@" + m.From.Short()
	}
	return m.ID.Short()
}

// MessageOf returns the document for a message.
func MessageOf(m client.Message) Message {
	d := Message{
		ID: m.ID.String(), Short: ShortRef(m), Conversation: m.Conversation,
		From: m.From.String(), FromName: m.FromName, FromNamesake: m.FromNamesake, Request: m.Request, Unverified: m.Unverified,
		Played: m.Played, Text: m.Text, SentAt: Millis(m.SentAt), ReceivedAt: Millis(m.ReceivedAt),
		Edited:  m.Edited,
		Deleted: m.Deleted, Folded: m.Folded,
		Reactions: []Reaction{}, Attachments: []Attachment{}, Cursor: m.Seq,
		Mentions: accountStrings(m.Mentions), MentionsMe: m.MentionsMe, MentionsAll: m.MentionsAll,
		ConcernsMe: m.ConcernsMe, Notice: noticeOf(m.Notice),
		QueuedElsewhere: m.QueuedElsewhere, Automatic: m.Automatic, Unsupported: m.Unsupported, Poll: pollOf(m.Poll),
	}
	if m.PassedOnBy != nil {
		d.PassedOnBy = m.PassedOnBy.String()
	}
	if m.Link != nil {
		d.Link = &Link{URL: m.Link.URL, Title: m.Link.Title, About: m.Link.About}
	}
	if m.ReplyTo != nil {
		id := m.ReplyTo.String()
		d.ReplyTo = &id
		if m.ReplyToAuthor != nil {
			d.ReplyToFrom = m.ReplyToAuthor.String()
		}
	}
	if m.Mine {
		s := m.State.String()
		d.State, d.Cause = &s, causeOf(m.Cause)
	}
	for _, r := range m.Reactions {
		d.Reactions = append(d.Reactions, Reaction{r.Emoji, r.From.String()})
	}
	for _, at := range m.Attachments {
		d.Attachments = append(d.Attachments, attachmentOf(at))
	}
	return d
}

func causeOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// ExportedMessage is a line of a conversation's JSON export; kind message.
type ExportedMessage struct {
	Message
	Files []string `json:"files,omitempty"` // for each attachment its relative path, or "" if it is unavailable
}

// Sent is the delivery status of one of the account's messages; kind message.sent.
type Sent struct {
	ID       string    `json:"id"`
	Short    string    `json:"short"`
	To       string    `json:"to" jsonschema:"account ID or group ID"`
	Status   string    `json:"status" jsonschema:"queued, stored, delivered, read or failed"`
	Cause    string    `json:"cause,omitempty" jsonschema:"why it failed or is still queued"`
	Request  bool      `json:"request,omitempty" jsonschema:"the recipient has not accepted this account yet"`
	Replicas int       `json:"replicas" jsonschema:"how many nodes have it on disk, at least"`
	Path     []string  `json:"path,omitempty" jsonschema:"the relays, usually three"`
	Times    SentTimes `json:"times"`
	Existed  bool      `json:"existed,omitempty" jsonschema:"it was sent before under this ID, and not again"`
}

// SentTimes holds the times at which an own message reached each status.
type SentTimes struct {
	Queued    Millis `json:"queued"`
	Stored    Millis `json:"stored"`
	Delivered Millis `json:"delivered"`
	Read      Millis `json:"read"`
}

// SentOf returns the document for a receipt.
func SentOf(r client.Receipt) Sent {
	return Sent{
		ID: r.ID.String(), Short: r.ID.Short(), To: r.Conversation, Status: r.State.String(),
		Cause:   causeOf(r.Cause),
		Request: r.Request, Replicas: r.Replicas, Path: pathIDs(r.Path),
		Times: SentTimes{Queued: Millis(r.Queued), Stored: Millis(r.Stored), Delivered: Millis(r.Delivered),
			Read: Millis(r.Read)},
	}
}

// Typing names the contact who was told that this account is writing; kind typing.
type Typing struct {
	To string `json:"to"`
}

// Schedule lists the scheduled messages, soonest first; kind schedule.list.
type Schedule struct {
	Messages []Scheduled `json:"messages"`
}

// Scheduled is a message that will be sent later; kinds schedule and schedule.cancelled.
type Scheduled struct {
	ID    string `json:"id"`
	Short string `json:"short"`
	To    string `json:"to"`
	At    Millis `json:"at"`
	Text  string `json:"text"`

	Attachments []Attachment `json:"attachments,omitempty"`
	Held        bool         `json:"held,omitempty"` // until device.reviewed is told whether somebody else had the account
	Existed     bool         `json:"existed,omitempty" jsonschema:"it was scheduled before under this ID, and keeps its time"`
}

// ScheduledOf returns the document for a scheduled message.
func ScheduledOf(s client.Scheduled) Scheduled {
	d := Scheduled{ID: s.ID.String(), Short: s.ID.Short(), To: s.Peer.String(), At: Millis(s.At), Text: s.Text, Held: s.Held,
		Existed: s.Existed}
	for _, f := range s.Files {
		d.Attachments = append(d.Attachments, attachmentOf(f))
	}
	return d
}

// Readers holds the read receipts for a message in a group.
type Readers struct {
	Read    []string `json:"read" jsonschema:"account IDs"`
	Unread  int      `json:"unread" jsonschema:"members who have not read it, or have turned receipts off"`
	Unknown int      `json:"unknown" jsonschema:"members who may not have you as a contact, and then send no receipts"`
}

// ReadersOf returns the document for r, or nil.
func ReadersOf(r *client.Readers) *Readers {
	if r == nil {
		return nil
	}
	d := &Readers{Read: []string{}, Unread: r.Unread, Unknown: r.Unknown}
	for _, reader := range r.Read {
		d.Read = append(d.Read, reader.Account.String())
	}
	return d
}
