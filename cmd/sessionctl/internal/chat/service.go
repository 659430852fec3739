package chat

import (
	"context"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/ident"
)

// Service is the part of service.Service that chat uses. It must be safe for concurrent use, as the result of
// Service.Interactive is.
type Service interface {
	Account(context.Context, sessionapi.NoParams) (client.Account, error)
	RenameAccount(context.Context, sessionapi.NameRequest) (service.Change[client.Account], error)
	ListSettings(context.Context, sessionapi.NoParams) (sessionapi.Settings, error)
	SetSetting(context.Context, sessionapi.SettingRequest) (service.Change[sessionapi.Setting], error)
	NetStatus(context.Context, sessionapi.NoParams) (client.NetStatus, error)
	SyncStatus(context.Context, sessionapi.NoParams) (client.SyncStatus, error)

	conversations
	messages
	contacts
	groups
	devices
}

type conversations interface {
	ListConversations(context.Context, sessionapi.ConvListRequest) ([]client.Conversation, error)
	ShowConversation(context.Context, sessionapi.PeerRequest) (client.Conversation, error)
	PinConversation(context.Context, sessionapi.ConvSwitchRequest) (service.ConvChange, error)
	Archive(context.Context, sessionapi.ConvSwitchRequest) (service.ConvChange, error)
	MarkUnread(context.Context, sessionapi.ConvSwitchRequest) (service.ConvChange, error)
	Mute(context.Context, sessionapi.ConvMuteRequest) (service.ConvChange, error)
	SetTimer(context.Context, sessionapi.ConvExpireRequest) (service.ConvChange, error)
	Clear(context.Context, sessionapi.PeerRequest) (service.ConvChange, error)
	Export(context.Context, sessionapi.ConvExportRequest) (service.Change[sessionapi.Export], error)
	MarkRead(context.Context, sessionapi.PeerRequest) (service.Change[sessionapi.Read], error)
	Typing(context.Context, sessionapi.TypingRequest) (service.Change[sessionapi.Typing], error)
	PrepareSend(context.Context) error
	SetDraft(ctx context.Context, peer, text string) error
}

type messages interface {
	Messages(context.Context, client.Filter) ([]client.Message, error)
	Quoted(context.Context, client.Message) (client.Message, error)
	Search(context.Context, sessionapi.SearchRequest) ([]client.Message, error)
	ListAttachments(context.Context, sessionapi.AttachmentListRequest) ([]client.Message, error)
	Send(context.Context, sessionapi.SendRequest) ([]service.Sent, error)
	Resend(context.Context, sessionapi.MessageRequest) ([]service.Sent, error)
	Edit(context.Context, sessionapi.EditRequest) (client.Message, error)
	React(context.Context, sessionapi.ReactRequest) (client.Message, error)
	Unreact(context.Context, sessionapi.ReactRequest) (client.Message, error)
	Vote(context.Context, sessionapi.PollVoteRequest) (client.Message, error)
	ClosePoll(context.Context, sessionapi.MessageRequest) (client.Message, error)
	Delete(context.Context, sessionapi.DeleteRequest) (client.Message, error)
}

type contacts interface {
	Peers(context.Context) ([]client.NamedPeer, error)
	FindPeer(ctx context.Context, name string) (ident.Peer, error)
	ListContacts(context.Context, sessionapi.NoParams) ([]client.Contact, error)
	AddContact(context.Context, sessionapi.ContactAddRequest) (service.Change[client.Contact], error)
	SetNick(context.Context, sessionapi.ContactNickRequest) (service.Change[client.Contact], error)
	Block(context.Context, sessionapi.PeerRequest) (service.Change[client.Contact], error)
	Unblock(context.Context, sessionapi.PeerRequest) (service.Change[client.Contact], error)
	RemoveContact(context.Context, sessionapi.PeerRequest) (service.Change[sessionapi.Removed], error)
	VerifyContact(context.Context, sessionapi.ContactVerifyRequest) (service.Safety, error)
	ShowRequest(context.Context, sessionapi.PeerRequest) ([]client.Message, error)
	ListRequests(context.Context, sessionapi.NoParams) ([]client.Request, error)
	AcceptRequest(context.Context, sessionapi.PeerRequest) (service.Change[client.Contact], error)
	DeclineRequest(context.Context, sessionapi.DeclineRequest) (service.Change[sessionapi.Removed], error)
}

type groups interface {
	ShowGroup(context.Context, sessionapi.GroupRequest) (view.Group, error)
	Mentionable(context.Context, sessionapi.GroupRequest) ([]refs.Named, error)
	PinnedMessages(context.Context, sessionapi.GroupRequest) ([]client.Message, error)
	CreateGroup(context.Context, sessionapi.GroupCreateRequest) (service.GroupChange, error)
	JoinGroup(context.Context, sessionapi.GroupJoinRequest) (view.Group, error)
	DeclineInvitation(context.Context, sessionapi.GroupRequest) (service.Change[sessionapi.GroupDeclined], error)
	ClearGroupMailbox(context.Context, sessionapi.GroupRequest) (service.GroupChange, error)
	SendToGroupAnyway(context.Context, sessionapi.GroupRequest) (service.GroupChange, error)
	KeepMember(context.Context, sessionapi.GroupKeepRequest) (service.GroupChange, error)
	TakeOverGroup(context.Context, sessionapi.GroupRequest) (service.GroupChange, error)
	LeaveGroup(context.Context, sessionapi.GroupRequest) (service.GroupChange, error)
	RenameGroup(context.Context, sessionapi.GroupRenameRequest) (service.GroupChange, error)
	DescribeGroup(context.Context, sessionapi.GroupDescribeRequest) (service.GroupChange, error)
	SetGroupPosting(context.Context, sessionapi.GroupPostingRequest) (service.GroupChange, error)
	CreateLink(context.Context, sessionapi.GroupLinkRequest) (service.NewLink, error)
	AddMembers(context.Context, sessionapi.GroupAddRequest) (service.GroupChange, error)
	RemoveMembers(context.Context, sessionapi.GroupRemoveRequest) (service.GroupChange, error)
	Promote(context.Context, sessionapi.GroupPromoteRequest) (service.GroupChange, error)
	Demote(context.Context, sessionapi.GroupDemoteRequest) (service.GroupChange, error)
	ApproveMember(context.Context, sessionapi.GroupMemberRequest) (service.GroupChange, error)
}

type devices interface {
	BackupOn(context.Context, sessionapi.NoParams) (service.Change[client.Backup], error)
	BackupOff(context.Context, sessionapi.NoParams) (service.Change[client.Backup], error)
	DismissLeftovers(context.Context, sessionapi.DeviceReviewRequest) (service.Change[client.Devices], error)
	ListDevices(context.Context, sessionapi.NoParams) (client.Devices, error)
	ApproveDevice(context.Context, sessionapi.DeviceApproveRequest) (service.DeviceChange, error)
	LinkDevice(context.Context, sessionapi.DeviceLinkRequest) (service.DeviceChange, error)
	RenameDevice(context.Context, sessionapi.DeviceRenameRequest) (service.DeviceChange, error)
	RevokeDevice(context.Context, sessionapi.DeviceRequest) (service.DeviceChange, error)
}

// none is the request of operations without parameters.
var none sessionapi.NoParams

// account returns the profile's account. Reading it cannot fail while the client is open.
func (m *Model) account() client.Account {
	acc, _ := m.svc.Account(m.ctx, none)
	return acc
}
