package content

import (
	"strings"

	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Size limits of a link preview's fields, in bytes.
const (
	maxURL   = 2 << 10
	MaxTitle = 512
	MaxAbout = 1 << 10
)

func validLink(l *bodyv1.LinkPreview) bool {
	return len(l.GetUrl()) <= maxURL && len(l.GetTitle()) <= MaxTitle && len(l.GetDescription()) <= MaxAbout &&
		len(l.GetImage().GetPreview()) <= MaxPreview
}

// ValidLink reports whether l is a valid preview of a URL that occurs in text. Any other preview would describe
// a page whose address the reader cannot see.
func ValidLink(l *bodyv1.LinkPreview, text string) bool {
	return validLink(l) && l.GetTitle() != "" && l.GetUrl() != "" && strings.Contains(text, l.GetUrl())
}
