package webui

import (
	"html/template"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

// galleryPage is how many more messages the gallery reads when the user scrolls to its end.
const galleryPage = 120

// gallery holds the pictures and videos of a conversation, its other files, or its links, newest first.
type gallery struct {
	Months []galleryMonth
	More   bool
}

type galleryMonth struct {
	Key   string
	Name  template.HTML
	Files []galleryFile
	Links []galleryLink
}

type galleryFile struct {
	file
	Author string
	Seq    int64
}

type galleryLink struct {
	URL, Title, Author string
	Seq                int64
}

// month returns the month of a message, which is not newer than those before it.
func (g *gallery) month(at time.Time) *galleryMonth {
	key := at.Format("2006-01")
	if n := len(g.Months); n == 0 || g.Months[n-1].Key != key {
		g.Months = append(g.Months, galleryMonth{Key: key, Name: asMonth.of(at)})
	}
	return &g.Months[len(g.Months)-1]
}

// Gallery returns the tab that the panel shows.
func (p *page) Gallery() (g gallery, err error) {
	search := client.Search{Conversation: p.Conversation, Has: client.HasFile, Limit: galleryPage * (1 + p.PanelPages)}
	if p.Panel == "links" {
		search.Has = client.HasLink
	}
	all, err := p.c.Search(p.ctx, search)
	g.More = len(all) == search.Limit
	for i := range all {
		m := &all[i]
		var files []file
		var links []galleryLink
		if p.Panel == "links" {
			links = p.linksOf(m)
		} else {
			files = slices.DeleteFunc(p.listedFiles(m), func(f file) bool { return f.isVisual() != (p.Panel == "media") })
		}
		if !m.Request && !m.Folded && len(files)+len(links) > 0 {
			month := g.month(m.SentAt.In(p.tab.zone.Load()))
			for _, f := range files {
				month.Files = append(month.Files, galleryFile{f, p.Name(m.From), m.Seq})
			}
			month.Links = append(month.Links, links...)
		}
	}
	return g, err
}

// listedFiles returns the files of a message, the last first, without reading them.
func (p *page) listedFiles(m *client.Message) (out []file) {
	for i, a := range slices.Backward(m.Attachments) {
		out = append(out, file{Attachment: a, ID: fileID(m, i), Kind: kindOf(a), Base: p.base(), Percent: -1,
			Withheld: m.Request, Expiry: p.expiry(a)})
	}
	return out
}

// linksOf returns the web addresses in a message, other than those in spoilers.
func (p *page) linksOf(m *client.Message) (out []galleryLink) {
	var collect func([]span)
	collect = func(all []span) {
		for _, s := range all {
			if s.Style != "spoiler" {
				collect(s.Inner)
			}
			listed := slices.ContainsFunc(out, func(l galleryLink) bool { return l.URL == s.Text })
			if !s.Link || hostOf(s.Text) == "" || listed {
				continue
			}
			link := galleryLink{URL: s.Text, Author: p.Name(m.From), Seq: m.Seq}
			if m.Link != nil && m.Link.URL == s.Text {
				link.Title = m.Link.Title
			}
			out = append(out, link)
		}
	}
	collect(spans(m.Text, nil, true))
	return out
}

// viewer is a picture or a video with its neighbours in the gallery.
type viewer struct {
	file
	Message      *bubble
	Number       int // of the file in its message, from 1
	Older, Newer string
	When         template.HTML
}

// Viewer returns the viewer of a file.
func (p *page) Viewer(id string) (v viewer, err error) {
	m, _, err := p.attachment(id)
	if err != nil {
		return v, err
	}
	files := p.listedFiles(&m)
	at := slices.IndexFunc(files, func(f file) bool { return f.ID == id })
	if at < 0 {
		return v, client.ErrNotFound
	}
	v = viewer{file: files[at], Message: p.bubble(&m, nil), Number: len(files) - at, When: p.Moment(m.SentAt)}
	for limit := galleryPage; ; limit *= 4 {
		all, err := p.c.Search(p.ctx, client.Search{Conversation: p.Conversation, Has: client.HasFile, Limit: limit})
		var visual []string
		for i := range all {
			for _, f := range p.listedFiles(&all[i]) {
				if f.isVisual() && (!all[i].Folded || all[i].Seq == m.Seq) {
					visual = append(visual, f.ID)
				}
			}
		}
		i := slices.Index(visual, id)
		if i > 0 {
			v.Newer = visual[i-1]
		}
		if i >= 0 && i+1 < len(visual) {
			v.Older = visual[i+1]
		}
		if v.Older != "" || len(all) < limit {
			return v, err
		}
	}
}
