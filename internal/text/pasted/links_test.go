package pasted_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

// checked returns a link that ends with a checksum, and has the characters "-" and "_".
func checked(kind string, size int) string {
	body := bytes.Repeat([]byte{0xfb, 0xff, 0x31}, size)[:size]
	sum := sha256.Sum256(body)
	return "starling:" + kind + "/" + base64.RawURLEncoding.EncodeToString(append(body, sum[:4]...))
}

var sampleLinks = []string{checked("invite", 201), checked("cluster", 92), checked("device", 121), checked("join", 150),
	"starling:group/" + strings.Repeat("Ab-_", pasted.GroupLinkChars/4), "starling:" + ident.AccountID{5, 1}.String()}

func web(link string) string { return "https://chat.example.net/#" + link }

func scanned(address string) string {
	return "https://eur01.safelinks.example.org/?url=" + url.QueryEscape(address) + "&data=05%7C02&reserved=0"
}

func folded(text string, width int, lineBreak string) string {
	var b strings.Builder
	for ; len(text) > width; text = text[width:] {
		b.WriteString(text[:width] + lineBreak)
	}
	return b.String() + text
}

func TestLinkIsFoundAsMailAndChatProgramsDeliverIt(t *testing.T) {
	for name, form := range map[string]func(string) string{
		"alone":          func(l string) string { return l },
		"in a sentence":  func(l string) string { return "Hi! Join us on Starling: " + l + " and be a friend." },
		"after a page":   func(l string) string { return "See https://example.org, then open (" + web(l) + ")." },
		"quoted":         func(l string) string { return "> " + folded(web(l), 30, "\r\n> ") + "\r\n> Yours, Ann" },
		"in raw mail":    func(l string) string { return folded(web(l), 31, "=\r\n") },
		"in quotes":      func(l string) string { return "„" + l + "“ 🙂" },
		"in italics":     func(l string) string { return "_" + l + "_" },
		"anchor":         func(l string) string { return "Join us<" + web(l) + ">" },
		"label":          func(l string) string { return "<" + web(l) + "|Join us>" },
		"cut-off label":  func(l string) string { return "<" + web(l) + "|" + web(l)[:60] + "…>" },
		"Markdown":       func(l string) string { return "[" + strings.ReplaceAll(l, "_", `\_`) + "](" + web(l) + ")" },
		"HTML":           func(l string) string { return `<a href="` + web(l) + `">` + l + "</a>" },
		"tracked":        func(l string) string { return web(l) + "?utm_source=letter&utm_medium=mail" },
		"scanned":        func(l string) string { return scanned(web(l)) },
		"scanned twice":  func(l string) string { return scanned(scanned(web(l))) },
		"scanned, lines": func(l string) string { return folded(scanned(web(l)), 7, "\n") },
		"Proofpoint 2": func(l string) string {
			return "https://urldefense.example.com/v2/url?u=" +
				strings.NewReplacer("-", "-2D", "_", "-5F", ":", "-3A", "#", "-23", "/", "_").Replace(web(l)) + "&d=DwM"
		},
		"Proofpoint 3": func(l string) string {
			return "https://urldefense.example.com/v3/__" + strings.Replace(web(l), "#", "*", 1) + "__;Iw!!AbC$"
		},
		"Sophos": func(l string) string {
			return "https://protection.example.com?d=example.net&u=" + base64.URLEncoding.EncodeToString([]byte(web(l))) + "&i=NW"
		},
	} {
		for _, link := range sampleLinks {
			if got, err := pasted.Link(form(link)); err != nil || got != link {
				t.Errorf("%s: got %q, %v; want %q", name, got, err, link)
			}
		}
	}
}

func TestNoLinkIsChosenAmongSeveral(t *testing.T) {
	for i, first := range sampleLinks {
		for _, second := range append([]string{checked("invite", 99)}, sampleLinks[i+1:]...) {
			if got, err := pasted.Link("<" + scanned(web(first)) + "|" + second + ">"); !errors.Is(err, fault.Invalid) {
				t.Errorf("%.20s and %.20s: got %q, %v; want Invalid", first, second, got, err)
			}
		}
	}
}

func TestTextWithoutACompleteLinkIsLeftToTheParser(t *testing.T) {
	cut, long := sampleLinks[0][:50], sampleLinks[5]+"0"
	for text, want := range map[string]string{" Starling: birds\n": "Starling: birds", "Here: " + web(cut) + ".": cut, long: long} {
		if got, err := pasted.Link(text); err != nil || got != want {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func FuzzLink(f *testing.F) {
	for _, link := range sampleLinks {
		f.Add(scanned(web(link)))
	}
	f.Fuzz(func(t *testing.T, text string) {
		if link, err := pasted.Link(text); err == nil && len(link) > len(text) {
			t.Errorf("got %q out of %q", link, text)
		}
	})
}
