package refs

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

// Message reads a reference to a message: last, last:PEER, or an ID or its first 7 or more digits, optionally
// followed by @AUTHOR. Authors choose their IDs, so several can use the same one. Without an author it then
// means the message that came first.
func (f Finder) Message(ctx context.Context, ref string) (client.Message, error) {
	return f.message(ctx, ref, nil)
}

// OwnMessage is like Message, but prefers the account's own messages.
func (f Finder) OwnMessage(ctx context.Context, ref string) (client.Message, error) {
	return f.message(ctx, ref, func(m client.Message) bool { return m.Mine })
}

// MessageIn is like Message, but prefers the conversations with the named peers.
func (f Finder) MessageIn(ctx context.Context, ref string, peers []string) (client.Message, error) {
	return f.message(ctx, ref, func(m client.Message) bool {
		return slices.ContainsFunc(peers, func(name string) bool {
			id, err := f.Peer(ctx, name)
			return err == nil && id.String() == m.Conversation
		})
	})
}

// MessageToDelete is like OwnMessage, but requires the author if others share the ID. Otherwise a moderator
// who deletes a spammer's copy by its ID would delete the original.
func (f Finder) MessageToDelete(ctx context.Context, ref string) (client.Message, error) {
	found, err := f.messages(ctx, ref)
	if err != nil {
		return client.Message{}, err
	}
	if len(found) > 1 && !found[0].Mine {
		return client.Message{}, ambiguous(ref, found)
	}
	return f.OwnMessage(ctx, ref)
}

// IsLastOfAll reports whether ref means the newest message of all conversations.
func IsLastOfAll(ref string) bool { return strings.TrimPrefix(ref, "#") == "last" }

// ConversationOf returns the conversation of a message. It fails if several messages match ref.
func (f Finder) ConversationOf(ctx context.Context, ref string) (ident.Peer, error) {
	found, err := f.messages(ctx, ref)
	if err != nil {
		return nil, err
	}
	if len(found) > 1 {
		return nil, ambiguous(ref, found)
	}
	return f.Client.ResolveConversation(ctx, found[0].Conversation)
}

func (f Finder) message(ctx context.Context, ref string,
	prefer func(client.Message) bool) (client.Message, error) {
	found, err := f.messages(ctx, ref)
	if err != nil {
		return client.Message{}, err
	}
	if len(found) > 1 && prefer != nil && slices.ContainsFunc(found, prefer) {
		found = slices.DeleteFunc(found, func(m client.Message) bool { return !prefer(m) })
	}
	if slices.ContainsFunc(found, func(m client.Message) bool { return m.ID != found[0].ID }) {
		return client.Message{}, ambiguous(ref, found)
	}
	return found[0], nil
}

// messages returns all messages that ref can mean, at least one, in the order in which they came.
func (f Finder) messages(ctx context.Context, typed string) ([]client.Message, error) {
	typed = strings.TrimPrefix(typed, "#")
	if typed == "last" || strings.HasPrefix(typed, "last:") {
		m, err := f.lastMessage(ctx, typed)
		return []client.Message{m}, err
	}
	prefix, author, hasAuthor := strings.Cut(typed, "@")
	prefix = pasted.ID(prefix)
	if id, err := ident.ParseMessageID(prefix); err == nil {
		prefix = id.String()
	}
	if len(prefix) < 7 || !isHex(prefix) || hasAuthor && author == "" {
		return nil, cli.Usage("message %s: want last, last:PEER, or at least 7 digits of an ID",
			render.Printable(typed))
	}
	digits := pasted.ID(author) // of the author's account ID
	if hasAuthor && (len(digits) < 7 || !isHex(digits)) {
		id, err := f.AnyAccount(ctx, author)
		if err != nil {
			return nil, err
		}
		digits = id.String()
	}
	found, err := f.Client.Messages(ctx, client.Filter{IDPrefix: prefix})
	if err != nil {
		return nil, err
	}
	found = slices.DeleteFunc(found, func(m client.Message) bool {
		return !strings.HasPrefix(m.From.String(), digits) || f.checkAllowed(m.Conversation) != nil
	})
	slices.SortFunc(found, func(a, b client.Message) int { return cmp.Compare(a.Seq, b.Seq) })
	switch {
	case len(found) == 0:
		return nil, f.noMessage(prefix + typed[strings.Index(typed+"@", "@"):])
	case hasAuthor && slices.ContainsFunc(found, func(m client.Message) bool { return m.From != found[0].From }):
		return nil, ambiguous(typed, found)
	}
	return found, nil
}

func isHex(s string) bool { return strings.Trim(s, "0123456789abcdef") == "" }

// ambiguous is the error of a reference that fits several messages. It lists exact references to the first
// few.
func ambiguous(ref string, found []client.Message) error {
	e := cli.Usage("message %s: the ID is ambiguous; use one of these", render.Printable(ref))
	for _, m := range found[:min(len(found), 8)] {
		e.List = append(e.List, m.Ref().String())
	}
	return e
}

// lastMessage returns the newest message that is not a group notice.
func (f Finder) lastMessage(ctx context.Context, ref string) (client.Message, error) {
	newest := client.Filter{Newest: true}
	if _, name, ok := strings.Cut(ref, ":"); ok {
		id, err := f.Peer(ctx, name)
		if err != nil {
			return client.Message{}, err
		}
		newest.Conversation = id.String()
	} else if len(f.Only) == 1 {
		newest.Conversation = f.Only[0]
	} else if len(f.Only) > 1 {
		return client.Message{}, cli.Usage("message last: name the conversation, as in last:%s", f.Only[0])
	}
	for _, limit := range []int{8, 0} {
		newest.Limit = limit
		found, err := f.Client.Messages(ctx, newest)
		if err != nil {
			return client.Message{}, err
		}
		for _, f := range slices.Backward(found) {
			if f.Notice == nil {
				return f, nil
			}
		}
	}
	return client.Message{}, f.noMessage(ref)
}

func (f Finder) noMessage(ref string) error {
	return cli.Fail("no such message "+render.Printable(ref),
		fault.New(fault.NotFound, "", "it is not stored on this device").Because(reason.MessageGone), f.Self+" log")
}
