package sessionapi

import "github.com/starling-swarm/starling/client"

// Storage is the space that a profile takes on its device; kind storage. Sizes are in bytes.
type Storage struct {
	Conversations []ConversationStorage `json:"conversations"` // largest first
	FileBytes     int64                 `json:"file_bytes"`
	MessageBytes  int64                 `json:"message_bytes"`
	FreeBytes     *int64                `json:"free_bytes"` // null: unknown
	Queued        int                   `json:"queued"`     // files that a running download queue has yet to fetch
	QueuedBytes   int64                 `json:"queued_bytes"`
	Paused        bool                  `json:"paused"` // they wait for space
}

// ConversationStorage is the space that the files of a conversation take.
type ConversationStorage struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	FileSpace
}

// FileSpace counts files on a device.
type FileSpace struct {
	Files        int    `json:"files"`
	Bytes        int64  `json:"bytes"`
	Expired      int    `json:"expired"` // of them, those that cannot be downloaded again
	ExpiredBytes int64  `json:"expired_bytes"`
	NextExpiry   Millis `json:"next_expiry"` // of the others
}

// FileSpaceOf returns the document for a count of files.
func FileSpaceOf(s client.FileSpace) FileSpace {
	return FileSpace{s.Files, s.Bytes, s.Expired, s.ExpiredBytes, Millis(s.NextExpiry)}
}

// StorageOf returns the document for a profile's space. name returns the name of a conversation.
func StorageOf(s client.Storage, name func(conversation string) string) Storage {
	out := Storage{Conversations: []ConversationStorage{}, FileBytes: s.Files, MessageBytes: s.Messages,
		Queued: s.Queued, QueuedBytes: s.QueuedBytes, Paused: s.Paused}
	if s.Free >= 0 {
		out.FreeBytes = &s.Free
	}
	for _, c := range s.Conversations {
		out.Conversations = append(out.Conversations,
			ConversationStorage{c.Conversation, name(c.Conversation), FileSpaceOf(c.FileSpace)})
	}
	return out
}

// StorageFreeRequest removes files of a conversation from this device.
type StorageFreeRequest struct {
	Peer    string `json:"peer" required:"true"`
	Before  string `json:"before" help:"only files from before this time, such as 90d or 2026-01-31"`
	Expired bool   `json:"expired" help:"also the files that cannot be downloaded again"`
	DryRun  bool   `json:"dry_run" help:"only count the files"`
}

// StorageFreed counts the files that were removed; kind storage.freed.
type StorageFreed struct {
	Conversation string `json:"conversation"`
	FileSpace
	Kept   int  `json:"kept"` // files that were spared, because they cannot be downloaded again
	DryRun bool `json:"dry_run"`
}
