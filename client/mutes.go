package client

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/unixms"
)

// MuteScope says which messages notify although their conversation is muted.
type MuteScope uint8

const (
	// MuteUnstated is the scope of a mute that release 0.7 has set: those with [Message.MentionsMe] notify while a client runs.
	MuteUnstated = MuteScope(conv.MuteUnstated)
	// MuteMessages is the scope of Mute: those with [Message.ConcernsMe] notify.
	MuteMessages = MuteScope(conv.MuteMessages)
	// MuteMentionsToo is the scope of MuteWithMentions: none notify.
	MuteMentionsToo = MuteScope(conv.MuteMentionsToo)
)

// Silences reports whether the conversation's mute keeps one of its messages from notifying.
func (v Conversation) Silences(m *Message, now time.Time) bool {
	switch {
	case !v.MutedUntil.After(now):
		return false
	case v.MuteScope == MuteUnstated:
		return !m.MentionsMe
	}
	return v.MuteScope != MuteMessages || !m.ConcernsMe
}

// Alerts returns the number of unread messages that the conversation's mute lets through.
func (v Conversation) Alerts(now time.Time) int {
	switch {
	case !v.MutedUntil.After(now):
		return v.Unread
	case v.MuteScope == MuteMentionsToo:
		return 0
	}
	return v.Mentions
}

// Mute suppresses the conversation's notifications until a time, at most Forever. Those of mentions remain. The zero time
// unmutes it.
func (h ConversationHandle) Mute(ctx context.Context, until time.Time) error {
	return h.mute(ctx, until, conv.MuteMessages)
}

// MuteWithMentions is like Mute, but also suppresses the notifications of mentions.
func (h ConversationHandle) MuteWithMentions(ctx context.Context, until time.Time) error {
	return h.mute(ctx, until, conv.MuteMentionsToo)
}

func (h ConversationHandle) mute(ctx context.Context, until time.Time, scope conv.MuteScope) error {
	var end unixms.Time
	if !until.IsZero() {
		end = unixms.Time(min(max(until.UnixMilli(), 0), forever))
	}
	return h.c.changeDocuments(ctx, "change conversation", h.peer, func(tx *store.Tx, _ *core.Effects, now unixms.Time) error {
		return h.c.convs.SetMute(tx, now, conv.SubjectOfPeer(h.peer), end, scope)
	})
}
