package sessionapi

import "time"

// A request is a struct whose JSON names are the parameters of a method. The tag "required" marks a parameter
// that must be present, and "help" describes it in the schema. The zero value selects the default.

// A ConversationRequest concerns particular conversations. Only such requests are open to a token that is
// limited to some conversations.
type ConversationRequest interface {
	// Peers returns the conversations as the caller named them.
	Peers() []string
}

// CallOptions are the parameters that every method accepts.
type CallOptions struct {
	Timeout time.Duration `json:"timeout" help:"how long to wait, such as 15s"`
	Yes     bool          `json:"yes" help:"confirm an operation that would ask first"`
	Sync    *bool         `json:"sync" help:"fetch first: false never, true always (default unless caught up)"`
}

// NoParams is the request of a method without parameters.
type NoParams struct{}

// NameRequest names a setting, a token, a hook, a username or the account.
type NameRequest struct {
	Name string `json:"name" required:"true"`
}

// PeerRequest names a person or a conversation.
type PeerRequest struct {
	Peer string `json:"peer" required:"true"`
}

// Peers implements ConversationRequest.
func (r PeerRequest) Peers() []string { return []string{r.Peer} }

// AvatarRequest sets or removes the account's picture.
type AvatarRequest struct {
	File string `json:"file" help:"path of a JPEG, PNG, GIF or WebP file"`
	None bool   `json:"none" help:"remove the picture"`
}

// SettingRequest changes a setting.
type SettingRequest struct {
	Name  string `json:"name" required:"true"`
	Value string `json:"value" required:"true" help:"on, off, or the setting's own value"`
}

// ContactAddRequest adds a contact.
type ContactAddRequest struct {
	ID   string `json:"id" required:"true" help:"@username, account ID or link"`
	Nick string `json:"nick" help:"a name that only you see"`
}

// ContactNickRequest sets a contact's nickname.
type ContactNickRequest struct {
	Peer string `json:"peer" required:"true"`
	Name string `json:"name" required:"true" help:"the nickname; empty removes it"`
}

// ContactVerifyRequest shows a safety number, and can mark the contact as verified.
type ContactVerifyRequest struct {
	Peer      string `json:"peer" required:"true"`
	Number    string `json:"number" help:"the digits that the contact sees; verifies if they match"`
	Undo      bool   `json:"undo" help:"remove the verified mark"`
	Confirmed bool   `json:"yes" help:"mark the contact as verified without a number"`
}

// DeclineRequest declines a message request.
type DeclineRequest struct {
	Peer  string `json:"peer" required:"true"`
	Block bool   `json:"block" help:"also block the sender"`
}

// ConvListRequest selects conversations.
type ConvListRequest struct {
	All    bool `json:"all" help:"include hidden conversations"`
	Number int  `json:"number" help:"return the first N (default all)"`
}

// ConvSwitchRequest turns a property of a conversation on or off.
type ConvSwitchRequest struct {
	Peer string `json:"peer" required:"true"`
	Off  bool   `json:"off" help:"undo it"`
}

// ConvMuteRequest mutes or unmutes a conversation.
type ConvMuteRequest struct {
	Peer string `json:"peer" required:"true"`
	For  string `json:"for" help:"duration such as 90m, 8h or 2d (default until unmuted)"`
	Off  bool   `json:"off" help:"unmute"`

	Mentions bool `json:"mentions" help:"also mute mentions, and replies to your messages"`
}

// ConvExpireRequest sets a conversation's timer for disappearing messages.
type ConvExpireRequest struct {
	Peer  string `json:"peer" required:"true"`
	Timer string `json:"timer" required:"true" help:"off, or a duration such as 1d or 1h:read"`
}

// ConvExportRequest writes a conversation to a directory.
type ConvExportRequest struct {
	Peer   string `json:"peer" required:"true"`
	Out    string `json:"out" required:"true" help:"directory, created if needed"`
	Format string `json:"format" help:"html (default), md or jsonl"`
	Files  bool   `json:"files" help:"include attachments"`
}

// DeviceRequest names a device by ID, ID prefix or label.
type DeviceRequest struct {
	Device string `json:"device" required:"true"`
}

