package content

import (
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/sealedfile"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Size limits of an attachment's fields, in bytes.
const (
	MaxPreview   = 8 << 10
	MaxWaveform  = 64
	maxName      = 1 << 10
	maxMediaType = 128
)

// ValidAttachment reports whether the fields of an untrusted attachment are within their limits.
func ValidAttachment(a *bodyv1.Attachment) bool {
	for _, m := range a.GetMailboxes() {
		if len(m) != len(ident.MailboxID{}) {
			return false
		}
	}
	size, boxes := a.GetSize(), len(a.GetMailboxes())
	return size <= sealedfile.MaxSize && boxes > 0 && boxes <= sealedfile.Chunks(size) &&
		len(a.GetKey()) == private.Size && len(a.GetDigest()) == 32 && len(a.GetName()) <= maxName &&
		len(a.GetMediaType()) <= maxMediaType && len(a.GetPreview()) <= MaxPreview &&
		len(a.GetWaveform()) <= MaxWaveform
}

// Attachments returns the files of a message.
func Attachments(b *bodyv1.Body) []*bodyv1.Attachment {
	if e := b.GetEdit(); e != nil {
		return e.GetText().GetAttachments()
	}
	return b.GetText().GetAttachments()
}
