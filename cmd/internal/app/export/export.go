// Package export writes a conversation to files that can be read without Starling or a network. In every
// format, text from others is escaped.
package export

import (
	"bufio"
	"cmp"
	_ "embed"
	"encoding/base64"
	"errors"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// Conversation is the content of an export.
type Conversation struct {
	Name     string
	Messages iter.Seq2[client.Message, error] // in display order; read once
	Zone     *time.Location                   // nil: time.Local
	Called   func(ident.AccountID) string
	Picture  func(ident.AccountID) []byte // an account's avatar; empty if it has none
	Failures *contain.Log                 // of messages that are exported as placeholders; can be nil

	// Save stores an attachment in dir and returns its path, or "" if it is unavailable. If Save is nil,
	// attachments are only named.
	Save func(f client.Attachment, dir string) string
}

func (v Conversation) zone() *time.Location { return cmp.Or(v.Zone, time.Local) }

// Formats maps each format to the name of its file.
var Formats = map[string]string{"html": "index.html", "md": "conversation.md", "jsonl": "messages.jsonl"}

// Write writes v into dir, which it creates, and returns the file's path. Errors: Exists; those of the disk.
func Write(dir, format string, v Conversation) (string, error) {
	path := filepath.Join(dir, Formats[format])
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return "", errors.Join(err, fault.New(fault.Exists, "export", "%s already exists", path))
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	if v.Save != nil {
		if err := os.MkdirAll(filepath.Join(dir, filesDir), 0o700); err != nil {
			return "", err
		}
		save := v.Save
		v.Save = func(f client.Attachment, _ string) string { return save(f, filepath.Join(dir, filesDir)) }
	}
	write := map[string]func(io.Writer, Conversation) error{"html": writeHTML, "md": writeMarkdown,
		"jsonl": writeJSON}[format]
	return path, safefile.ReplaceWith(path, 0o600, func(f *os.File) error {
		buffered := bufio.NewWriterSize(f, 64<<10)
		return cmp.Or(write(buffered, v), buffered.Flush())
	})
}

// filesDir is the subdirectory for attachments.
const filesDir = "files"

func writeJSON(w io.Writer, v Conversation) error {
	for m, err := range v.Messages {
		if err != nil {
			return err
		}
		var line sessionapi.ExportedMessage
		v.convert(m, func(m client.Message) {
			line = sessionapi.ExportedMessage{Message: sessionapi.MessageOf(m)}
			for _, f := range m.Attachments {
				if v.Save != nil {
					line.Files = append(line.Files, v.save(f).Path)
				}
			}
		})
		if err := cli.WriteJSON(w, "message", line); err != nil {
			return err
		}
	}
	return nil
}

// convert calls f with m and, if that fails, again with its placeholder.
func (v Conversation) convert(m client.Message, f func(client.Message)) {
	if !v.Failures.Try("export message "+m.ID.Short(), func() { f(m) }) {
		f(m.Placeholder())
	}
}

// save stores an attachment. The result is empty if it is unavailable.
func (v Conversation) save(f client.Attachment) saved {
	if v.Save == nil {
		return saved{}
	}
	path := v.Save(f, "")
	if path == "" {
		return saved{}
	}
	name := filepath.Base(path)
	return saved{filesDir + "/" + name, filesDir + "/" + strings.ReplaceAll(url.QueryEscape(name), "+", "%20"),
		strings.HasPrefix(f.Type, "image/")}
}

// entry is a formatted message. It does not embed the message, because templates find promoted fields slowly.
type entry struct {
	ID           ident.MessageID
	From         ident.AccountID
	ReplyTo      *ident.MessageID
	Mine, Folded bool
	Notice       bool
	Day          string // set for the first message of a day
	Time         string
	Who, Text    string
	Marks        []string // labels such as "edited"
	Votes        []string // of a poll
	Saved        []saved
	Face         int          // number of the author's avatar, from 1; 0: none
	Picture      template.URL // that avatar, in the author's first entry
	Page         *link        // link preview
}

// link is a link preview.
type link struct {
	URL, Title, About string
	Picture           template.URL
}

// saved is an exported attachment.
type saved struct {
	Path, URL string // relative to the page
	Picture   bool
}

// keptText returns a message's text as it was written. Only control characters and overrides of the writing
// direction, which can change how the rest of a file looks, become a visible mark.
func keptText(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' || r == '\u202d' || r == '\u202e' {
			return plain.Mark
		}
		return r
	}, strings.ReplaceAll(s, "\r\n", "\n"))
}

// eachEntry calls write with each message's entry, until there is an error.
func (v Conversation) eachEntry(write func(*entry) error) error {
	day := ""
	for m, err := range v.Messages {
		if err != nil {
			return err
		}
		var e entry
		v.convert(m, func(m client.Message) { e = v.entry(m) })
		if d := m.SentAt.In(v.zone()).Format("Monday, 2 January 2006"); d != day {
			day, e.Day = d, d
		}
		if err := write(&e); err != nil {
			return err
		}
	}
	return nil
}

