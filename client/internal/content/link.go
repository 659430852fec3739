package content

import (
	"strings"

	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Limits of what a message says of a web page, in bytes.
const (
	maxURL   = 2 << 10
	MaxTitle = 512
	MaxAbout = 1 << 10
)

func validLink(l *bodyv1.LinkPreview) bool {
	return len(l.GetUrl()) <= maxURL && len(l.GetTitle()) <= MaxTitle && len(l.GetDescription()) <= MaxAbout &&
		len(l.GetImage().GetPreview()) <= MaxPreview
}

// ValidLink reports whether a preview is one of a link in a text. Any other would speak for a page that the
// reader does not see.
func ValidLink(l *bodyv1.LinkPreview, text string) bool {
	return validLink(l) && l.GetTitle() != "" && l.GetUrl() != "" && strings.Contains(text, l.GetUrl())
}
