package chat

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/ident"
)

func (f *fake) FindPeer(_ context.Context, name string) (ident.Peer, error) {
	return ident.ParsePeer(name)
}

func (f *fake) ListSettings(context.Context, sessionapi.NoParams) (sessionapi.Settings, error) {
	return sessionapi.Settings{Settings: []sessionapi.Setting{{Name: "receipts", On: true},
		{Name: "bell", Here: true, Value: "off"}, {Name: "notify", Here: true, Value: "off"}}}, nil
}

// changeMessage records an operation, applies it to a message and emits the event.
func (f *fake) changeMessage(ref, done string, change func(*client.Message)) (client.Message, error) {
	if f.refuse != nil {
		return client.Message{}, f.refuse
	}
	f.done = append(f.done, done)
	for _, all := range f.messages {
		for i := range all {
			if all[i].Ref().String() == ref {
				change(&all[i])
				f.events = append(f.events, client.Event{Kind: client.EventUpdate, Message: &all[i]})
			}
		}
	}
	return client.Message{}, nil
}

func (f *fake) Send(_ context.Context, r sessionapi.SendRequest) ([]service.Sent, error) {
	if f.refuse != nil {
		return nil, f.refuse
	}
	peer, _ := ident.ParsePeer(r.To[0])
	m := f.say(peer, alice, r.Text, 0)
	m.State = client.StateQueued
	for _, quoted := range f.messages[r.To[0]] {
		if quoted.Ref().String() == r.Reply {
			m.ReplyTo = &quoted.ID
		}
	}
	f.events = append(f.events, client.Event{Kind: client.EventMessage, Message: m})
	f.done = append(f.done, strings.Join(slices.Concat([]string{"send " + r.Text}, r.Files, r.Mention), " + "))
	return []service.Sent{{}}, f.failSent
}

func (f *fake) Edit(_ context.Context, r sessionapi.EditRequest) (client.Message, error) {
	return f.changeMessage(r.Message, "edit "+r.Text, func(m *client.Message) {
		m.Text,
			m.Edited = r.Text, true
	})
}

func (f *fake) React(_ context.Context, r sessionapi.ReactRequest) (client.Message, error) {
	return f.changeMessage(r.Message, "react "+r.Emoji+" true",
		func(m *client.Message) { m.Reactions = []client.Reaction{{Emoji: r.Emoji, From: alice}} })
}

func (f *fake) Unreact(_ context.Context, r sessionapi.ReactRequest) (client.Message, error) {
	return f.changeMessage(r.Message, "react "+r.Emoji+" false", func(m *client.Message) { m.Reactions = nil })
}

func (f *fake) Delete(_ context.Context, r sessionapi.DeleteRequest) (client.Message, error) {
	return f.changeMessage(r.Message, fmt.Sprint("delete ", r.ForEveryone),
		func(m *client.Message) { m.Text, m.Deleted = "", true })
}

func (f *fake) MarkRead(_ context.Context,
	r sessionapi.PeerRequest) (c service.Change[sessionapi.Read], _ error) {
	peer, _ := ident.ParsePeer(r.Peer)
	v := f.conversation(peer)
	v.Unread, v.Mentions = 0, 0
	f.done = append(f.done, "read")
	return c, f.refuse
}

func (f *fake) SetDraft(_ context.Context, id, text string) error {
	peer, _ := ident.ParsePeer(id)
	f.conversation(peer).Draft = text
	return f.refuse
}

func (f *fake) PrepareSend(context.Context) error { return nil }

func (f *fake) Typing(context.Context,
	sessionapi.TypingRequest) (c service.Change[sessionapi.Typing], _ error) {
	return c, nil
}

// record notes an operation with its request.
func record[T any](f *fake, op string, request any) (service.Change[T], error) {
	f.done = append(f.done, fmt.Sprint(op, " ", request))
	return service.Change[T]{Summary: "done"}, f.refuse
}

func (f *fake) PinConversation(_ context.Context,
	r sessionapi.ConvSwitchRequest) (service.Change[client.Conversation], error) {
	return record[client.Conversation](f, "PinConversation", r)
}

func (f *fake) AcceptRequest(_ context.Context,
	r sessionapi.PeerRequest) (service.Change[client.Contact], error) {
	return record[client.Contact](f, "AcceptRequest", r)
}

func (f *fake) DeclineRequest(_ context.Context,
	r sessionapi.DeclineRequest) (service.Change[sessionapi.Removed], error) {
	return record[sessionapi.Removed](f, "DeclineRequest", r)
}

func (f *fake) SetNick(_ context.Context,
	r sessionapi.ContactNickRequest) (service.Change[client.Contact], error) {
	return record[client.Contact](f, "SetNick", r)
}

func (f *fake) ApproveDevice(_ context.Context,
	r sessionapi.DeviceApproveRequest) (service.Change[client.Device], error) {
	return record[client.Device](f, "ApproveDevice", r)
}

func (f *fake) LinkDevice(_ context.Context, r sessionapi.DeviceLinkRequest) (service.Change[client.Device], error) {
	return record[client.Device](f, "LinkDevice", r)
}

func (f *fake) RevokeDevice(_ context.Context,
	r sessionapi.DeviceRequest) (service.Change[client.Device], error) {
	return record[client.Device](f, "RevokeDevice", r)
}

func (f *fake) SetSetting(_ context.Context,
	r sessionapi.SettingRequest) (service.Change[sessionapi.Setting], error) {
	return record[sessionapi.Setting](f, "SetSetting", r)
}

func (f *fake) Promote(_ context.Context,
	r sessionapi.GroupPromoteRequest) (service.Change[view.Group], error) {
	return record[view.Group](f, "Promote", r)
}

func (f *fake) AddMembers(_ context.Context,
	r sessionapi.GroupAddRequest) (service.Change[view.Group], error) {
	return record[view.Group](f, "AddMembers", r)
}