func (v Conversation) entry(m client.Message) entry {
	e := entry{ID: m.ID, From: m.From, ReplyTo: m.ReplyTo, Mine: m.Mine, Folded: m.Folded, Notice: m.Notice != nil,
		Time: m.SentAt.In(v.zone()).Format("15:04"), Who: render.Printable(v.Called(m.From)),
		Text: keptText(m.Text), Votes: refs.PollLines(m.Poll, v.Called)}
	if m.PassedOnBy != nil {
		e.Marks = append(e.Marks, "passed on by "+render.Printable(v.Called(*m.PassedOnBy)))
	}
	for _, mark := range []struct {
		on   bool
		text string
	}{{m.Request, "request"}, {m.Unverified, "unverified"}, {m.Edited, "edited"}, {m.Deleted, "deleted"},
		{m.Unsupported, "cannot be shown"}, {m.Folded, "folded"}} {
		if mark.on {
			e.Marks = append(e.Marks, mark.text)
		}
	}
	if l := m.Link; l != nil {
		e.Page = &link{URL: render.Printable(l.URL), Title: render.Printable(l.Title),
			About: render.Printable(l.About)}
		if !m.Request && !m.Unverified { // pictures from strangers are never shown
			e.Page.Picture = inline(l.Picture)
		}
	}
	for _, f := range m.Attachments {
		if file := v.save(f); file.Path != "" {
			e.Saved = append(e.Saved, file)
		}
		e.Marks = append(e.Marks, fmt.Sprintf("file %s, %d bytes", refs.Say(render.Printable(f.Name)), f.Size))
	}
	for _, r := range m.Reactions {
		e.Marks = append(e.Marks, render.Printable(r.Emoji+" "+v.Called(r.From)))
	}
	return e
}

//go:embed page.html
var pageText string

var page = template.Must(template.New("page").Parse(pageText))

func writeHTML(w io.Writer, v Conversation) error {
	if err := page.ExecuteTemplate(w, "head", render.Printable(v.Name)); err != nil {
		return err
	}
	faces := map[ident.AccountID]int{}
	avatars, count := 0, 0
	err := v.eachEntry(func(e *entry) error {
		count++
		if _, known := faces[e.From]; !known { // an avatar is written once, before its first message
			faces[e.From] = 0
			if e.Picture = inline(v.Picture(e.From)); e.Picture != "" {
				avatars++
				faces[e.From] = avatars
			}
		}
		e.Face = faces[e.From]
		return page.ExecuteTemplate(w, "entry", e)
	})
	if err != nil {
		return err
	}
	return page.ExecuteTemplate(w, "foot", map[string]any{"Count": count, "At": time.Now().In(v.zone()).Format("2 January 2006, 15:04")})
}

// inline returns a picture as a data URL, or "" if browsers cannot show it.
func inline(picture []byte) template.URL {
	switch kind := http.DetectContentType(picture); kind {
	case "image/jpeg", "image/png", "image/gif", "image/webp":
		return template.URL("data:" + kind + ";base64," + base64.StdEncoding.EncodeToString(picture))
	}
	return ""
}

// meaning matches the characters that Markdown interprets.
var meaning = regexp.MustCompile("[\\\\`*_\\[\\]<>&|~$]|(?m:^([#+=-]|\\d+[.)]))")

// blanks matches the white space that Markdown would drop or take for indentation, and entities keeps it.
var (
	blanks   = regexp.MustCompile(`^[ \t]+|[ \t]+$`)
	entities = strings.NewReplacer(" ", "&#32;", "\t", "&#9;")
)

func markdown(s string) string {
	return meaning.ReplaceAllStringFunc(s, func(found string) string {
		last := len(found) - 1 // in a list number, only the punctuation is escaped
		return found[:last] + `\` + found[last:]
	})
}

func writeMarkdown(w io.Writer, v Conversation) error {
	fmt.Fprintf(w, "# %s\n", markdown(render.Printable(v.Name)))
	return v.eachEntry(func(e *entry) error {
		if e.Day != "" {
			fmt.Fprintf(w, "\n## %s\n", e.Day)
		}
		marks := ""
		if len(e.Marks) > 0 {
			marks = " *(" + markdown(strings.Join(e.Marks, ", ")) + ")*"
		}
		if e.Notice {
			fmt.Fprintf(w, "\n%s *%s*\n", e.Time, markdown(e.Text))
			return nil
		}
		fmt.Fprintf(w, "\n%s **%s**%s\n", e.Time, markdown(e.Who), marks)
		// In a block quote, no line can escape from the message. A backslash breaks the line.
		lines := strings.Split(e.Text, "\n")
		for i, line := range lines {
			lines[i] = blanks.ReplaceAllStringFunc(markdown(line), entities.Replace)
		}
		if last := len(lines) - 1; last > 0 && lines[last] == "" {
			lines[last] = "&#32;" // a final backslash would be shown
		}
		fmt.Fprintf(w, "> %s\n", strings.Join(lines, "\\\n> "))
		if e.Page != nil {
			fmt.Fprintf(w, ">\n> Preview: %s\n", markdown(e.Page.Title+" "+e.Page.About))
		}
		for _, line := range e.Votes {
			fmt.Fprintf(w, "\n- %s\n", markdown(line))
		}
		for _, f := range e.Saved {
			fmt.Fprint(w, "\n")
			if f.Picture {
				fmt.Fprint(w, "!")
			}
			fmt.Fprintf(w, "[%s](%s)\n", markdown(render.Printable(f.Path)), f.URL)
		}
		return nil
	})
}
