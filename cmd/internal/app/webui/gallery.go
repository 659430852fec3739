package webui

import (
	"html/template"
	"slices"

	"github.com/starling-swarm/starling/client"
)

// galleryPage is how many more messages with files the gallery reads when the user scrolls to its end.
const galleryPage = 120

// gallery holds the files of a conversation, newest first.
type gallery struct {
	Visual, Others []file // pictures and videos, and the rest
	More           bool
}

// Gallery returns the files that the panel shows.
func (p *page) Gallery() (gallery, error) { return p.readGallery(p.MediaRows + galleryPage) }

// readGallery returns the files of the newest messages that have some.
func (p *page) readGallery(messages int) (g gallery, err error) {
	all, err := p.c.Search(p.ctx, client.Search{Conversation: p.Conversation, Has: client.HasFile, Limit: messages})
	g.More = len(all) == messages
	for _, m := range all {
		for i, a := range slices.Backward(m.Attachments) {
			f := file{Attachment: a, ID: fileID(&m, i), Kind: kindOf(a), Base: p.base(), Percent: -1, Expiry: p.expiry(a)}
			switch {
			case m.Request:
			case f.Kind == "picture" || f.Kind == "video":
				g.Visual = append(g.Visual, f)
			default:
				g.Others = append(g.Others, f)
			}
		}
	}
	return g, err
}

// viewer is a picture or a video with its neighbours in the gallery.
type viewer struct {
	file
	Author, Older, Newer string
	When                 template.HTML
}

// Viewer returns the viewer of a file.
func (p *page) Viewer(id string) (v viewer, err error) {
	m, a, err := p.attachment(id)
	if err != nil {
		return v, err
	}
	v.file = file{Attachment: a, ID: id, Kind: kindOf(a), Base: p.base(), Expiry: p.expiry(a)}
	v.Author, v.When = p.Name(m.From), p.Moment(m.SentAt)
	for messages := galleryPage; ; messages *= 4 {
		g, err := p.readGallery(messages)
		i := slices.IndexFunc(g.Visual, func(f file) bool { return f.ID == id })
		if i > 0 {
			v.Newer = g.Visual[i-1].ID
		}
		if i >= 0 && i+1 < len(g.Visual) {
			v.Older = g.Visual[i+1].ID
		}
		if v.Older != "" || !g.More {
			return v, err
		}
	}
}
