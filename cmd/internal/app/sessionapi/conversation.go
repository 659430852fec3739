package sessionapi

import "github.com/starling-swarm/starling/client"

// Conversations lists an account's conversations, pinned ones first and then newest first; kind conv.list.
type Conversations struct {
	Conversations []Conversation `json:"conversations"`
}

// Conversation is a conversation with a person, a group or oneself; kind conversation.
type Conversation struct {
	ID         string `json:"id"`
	Type       string `json:"type"`
	Name       string `json:"name"`
	Unread     int    `json:"unread"`
	Mentions   int    `json:"mentions"` // unread messages with concerns_me
	LastAt     Millis `json:"last_at"`
	Request    bool   `json:"request"`
	Pinned     bool   `json:"pinned"`
	Archived   bool   `json:"archived"`
	MutedUntil Millis `json:"muted_until"`
	Hidden     bool   `json:"hidden"`
	Marked     bool   `json:"marked_unread"`
	Expire     string `json:"expire,omitempty"` // as conv expire takes it
	Draft      string `json:"draft,omitempty"`
	Status     string `json:"status,omitempty"` // of a group, as in group show

	MentionsMuted bool `json:"mentions_muted,omitempty"` // the mute includes mentions
}

// ConversationOf returns the document for a conversation.
func ConversationOf(v client.Conversation) Conversation {
	d := Conversation{
		ID: v.ID, Type: v.Type, Name: v.Name, Unread: v.Unread, Mentions: v.Mentions,
		LastAt:  Millis(v.LastAt),
		Request: v.Request, Pinned: v.Pinned, Archived: v.Archived, MutedUntil: Millis(v.MutedUntil),
		Hidden: v.Hidden, Marked: v.Marked, Expire: "", Draft: v.Draft, Status: string(v.Status),
		MentionsMuted: v.MuteScope == client.MuteMentionsToo,
	}
	if v.Timer.After > 0 {
		d.Expire = FormatTimer(v.Timer)
	}
	return d
}

// Read says how many messages were marked as read; kind read.
type Read struct {
	Conversation string `json:"conversation"`
	Messages     int    `json:"messages"`
}

// FormatTimer formats an expiry timer in the syntax that the commands accept.
func FormatTimer(t client.Timer) string {
	switch {
	case t.After == 0:
		return "off"
	case t.AfterRead:
		return t.After.String() + ":read"
	}
	return t.After.String()
}

// Export describes an exported conversation; kind conv.export.
type Export struct {
	File     string `json:"file"`
	Messages int    `json:"messages"`
	Omitted  int    `json:"omitted"` // disappearing messages
}
