package service

import (
	"cmp"
	"context"
	"io"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/export"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// ConvChange is the result of changing a conversation.
type ConvChange = Change[client.Conversation]

// ListConversations returns pinned conversations, then the others by their last message.
func (s *Service) ListConversations(ctx context.Context,
	r sessionapi.ConvListRequest) ([]client.Conversation, error) {
	if err := checkCount(s.param("number"), r.Number); err != nil {
		return nil, err
	}
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return nil, err
	}
	return c.ListConversations(ctx, client.ConversationFilter{Hidden: r.All, Limit: r.Number})
}

// ShowConversation returns one conversation, even if it is hidden.
func (s *Service) ShowConversation(ctx context.Context,
	r sessionapi.PeerRequest) (v client.Conversation, err error) {
	s.focusOnPeer(r.Peer)
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return v, err
	}
	id, err := s.find(c).AnyPeer(ctx, r.Peer)
	if err != nil {
		return v, err
	}
	v, err = c.Conversation(id).Get(ctx)
	return v, wrap("conv show", err, s.hint("conv list"))
}

type convAction func(client.ConversationHandle, context.Context) error

func (s *Service) changeConv(ctx context.Context, what, name, summary string,
	find func(refs.Finder, context.Context, string) (ident.Peer, error), do convAction) (ConvChange, error) {
	return changePeer(ctx, s, what, name, find, func(c *client.Client, id ident.Peer) (ConvChange, error) {
		if err := do(c.Conversation(id), ctx); err != nil {
			return ConvChange{}, err
		}
		v, err := c.Conversation(id).Get(ctx)
		if err != nil { // nothing is left of it
			v = client.Conversation{ID: id.String(), Type: "direct"}
			if _, ok := id.(ident.GroupID); ok {
				v.Type = "group"
			}
		}
		return ConvChange{v, summary}, nil
	})
}

func (s *Service) switchConv(ctx context.Context, what, state string, r sessionapi.ConvSwitchRequest,
	on, off convAction) (ConvChange, error) {
	if r.Off {
		return s.changeConv(ctx, what, r.Peer, "no longer "+state, refs.Finder.AnyPeer, off)
	}
	return s.changeConv(ctx, what, r.Peer, state, refs.Finder.AnyPeer, on)
}

// PinConversation keeps a conversation at the top of the list.
func (s *Service) PinConversation(ctx context.Context, r sessionapi.ConvSwitchRequest) (ConvChange, error) {
	return s.switchConv(ctx, "conv pin", "pinned", r, client.ConversationHandle.Pin,
		client.ConversationHandle.Unpin)
}

// Archive archives a conversation.
func (s *Service) Archive(ctx context.Context, r sessionapi.ConvSwitchRequest) (ConvChange, error) {
	return s.switchConv(ctx, "conv archive", "archived", r, client.ConversationHandle.Archive,
		client.ConversationHandle.Unarchive)
}

// Hide leaves a conversation out of the list until its next message.
func (s *Service) Hide(ctx context.Context, r sessionapi.ConvSwitchRequest) (ConvChange, error) {
	return s.switchConv(ctx, "conv hide", "hidden", r, client.ConversationHandle.Hide,
		client.ConversationHandle.Show)
}

// MarkUnread marks a conversation as unread.
func (s *Service) MarkUnread(ctx context.Context, r sessionapi.ConvSwitchRequest) (ConvChange, error) {
	return s.switchConv(ctx, "conv mark-unread", "marked as unread", r, client.ConversationHandle.MarkUnread,
		client.ConversationHandle.Unmark)
}

// Clear deletes a conversation's messages from all of the account's devices.
func (s *Service) Clear(ctx context.Context, r sessionapi.PeerRequest) (ConvChange, error) {
	s.sess.SurviveFullDisk()
	return s.changeConv(ctx, "conv clear", r.Peer, "cleared on your devices", refs.Finder.AnyPeer,
		client.ConversationHandle.Clear)
}

// Mute mutes or unmutes a conversation.
func (s *Service) Mute(ctx context.Context, r sessionapi.ConvMuteRequest) (ConvChange, error) {
	until, summary := client.Forever(), "muted"
	switch {
	case r.Off:
		until, summary = time.Time{}, "no longer muted"
	case r.For != "":
		d, err := parseSpan(s.param("for"), r.For)
		if err != nil {
			return ConvChange{}, err
		}
		s.focusOnPeer(r.Peer)
		c, err := s.sess.Online(ctx)
		if err != nil {
			return ConvChange{}, err
		}
		s.awaitTime(ctx, c)
		until = s.now().Add(d)
		summary = "muted until " + render.Minute(until, s.cfg.Zone)
	}
	mute := client.ConversationHandle.Mute
	if r.Mentions && !r.Off {
		mute, summary = client.ConversationHandle.MuteWithMentions, summary+", also for mentions"
	}
	return s.changeConv(ctx, "conv mute", r.Peer, summary, refs.Finder.AnyPeer,
		func(h client.ConversationHandle, ctx context.Context) error { return mute(h, ctx, until) })
}

// SetTimer sets the timer for disappearing messages, for everyone in a conversation.
func (s *Service) SetTimer(ctx context.Context, r sessionapi.ConvExpireRequest) (ConvChange, error) {
	t, err := parseTimer(r.Timer)
	if err != nil {
		return ConvChange{}, err
	}
	return s.changeConv(ctx, "conv expire", r.Peer, "new messages disappear: "+sessionapi.FormatTimer(t),
		refs.Finder.Peer,
		func(h client.ConversationHandle, ctx context.Context) error { return h.SetTimer(ctx, t) })
}

