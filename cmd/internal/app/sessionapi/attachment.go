package sessionapi

import "github.com/starling-swarm/starling/client"

// Attachment is a file of a message.
type Attachment struct {
	ID         string `json:"id"` // what "attachment get" takes
	Name       string `json:"name"`
	Type       string `json:"type"`
	Size       uint64 `json:"size"`                  // bytes
	Width      int    `json:"width,omitempty"`       // pixels
	Height     int    `json:"height,omitempty"`      // pixels
	DurationMS int64  `json:"duration_ms,omitempty"` // of audio and video
	Voice      bool   `json:"voice,omitempty"`       // a voice message
	// ExpiresAt is when the nodes drop a file that is not on this device. It is left out for one that is.
	ExpiresAt *Millis `json:"expires_at,omitempty"`
	InBackup  bool    `json:"in_backup,omitempty"` // it can also be downloaded after that
}

func attachmentOf(a client.Attachment) Attachment {
	out := Attachment{ID: a.ID, Name: a.Name, Type: a.Type, Size: a.Size, Width: a.Width, Height: a.Height,
		DurationMS: a.Duration.Milliseconds(), Voice: len(a.Waveform) > 0, InBackup: a.InBackup}
	if !a.Downloaded && !a.ExpiresAt.IsZero() {
		out.ExpiresAt = new(Millis(a.ExpiresAt))
	}
	return out
}

// Attachments are the files of a conversation; kind attachment.list.
type Attachments struct {
	Attachments []AttachmentOfMessage `json:"attachments"`
}

// AttachmentOfMessage is an attachment together with its message.
type AttachmentOfMessage struct {
	Attachment
	Message string `json:"message"`
	From    string `json:"from"`
	SentAt  Millis `json:"sent_at"`
}

// AttachmentsOf returns the documents for the files of a message.
func AttachmentsOf(m client.Message) (out []AttachmentOfMessage) {
	for _, a := range m.Attachments {
		out = append(out, AttachmentOfMessage{attachmentOf(a), m.ID.String(), m.From.String(), Millis(m.SentAt)})
	}
	return out
}

// SavedAttachment is a file that was written into a directory; kind attachment.saved.
type SavedAttachment struct {
	Attachment
	Path string `json:"path"`
}

// SavedOf returns the document for an attachment that was saved at path.
func SavedOf(a client.Attachment, path string) SavedAttachment {
	a.Downloaded = true // by saving it
	return SavedAttachment{attachmentOf(a), path}
}
