package main

import (
	"context"
	"regexp"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/webpage"
)

var webLink = regexp.MustCompile(`(?i)\bhttps?://[^\s<>"]+`)

// previewLink reads the page of the first link in a text, if the user wants previews. The message leaves
// without one if the page cannot be read.
func (a *app) previewLink(ctx context.Context, c *client.Client, text string) *client.Link {
	link := strings.TrimRight(webLink.FindString(text), ".,;:!?)'")
	if link == "" {
		return nil
	}
	p, _ := findPreference("links")
	if set, err := p.read(ctx, c); err != nil || !set.On {
		return nil
	}
	defer a.Waiting("reading the page for its preview")()
	page, err := webpage.Reader{}.Read(ctx, link)
	if err != nil {
		a.Say("no preview of the link: %v", err)
		return nil
	}
	return &client.Link{URL: link, Title: cut(page.Title, client.MaxTitle), About: cut(page.About, client.MaxAbout),
		Picture: page.Picture}
}

// cut returns the beginning of a text, whole characters of at most so many bytes.
func cut(s string, most int) string {
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "")
}
