package content

import (
	"cmp"
	"strings"

	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/text/plain"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// PreviewOf returns what the notification of a closed phone may show of a body. That is nothing if the message disappears,
// because the phone's system keeps notifications.
func PreviewOf(body *bodyv1.Body) pushwire.Preview {
	t := body.GetText()
	if t == nil || body.GetExpire().GetSeconds() != 0 {
		return pushwire.Preview{}
	}
	if poll, ok := PollOf(t); ok {
		return pushwire.Preview{Kind: pushwire.PollPreview, Text: previewLine(poll.Question)}
	}
	line := previewLine(t.GetText())
	if len(t.GetAttachments()) == 0 {
		if strings.HasPrefix(line, "geo:") {
			return pushwire.Preview{Kind: pushwire.LocationPreview}
		}
		return pushwire.Preview{Kind: pushwire.TextPreview, Text: line}
	}
	switch file := t.GetAttachments()[0]; {
	case len(file.GetWaveform()) > 0:
		return pushwire.Preview{Kind: pushwire.VoicePreview, Text: line}
	case strings.HasPrefix(file.GetMediaType(), "image/"):
		return pushwire.Preview{Kind: pushwire.PhotoPreview, Text: line}
	case strings.HasPrefix(file.GetMediaType(), "video/"):
		return pushwire.Preview{Kind: pushwire.VideoPreview, Text: line}
	default:
		return pushwire.Preview{Kind: pushwire.FilePreview, Text: cmp.Or(line, previewLine(file.GetName()))}
	}
}

// previewLine returns a text as one line, up to the first place where a spoiler may begin.
func previewLine(text string) string {
	if before, rest, _ := strings.Cut(text, "||"); strings.Contains(rest, "||") {
		text = before + "▒▒▒▒"
	}
	return plain.Line(strings.Join(strings.Fields(text), " "))
}
