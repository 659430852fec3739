package webui

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"html/template"
	"net/url"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/starling-swarm/starling/internal/version"

	"golang.org/x/net/idna"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	views "github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/plain"
)

var functions = template.FuncMap{
	"line": oneLine, "sentence": sentence, "text": plain.Text, "fields": strings.Fields,
	"inBrowser": func() bool { return inBrowser },
	"version":   func() string { return version.Number },
	"length":    clockLength, "ms": time.Duration.Milliseconds,
	"list":    func(items ...any) []any { return items },
	"members": views.CountMembers, "timer": timerValue, "host": hostOf,
	"icon": icon, "qr": qrPath, "wave": wavePath, "emoji": emojiOf, "tones": toneChoices,
	"address": webAddress, "opensChat": opensChat, "isGroupLink": refs.IsGroupLink,
	"emojiGroups": func() []emojiGroup { return emojiGroups },
}

// sentence capitalizes a text and makes it safe to show.
func sentence(text string) string {
	text = plain.Text(text)
	if text != "" && text[0] < 0x80 {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	return text
}

// webAddress adds the scheme that people leave out before www.
func webAddress(link string) string {
	if strings.HasPrefix(strings.ToLower(link), "www.") {
		return "https://" + link
	}
	return link
}

// hostOf returns the host that a browser would contact for an http or https link, in ASCII so that look-alike
// letters show. It returns "" for any other link.
func hostOf(link string) string {
	u, err := url.Parse(webAddress(link))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || strings.Contains(link, `\`) {
		return ""
	}
	if utf8.RuneCountInString(u.Hostname()) > 253 { // no such host exists, and the conversion is quadratic
		return ""
	}
	host, _ := idna.Lookup.ToASCII(u.Hostname())
	return host
}

// unsupported is the summary of a message that cannot be shown.
var unsupported = msg("This message cannot be shown")

// summary returns a message as one short line, or a placeholder if that fails.
func (k *call) summary(m *client.Message) string {
	line := k.T(unsupported)
	k.srv.failures.Try("summarize message "+m.ID.Short(), func() { line = k.summaryOf(m) })
	return line
}

func (k *call) summaryOf(m *client.Message) string {
	text := shorten(oneLine(withoutMarkup(m.Text)))
	switch {
	case m.Deleted:
		return k.T("This message was deleted")
	case m.Folded && !m.Mine: // it would pass for an announcement
		return k.T("Folded, because only admins can post")
	case m.Unsupported:
		return k.T(unsupported)
	case m.Poll != nil:
		return "📊 " + shorten(oneLine(withoutMarkup(m.Poll.Question)))
	case isLocation(m.Text):
		return "📍 " + k.T("Location")
	case len(m.Attachments) == 0:
		return text
	}
	switch f := m.Attachments[0]; kindOf(f) {
	case "picture":
		return "📷 " + cmp.Or(text, k.T("Photo"))
	case "voice":
		return "🎤 " + cmp.Or(text, k.T("Voice message"))
	case "audio":
		return "🎵 " + cmp.Or(text, plain.Line(f.Name))
	case "video":
		return "🎥 " + cmp.Or(text, k.T("Video"))
	default:
		return "📎 " + cmp.Or(text, plain.Line(f.Name))
	}
}

func oneLine(text string) string { return plain.Line(strings.Join(strings.Fields(text), " ")) }

func shorten(line string) string { return render.Shorten(line, 140) }

// timerValue returns a timer as the service reads it.
func timerValue(t client.Timer) string {
	switch {
	case t.After == 0:
		return "off"
	case t.AfterRead:
		return fmt.Sprintf("%ds:read", t.After/time.Second)
	}
	return fmt.Sprintf("%ds", t.After/time.Second)
}

// avatar is a picture, or else an icon or initials on a colour.
type avatar struct {
	URL, Icon, Initials string
	Color               int
}

func colorOf(id string) int { return int(crc32.ChecksumIEEE([]byte(id)) % 8) }

// Avatar returns the avatar of an account or a group.
func (p *page) Avatar(id, name string) avatar {
	a := avatar{Color: colorOf(id)}
	if b := p.picture(id); len(b) > 0 {
		a.URL = fmt.Sprintf("%savatar/%s?%x", p.base(), id, crc32.ChecksumIEEE(b))
	}
	words := strings.FieldsFunc(naming.WithoutRemark(name), func(r rune) bool {
		return !unicode.IsLetter(r) &&
			!unicode.IsDigit(r)
	})
	for _, word := range words[:min(len(words), 2)] {
		a.Initials += strings.ToUpper(string([]rune(word)[0]))
	}
	if a.Initials == "" || strings.HasPrefix(name, "05") {
		a.Icon = "person"
	}
	return a
}
