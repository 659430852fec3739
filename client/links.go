package client

import (
	"github.com/starling-swarm/starling/client/internal/content"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Limits of a Link, in bytes.
const (
	MaxTitle = 512
	MaxAbout = 1_024
)

// Link is a preview of a web page, made by the sender of a message. Recipients fetch nothing, so its contents
// are unverified.
type Link struct {
	URL     string // as it appears in the text
	Title   string
	About   string
	Picture []byte // a small JPEG, at most MaxPreview bytes; nil: none
}

func (l *Link) body() *bodyv1.LinkPreview {
	if l == nil {
		return nil
	}
	out := &bodyv1.LinkPreview{Url: l.URL, Title: l.Title, Description: l.About}
	if len(l.Picture) > 0 {
		out.Image = &bodyv1.Attachment{MediaType: "image/jpeg", Preview: l.Picture}
	}
	return out
}

func linkOf(t *bodyv1.Text) *Link {
	l := t.GetLinkPreview()
	if !content.ValidLink(l, t.GetText()) {
		return nil
	}
	return &Link{URL: l.GetUrl(), Title: l.GetTitle(), About: l.GetDescription(), Picture: l.GetImage().GetPreview()}
}
