package export

import (
	"context"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestForeignTextIsEscaped(t *testing.T) {
	bad := "<script>alert(1)</script>\n# no title\n12. no list\n![x](https://evil.example/a.png)\x1b[31m\u202e"
	v := Conversation{Name: bad, Called: func(ident.AccountID) string { return bad }, Messages: listed([]client.Message{
		{ID: ident.MessageID{1}, Text: bad, SentAt: time.Unix(1, 0),
			Link:        &client.Link{URL: bad, Title: bad, About: bad, Picture: []byte("\xff\xd8\xff")},
			Attachments: []client.Attachment{{Name: bad, Type: "image/png"}},
			Reactions:   []client.Reaction{{Emoji: "<b>"}}},
		{ID: ident.MessageID{2}, Text: "second", SentAt: time.Unix(1e6, 0), Mine: true,
			ReplyTo: &ident.MessageID{1}},
	})}
	v.Picture = func(of ident.AccountID) []byte { return []byte(bad) }
	dir := filepath.Join(t.TempDir(), "new", "dir")
	v.Save = func(_ client.Attachment, dir string) string { return filepath.Join(dir, `a".png`) }
	for format, never := range map[string]string{
		"html":  `<script|<b>|src="[^fd]|\x1b|\x{202e}`,
		"md":    `(?m)[^\\]<|^> *#|[^\\]\[[^f]|^> 12\.|\x1b|\x{202e}`,
		"jsonl": `\x1b|\x{202e}`,
	} {
		path, err := Write(dir, format, v)
		if err != nil {
			t.Fatal(err)
		}
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if found := regexp.MustCompile(never).FindString(string(b)); found != "" {
			t.Errorf("%s has %q:\n%s", format, found, b)
		}
		if first, second := strings.Index(string(b), "alert"), strings.Index(string(b), "second"); first < 0 ||
			second < first {
			t.Errorf("%s: want both messages in order:\n%s", format, b)
		}
		if _, err := Write(dir, format, v); !errors.Is(err, fault.Exists) {
			t.Errorf("%s again: got %v, want exists", format, err)
		}
	}
}

// TestPagesShowAuthorsAndLinks: each picture is in the page itself, and once, however much its owner wrote.
func TestPagesShowAuthorsAndLinks(t *testing.T) {
	alice, bob := ident.AccountID{5, 1}, ident.AccountID{5, 2}
	face, shot := []byte("\xff\xd8\xffface"), []byte("\x89PNG\r\n\x1a\nshot")
	seen := &client.Link{URL: "https://example.org", Title: "A page", About: "of examples", Picture: shot}
	v := Conversation{Called: func(ident.AccountID) string { return "somebody" },
		Picture: func(of ident.AccountID) []byte {
			if of == alice {
				return face
			}
			return []byte("<svg onload=alert(1)>")
		},
		Messages: listed([]client.Message{{From: bob, Link: seen, Request: true}, {From: alice, Link: seen},
			{From: alice}})}
	var b strings.Builder
	if err := writeHTML(&b, v); err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]int{
		"url(data:image/jpeg;base64," + base64.StdEncoding.EncodeToString(face) + ")": 1,
		`src="data:image/png;base64,` + base64.StdEncoding.EncodeToString(shot) + `"`: 1, // not a stranger's
		`class="face face1"`: 2, "<strong>A page</strong> of examples": 2, "svg": 0, "ZgotmplZ": 0,
	} {
		if got := strings.Count(b.String(), part); got != want {
			t.Errorf("%s: got it %d times, want %d, in\n%s", part, got, want, b.String())
		}
	}
}

func TestTextIsKeptAndFilesAreLinked(t *testing.T) {
	const flag = "🏴\U000e0067\U000e0062\U000e0073\U000e0063\U000e0074\U000e007f"
	v := Conversation{Called: func(ident.AccountID) string { return "bob" },
		Picture: func(ident.AccountID) []byte { return nil },
		Save:    func(f client.Attachment, dir string) string { return filepath.Join(dir, f.Name) },
		Messages: listed([]client.Message{{Text: "if x:\r\n  y " + flag,
			Attachments: []client.Attachment{{Name: "PO#42 (50%?).png", Type: "image/png"}}}})}
	const link = "files/PO%2342%20%2850%25%3F%29.png"
	for format, parts := range map[string][]string{
		"html":  {"if x:\n  y " + flag, `href="` + link, `src="` + link},
		"md":    {"> if x:\\\n> &#32;&#32;y " + flag, "](" + link + ")"},
		"jsonl": {`"if x:\r\n  y `, `"files":["files/PO#42 (50%?).png"]`},
	} {
		path, err := Write(t.TempDir(), format, v)
		b, _ := os.ReadFile(path)
		for _, want := range parts {
			if !strings.Contains(string(b), want) {
				t.Errorf("%s: got %v and no %q in\n%s", format, err, want, b)
			}
		}
	}
}

func TestExportThatCannotReadEveryMessageLeavesNoFile(t *testing.T) {
	v := conversationOf(nil)
	v.Messages = func(yield func(client.Message, error) bool) {
		_ = yield(client.Message{Text: "first"}, nil) && yield(client.Message{}, context.Canceled)
	}
	for format := range Formats {
		dir := t.TempDir()
		_, err := Write(dir, format, v)
		if left, _ := os.ReadDir(dir); !errors.Is(err, context.Canceled) || len(left) > 0 {
			t.Errorf("%s: got %v and the files %v, want the error and none", format, err, left)
		}
	}
}
