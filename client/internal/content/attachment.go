package content

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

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

// unstatedKeep is the assumed TTL of a file whose message states none.
const unstatedKeep = 14 * 24 * time.Hour

// Kept returns how long the nodes keep a file after its message is stored, as its sender says.
func Kept(f *bodyv1.Attachment) time.Duration {
	if f.GetKeepSeconds() == 0 {
		return unstatedKeep
	}
	return time.Duration(f.GetKeepSeconds()) * time.Second
}

const (
	labelKeyName   = "starling/v1/file-name\x00"
	labelReference = "starling/v1/file-reference\x00"
)

// KeyName returns the name in a profile of the first file with a key.
func KeyName(key []byte) [16]byte {
	sum := sha256.Sum256(append([]byte(labelKeyName), key...))
	return [16]byte(sum[:16])
}

// ReferenceName returns the name in a profile of exactly the file that f refers to.
func ReferenceName(f *bodyv1.Attachment) [16]byte {
	b := binary.BigEndian.AppendUint64(slices.Concat([]byte(labelReference), f.GetKey(), f.GetDigest()), f.GetSize())
	sum := sha256.Sum256(append(b, slices.Concat(f.GetMailboxes()...)...))
	return [16]byte(sum[:16])
}
