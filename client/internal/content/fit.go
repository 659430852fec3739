package content

import (
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media"
	"github.com/starling-swarm/starling/internal/reason"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// MaxEncodedText is the size in bytes of the largest text, with its files and previews, that is sent. The rest of an
// envelope is reserved for what may be added at any later attempt: a profile, keys and up to 16 certificates.
const MaxEncodedText = 90_000

const (
	// minPreview is the size in bytes of the smallest preview that is worth showing.
	minPreview = 900
	// previewOverhead bounds the bytes that a preview adds to its attachment besides its own.
	previewOverhead = 4
)

// Fit returns a text that recipients accept and that fits into an envelope. If t is too large, the result is a copy in
// which the previews of the files share the room that is left, and which lacks the link preview if that is not enough.
// Errors: Invalid.
func Fit(t *bodyv1.Text) (*bodyv1.Text, error) {
	const op = "send message"
	if !validText(t) {
		return nil, fault.New(fault.Invalid, op, "the description of a file is invalid or too long")
	}
	if proto.Size(t) <= MaxEncodedText {
		return t, nil
	}
	t = proto.CloneOf(t)
	previews := map[*bodyv1.Attachment][]byte{}
	for _, a := range t.GetAttachments() {
		if len(a.GetPreview()) > 0 {
			previews[a] = a.GetPreview()
			a.Preview = nil
		}
	}
	if proto.Size(t)+len(previews)*minPreview > MaxEncodedText {
		t.LinkPreview = nil
	}
	room := MaxEncodedText - proto.Size(t)
	if room < 0 {
		return nil, fault.New(fault.Invalid, op, "the text and the names of its %d files are %d bytes too long "+
			"together: shorten the text or send fewer files", len(t.GetAttachments()), -room).
			Because(reason.MessageTooLong)
	}
	for _, a := range t.GetAttachments() {
		preview, ok := previews[a]
		if !ok {
			continue
		}
		share := min(max(room/len(previews), minPreview), room)
		a.Preview = media.Shrink(preview, share-previewOverhead)
		if a.Preview != nil {
			room -= len(a.Preview) + previewOverhead
		}
		delete(previews, a)
	}
	return t, nil
}
