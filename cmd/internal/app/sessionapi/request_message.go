package sessionapi

import "github.com/starling-swarm/starling/internal/ident"

// SendOptions are the parameters that send and reply share.
type SendOptions struct {
	Text      string   `json:"text"`
	Files     []string `json:"files" help:"paths of files to attach"`
	Name      string   `json:"name" help:"file name that recipients see, for a single file"`
	ID        string   `json:"id" help:"a UUID of your choice; a message that is repeated with it is sent once"`
	Expire    string   `json:"expire" help:"off, or a timer such as 1h or 1h:read"`
	Wait      string   `json:"wait" help:"queued (default), stored, delivered or read"`
	Automatic bool     `json:"automatic" help:"mark it as a bot's reply, which bots do not answer"`
	Mention   []string `json:"mention" help:"the members that an @name in the text means, if several have that name"`

	MentionAll bool `json:"mention_all" help:"mention every member of the group, which admins and moderators can"`
	// Typed is set if a person has typed the text in a chat, where @all needs no MentionAll.
	Typed bool `json:"-"`
}

// SendRequest sends or schedules a message.
type SendRequest struct {
	To []string `json:"to" required:"true" help:"the recipients"`
	SendOptions
	Reply    string `json:"reply" help:"the message that this one replies to"`
	Location string `json:"location" help:"LAT,LON in decimal degrees, added to the text as a geo: link"`
	At       string `json:"at" help:"send later: 18:30, tomorrow 8am, 2d, or ISO 8601"`
	Keep     string `json:"keep" help:"how long nodes store the files (default: as long as the message)"`
	Original bool   `json:"original" help:"keep the metadata of pictures, videos and sounds"`
	Voice    bool   `json:"voice" help:"the file is a voice message (Ogg Opus or WAV)"`
	Record   bool   `json:"record" help:"record a voice message with the configured recorder"`
}

// Peers implements ConversationRequest.
func (r SendRequest) Peers() []string { return r.To }

// ReplyRequest replies to a message in its conversation.
type ReplyRequest struct {
	Message string `json:"message" required:"true"`
	SendOptions
}

// ForwardRequest sends a message's text and files to other conversations.
type ForwardRequest struct {
	Message  string   `json:"message" required:"true"`
	To       []string `json:"peer" required:"true" help:"the recipients"`
	Original bool     `json:"original" help:"keep the metadata of pictures, videos and sounds"`
	// File is the number of the only file to send, from 1. The text is then left out, unless there is no other file.
	File int `json:"-"`
}

// MessageRequest names a message.
type MessageRequest struct {
	Message string `json:"message" required:"true"`
}

// ReactRequest adds or removes a reaction.
type ReactRequest struct {
	Message string `json:"message" required:"true"`
	Emoji   string `json:"emoji" required:"true"`
}

// EditRequest replaces the text of a message.
type EditRequest struct {
	Message string `json:"message" required:"true"`
	Text    string `json:"text" required:"true"`
	// Chosen has the members whose names the user has picked from a list, so that they do not count as nicknames.
	Chosen []ident.AccountID `json:"-"`
}

// DeleteRequest deletes a message.
type DeleteRequest struct {
	Message     string `json:"message" required:"true"`
	ForEveryone bool   `json:"for_everyone" help:"also delete it for the recipients"`
}

// TypingRequest sends a typing indicator.
type TypingRequest struct {
	Peer string `json:"peer" required:"true"`
	Stop bool   `json:"stop" help:"typing has stopped"`
}

// Peers implements ConversationRequest.
func (r TypingRequest) Peers() []string { return []string{r.Peer} }

// WaitMessageRequest waits for a sent message to reach a state.
type WaitMessageRequest struct {
	ID  string `json:"id" required:"true" help:"the message"`
	For string `json:"for" help:"stored (default), delivered or read"`
}

// LogRequest selects stored messages.
type LogRequest struct {
	Peer   string `json:"peer" help:"the conversation (default all)"`
	Number int    `json:"number" help:"the newest N messages (default 50; with since, all)"`
	Since  string `json:"since" help:"an age or a time, such as 12h, 1w or 2026-12-01"`
	Around string `json:"around" help:"the messages before and after this one"`
}

// Peers implements ConversationRequest.
func (r LogRequest) Peers() []string { return []string{r.Peer} }

// SearchRequest searches stored messages.
type SearchRequest struct {
	Words  []string `json:"words" required:"true"`
	In     string   `json:"in" help:"only this conversation"`
	From   string   `json:"from" help:"only this author; me for your own messages"`
	Since  string   `json:"since" help:"an age or a time, such as 12h, 1w or 2026-12-01"`
	Has    string   `json:"has" help:"only messages with a file, image, voice or link"`
	Exact  bool     `json:"exact" help:"match case, accents and spaces"`
	Number int      `json:"number" help:"the newest N matches (default 50)"`
}

// ReceiveRequest waits for incoming messages.
type ReceiveRequest struct {
	Max    int    `json:"max" help:"return after N messages (default 1)"`
	Expect string `json:"expect" help:"only messages whose text matches this regular expression"`

	In        string `json:"in" help:"only this conversation"`
	From      string `json:"from" help:"only this author"`
	Since     string `json:"since" help:"an age or a time, such as 12h, 1w or 2026-12-01"`
	ReplyTo   string `json:"reply_to" help:"only replies to this message"`
	Strangers bool   `json:"strangers" help:"let people who are not contacts satisfy expect"`
}

// AttachmentListRequest lists the files of a conversation.
type AttachmentListRequest struct {
	Peer     string `json:"peer" required:"true"`
	Pictures bool   `json:"pictures" help:"draw previews; only affects terminals"`
}

// AttachmentRequest names an attachment, or all attachments of a message.
type AttachmentRequest struct {
	ID string `json:"id" required:"true" help:"an attachment ID such as 3f9a2c1b.2, or a message"`
}

// AttachmentGetRequest downloads an attachment, or all attachments of a message.
type AttachmentGetRequest struct {
	ID  string `json:"id" required:"true" help:"an attachment ID such as 3f9a2c1b.2, or a message"`
	Out string `json:"out" help:"directory, created if needed"`
}

// AttachmentSaveAllRequest downloads all attachments of a conversation.
type AttachmentSaveAllRequest struct {
	Peer string `json:"peer" required:"true"`
	Out  string `json:"out" help:"directory, created if needed"`
}

// FilePutRequest stores files in the conversation with oneself.
type FilePutRequest struct {
	Files []string `json:"file" required:"true" help:"paths"`
	Name  string   `json:"name" help:"name to store a single file under"`
	Keep  string   `json:"keep" help:"how long nodes store the files (default: as long as the message)"`
}

// FileRequest names a personal file.
type FileRequest struct {
	File string `json:"file" required:"true" help:"name or attachment ID"`
}

// FileGetRequest downloads a personal file.
type FileGetRequest struct {
	File string `json:"file" required:"true" help:"name or attachment ID"`
	Out  string `json:"out" help:"directory, created if needed"`
}