// MarkRead marks all messages of a conversation as read.
func (s *Service) MarkRead(ctx context.Context, r sessionapi.PeerRequest) (Change[sessionapi.Read], error) {
	return changePeer(ctx, s, "read", r.Peer, refs.Finder.AnyPeer,
		func(c *client.Client, id ident.Peer) (out Change[sessionapi.Read], err error) {
			if err := s.syncIfBehind(ctx, c); err != nil {
				return out, err
			}
			n, err := c.Conversation(id).MarkRead(ctx)
			return Change[sessionapi.Read]{sessionapi.Read{Conversation: id.String(), Messages: n},
				render.Count(n, "message") + " read"}, err
		})
}

// SetDraft saves the unsent text of a conversation.
func (s *Service) SetDraft(ctx context.Context, peer, text string) error {
	id, err := s.FindPeer(ctx, peer)
	if err != nil {
		return err
	}
	return wrap("save draft", s.sess.Client.Conversation(id).SetDraft(ctx, text))
}

// PrepareSend is called when the user begins to write where there are no typing indicators. See client.Client.PrepareSend.
func (s *Service) PrepareSend(ctx context.Context) error {
	c, err := s.sess.Online(ctx)
	if err == nil {
		c.PrepareSend()
	}
	return err
}

// Typing sends a typing indicator to a contact.
func (s *Service) Typing(ctx context.Context,
	r sessionapi.TypingRequest) (out Change[sessionapi.Typing], err error) {
	s.focusOnPeer(r.Peer)
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	id, err := s.find(c).Account(ctx, r.Peer)
	if err != nil {
		return out, err
	}
	send := client.ConversationHandle.Typing
	if r.Stop {
		send = client.ConversationHandle.StoppedTyping
	}
	if err = send(c.Conversation(id), ctx); err == nil && !s.interactive {
		err = c.FlushChanges(ctx)
	}
	if err != nil {
		return out, s.sess.WrapError("typing", err)
	}
	return changed(sessionapi.Typing{To: id.String()}, "typing indicator sent")
}

// Export writes a conversation to a directory.
func (s *Service) Export(ctx context.Context,
	r sessionapi.ConvExportRequest) (out Change[sessionapi.Export], err error) {
	format := cmp.Or(r.Format, "html")
	switch {
	case export.Formats[format] == "":
		return out, s.usage("{format} %s: want html, md or jsonl", format)
	case r.Out == "":
		e := s.usage("conv export: {out} DIR is required")
		e.Needs = []string{"--out", "export"}
		return out, e
	}
	s.focusOnPeer(r.Peer)
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return out, err
	}
	id, err := s.FindPeer(ctx, r.Peer)
	if err != nil {
		return out, err
	}
	var counted sessionapi.Export
	v := s.exportable(ctx, c, id, &counted)
	if r.Files {
		v.Save = func(f client.Attachment, dir string) string {
			path, err := c.SaveAttachment(ctx, f, dir)
			if err != nil {
				s.warn(reason.Of(reason.FileNotExported, "file", f.Name, "cause", err),
					"file %s was not exported: %v", render.Printable(f.Name), err)
			}
			return path
		}
	}
	path, err := export.Write(s.sess.Path(r.Out), format, v)
	if err != nil {
		return out, wrap("conv export", err)
	}
	counted.File = filepath.Join(r.Out, filepath.Base(path))
	return changed(counted, "%s in %s", render.Count(counted.Messages, "message"), counted.File)
}

// exportable returns a conversation's messages, with the names and pictures of their authors. It omits those that
// disappear, because an export would outlast them. Reading the messages counts them in counted.
func (s *Service) exportable(ctx context.Context, c *client.Client, id ident.Peer, counted *sessionapi.Export) export.Conversation {
	v := export.Conversation{Name: refs.PeerLabel(ctx, c, id), Called: refs.NamesIn(ctx, c, id), Zone: s.cfg.Zone,
		Failures: s.sess.Failures(),
		Picture: func(id ident.AccountID) []byte {
			b, _ := c.Contact(id).Picture(ctx) // the page works without it
			return b
		}}
	v.Messages = func(yield func(client.Message, error) bool) {
		for m, err := range c.Conversation(id).All(ctx) {
			if m.Disappears {
				counted.Omitted++
				continue
			}
			if !yield(m, err) {
				return
			}
			counted.Messages++
		}
		if counted.Omitted > 0 {
			s.warn(reason.Of(reason.DisappearingOmitted, "count", counted.Omitted), "the export leaves out %s",
				render.Count(counted.Omitted, "disappearing message"))
		}
	}
	return v
}

// ExportArchive writes a conversation to w as a ZIP file with an HTML page and the attachments. Those of a message
// request are left out.
func (s *Service) ExportArchive(ctx context.Context, id ident.Peer, w io.Writer) error {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return err
	}
	v := s.exportable(ctx, c, id, new(sessionapi.Export))
	about, _ := c.Conversation(id).Get(ctx) // it may have no message
	return export.WriteArchive(w, v, func(f client.Attachment) io.ReadCloser {
		if about.Request {
			return nil
		}
		in, err := c.SeekAttachment(ctx, f)
		if err != nil {
			s.warn(reason.Of(reason.FileNotExported, "file", f.Name, "cause", err),
				"file %s was not exported: %v", render.Printable(f.Name), err)
			return nil
		}
		return in
	})
}