// DeviceReviewRequest ends the review of a former device's changes, or answers its question.
type DeviceReviewRequest struct {
	Intruder bool `json:"intruder" help:"somebody else had the account: undo the open changes"`
	OnlyMe   bool `json:"only_me" help:"the changes were yours: keep them, and release held messages"`
}

// DeviceRenameRequest changes a device's label.
type DeviceRenameRequest struct {
	Device string `json:"device" required:"true"`
	Label  string `json:"label" required:"true"`
}

// HistoryFiles selects the files that are transferred with a message history.
type HistoryFiles struct {
	NoFiles    bool   `json:"no_files" help:"transfer messages only"`
	FilesLimit *int64 `json:"files_limit" help:"MB of files, the smallest ones (default: all files)"`
}

// DeviceApproveRequest links a device that was restored from the recovery phrase.
type DeviceApproveRequest struct {
	Code      string `json:"code" required:"true" help:"the code on the new device's screen"`
	NoHistory bool   `json:"no_history" help:"do not transfer the message history"`
	HistoryFiles
}

// DeviceLinkRequest links a device by its invitation.
type DeviceLinkRequest struct {
	Invitation string `json:"invitation" help:"the text on the new device's screen"`
	Label      string `json:"label" help:"ignored; the new device sets its own label"`
	NoHistory  bool   `json:"no_history" help:"do not transfer the message history"`
	HistoryFiles
}

// HistorySendRequest transfers the message history to another device.
type HistorySendRequest struct {
	Device string `json:"device" help:"ID, ID prefix or label (default the newest other device)"`
	HistoryFiles
}

// ConsumerRequest names a reader of the event log.
type ConsumerRequest struct {
	Consumer string `json:"consumer" required:"true"`
}

// EventsReadRequest reads a page of the event log.
type EventsReadRequest struct {
	Consumer string        `json:"consumer" required:"true"`
	Max      int           `json:"max" help:"at most N events (default 100, limit 1000)"`
	Wait     time.Duration `json:"wait" help:"how long to wait for an event, such as 1m"`
	After    int64         `json:"after" help:"skip events up to this seq; they stay unacknowledged"`
}

// EventsAckRequest acknowledges all events up to Seq.
type EventsAckRequest struct {
	Consumer string `json:"consumer" required:"true"`
	Seq      string `json:"seq" required:"true" help:"seq of the last processed event"`
	Only     bool   `json:"only" help:"acknowledge this event alone, and leave the earlier ones open"`
}

// EventsSetAsideRequest records an event that a consumer could not process.
type EventsSetAsideRequest struct {
	Consumer string `json:"consumer" required:"true"`
	Seq      string `json:"seq" required:"true"`
	Cause    string `json:"cause" help:"why it could not be processed"`
}

// EventsAttemptRequest reports an attempt at an event.
type EventsAttemptRequest struct {
	Consumer string `json:"consumer" required:"true"`
	Seq      string `json:"seq" required:"true"`
	Attempt  int    `json:"attempt" help:"its number, from 1"`
	Cause    string `json:"cause" help:"why it failed; without one, the event is no longer retried"`
}

// EventsReplayRequest delivers set-aside events again.
type EventsReplayRequest struct {
	Consumer string   `json:"consumer" required:"true"`
	Seq      []string `json:"seq" help:"the events (default all that were set aside)"`
}

// TokenCreateRequest creates a token for the HTTP interface.
type TokenCreateRequest struct {
	Name          string   `json:"name" required:"true"`
	Scope         string   `json:"scope" help:"read (default), send or admin"`
	Conversations []string `json:"conversation" help:"limit the token to these peers"`
}

// HookAddRequest adds a hook.
type HookAddRequest struct {
	Name       string `json:"name" required:"true"`
	Exec       string `json:"exec" help:"shell command to run for each message"`
	Webhook    string `json:"webhook" help:"URL to post each message to"`
	SecretFile string `json:"secret_file" help:"file with the webhook's signing secret"`
	All        bool   `json:"all" help:"deliver every event, not only incoming messages"`
	Answer     bool   `json:"answer" help:"send the output as a reply"`
	Strangers  bool   `json:"strangers" help:"include message requests"`
	Automatic  bool   `json:"automatic" help:"with answer: also reply to automatic replies"`

	Secret string `json:"-"` // used instead of SecretFile if not empty
}
