package webui

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/text/locale"
)

var (
	templateAction = regexp.MustCompile(`(?s)\{\{/\*.*?\*/\}\}|\{\{(?:"(?:[^"\\]|\\.)*"|[^"])*?\}\}`)
	untranslated   = regexp.MustCompile(`<[^>]* translate="no"[^>]*>[^<]*`)
	shownText      = regexp.MustCompile(`(?:^|>)([^<]*)|\b(?:aria-label|title|placeholder|alt)="([^"]*)"`)
	// textArgument matches a capitalized string that is no argument of T.
	textArgument = regexp.MustCompile(`[^T] "([A-Z][a-z]+[^"]*)"`)
)

// It covers the states that the pseudo-language's tour in test/browser does not reach.
func TestTemplatesHaveNoTextOutsideTheCatalog(t *testing.T) {
	names, _ := fs.Glob(templateFiles, "templates/*.html")
	for _, name := range names {
		source := read(t, name)
		var found [][]string
		for _, action := range templateAction.FindAllString(source, -1) {
			if !strings.HasPrefix(action, "{{/*") {
				found = append(found, textArgument.FindAllStringSubmatch(action, -1)...)
			}
		}
		html := untranslated.ReplaceAllString(templateAction.ReplaceAllString(source, ""), "")
		for _, match := range append(found, shownText.FindAllStringSubmatch(html, -1)...) {
			text := strings.TrimSpace(strings.Join(match[1:], ""))
			isData := slices.Contains([]string{"starling:…", "socks5://127.0.0.1:9050", "Common"}, text)
			if strings.ContainsFunc(text, isASCIILetter) && !isData {
				t.Errorf("%s: %q is not in the catalog", name, text)
			}
		}
	}
}

func isASCIILetter(r rune) bool { return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' }

func TestErrorsAreWordedByTheirIdentifier(t *testing.T) {
	_, badLink := admission.ParseLink("starling:invite/A")
	taken := fault.New(fault.Exists, "claim", "run sessionctl").Because(reason.UsernameTaken, "username", "@b\x1b")
	for _, c := range []struct {
		err             error
		english, german string
	}{
		{badLink, "The link is incomplete", "Der Link ist unvollständig"},
		{fmt.Errorf("send: %w", context.DeadlineExceeded), "The servers did not answer", "Die Server haben nicht"},
		{fault.Wrap(fault.Invalid, "outer", taken), "The username @b\ufffd is taken", "Der Benutzername @b\ufffd ist"},
		{fault.NotAdmitted(fault.Denied, "join", "any wording").Because(reason.AccessRevokedFor, "rest", "spam"),
			"The host has revoked your access: spam", "Der Betreiber hat deinen Zugang entzogen: spam"},
		{fault.NotAdmitted(fault.Unavailable, "connect", "the operator has revoked your access"), // from a node of release 0.7
			"That did not work: the operator has revoked", "Das hat nicht geklappt: the operator has revoked"},
		{&phrase.CountError{Got: 3}, "A recovery phrase has 24 words, and this has 3", "Eine Wiederherstellungsphrase"},
		{&client.Locked{Wrong: true}, "The password is wrong", "Das Passwort ist falsch"},
		{errors.New("rare"), "That did not work: rare", "Das hat nicht geklappt: rare"},
	} {
		for tag, want := range map[string]string{"en": c.english, "de": c.german} {
			if got := (wording{locale.Find(tag), time.UTC}).describe(c.err); !strings.HasPrefix(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	}
}

func TestEveryReasonHasAMessageForItsValues(t *testing.T) {
	ids := map[string]reason.ID{}
	declared, err := os.ReadFile("../../../../internal/reason/ids.go")
	must(t, err)
	for _, m := range regexp.MustCompile(`(\w+) +ID = "(.*)"`).FindAllStringSubmatch(string(declared), -1) {
		ids[m[1]] = reason.ID(m[2])
		if reasonMessages[ids[m[1]]] == "" {
			t.Errorf("reason.%s has no message", m[1])
		}
	}
	checked := 0
	check := func(place token.Position, call *ast.CallExpr) {
		id, ok := call.Args[0].(*ast.SelectorExpr)
		if !ok || fmt.Sprint(id.X) != "reason" || ids[id.Sel.Name] == "" {
			return
		}
		checked++
		text := reasonMessages[ids[id.Sel.Name]]
		for i := 1; i < len(call.Args); i += 2 {
			name, _ := strconv.Unquote(call.Args[i].(*ast.BasicLit).Value)
			text = strings.ReplaceAll(text, "{"+name+"}", "")
		}
		if strings.Contains(text, "{") {
			t.Errorf("%s lacks a value for %q", place, text)
		}
	}
	must(t, filepath.WalkDir("../../../..", func(name string, _ fs.DirEntry, err error) error {
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := os.ReadFile(name)
		if err != nil || !strings.Contains(string(source), "internal/reason") {
			return err
		}
		places := token.NewFileSet()
		file, err := parser.ParseFile(places, name, source, 0)
		for n := range ast.Preorder(file) {
			if call, ok := n.(*ast.CallExpr); ok && len(call.Args) > 0 {
				if f, ok := call.Fun.(*ast.SelectorExpr); ok && (f.Sel.Name == "Because" || f.Sel.Name == "Of") {
					check(places.Position(call.Pos()), call)
				}
			}
		}
		return err
	}))
	if checked < len(ids)/2 {
		t.Errorf("found only %d uses of %d reasons", checked, len(ids))
	}
}

func (b *browser) setLanguage(tag string) {
	_, err := b.srv.cfg.Service.SetSetting(b.t.Context(), sessionapi.SettingRequest{Name: service.LanguageSetting, Value: tag})
	must(b.t, err)
	time.Sleep(time.Second)
}

func TestSettingTranslatesLinesErrorsAndNotifications(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := friends(t, w)
		bob.do("rename", "name", "سارة")
		alice.do("group.create", "name", "Walkers", "member", bob.id())
		time.Sleep(time.Minute)
		alice.sees("rows", "You created the group “Walkers”")

		alice.setLanguage("de-AT")
		alice.sees("rows", "Du hast die Gruppe „Walkers“ erstellt")
		alice.sees("head", "2 Mitglieder")
		alice.take("done")
		alice.do("write", "name", "@nobody")
		if got := alice.take("done"); !strings.Contains(got, "Niemand hat den Benutzernamen @nobody") {
			t.Errorf("got %s, want an error in German", got)
		}
		alice.do("presence", "notify", "1", "focused", "1")
		bob.do("send", "peer", alice.id(), "text", "hi")
		if got := alice.take("notify"); !strings.Contains(got, "Neue Nachricht") {
			t.Errorf("got the notifications %s, want one in German", got)
		}
		bob.do("send", "peer", alice.id(), "text", "hi")
		if got := alice.take("read-aloud"); !strings.Contains(got, "In einem anderen Chat: \u2068\u2068سارة\u2069: hi\u2069") {
			t.Errorf("got the announcements %+q, want the message with an isolated name", got)
		}

		// A contact cannot pass for the user, in any language.
		bob.do("rename", "name", "Du")
		bob.do("send", "peer", alice.id(), "text", "it is me")
		alice.sees("list", "Du (")

		alice.setLanguage("auto")
		alice.sees("head", "2 members")
		if _, err := alice.srv.cfg.Service.SetSetting(t.Context(),
			sessionapi.SettingRequest{Name: service.LanguageSetting, Value: "tlh"}); err == nil ||
			!strings.Contains(err.Error(), "pt-BR") {
			t.Errorf("got %v, want an error that lists the languages", err)
		}
	})
}

func TestEveryNoticeIsOneMessageOfTheCatalog(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice := newBrowser(t, w, "Алиса")
		alice.setLanguage(locale.Pseudo)
		alice.inTab(func(p *page) {
			other, third := ident.AccountID{1}, ident.AccountID{2}
			for _, kind := range []client.NoticeKind{client.NoticeCreated, client.NoticeAdded, client.NoticeJoined,
				client.NoticeRemoved, client.NoticeLeft, client.NoticeBanned, client.NoticeRole, client.NoticeRenamed,
				client.NoticeDescribed, client.NoticePicture, client.NoticeTimer, client.NoticeDisbanded,
				client.NoticeInvited, client.NoticeReturned, client.NoticeMoved} {
				for _, by := range []ident.AccountID{p.me, other, {}} {
					for _, members := range [][]ident.AccountID{{p.me}, {third}, {p.me, other, third}} {
						n := &client.Notice{Kind: kind, By: by, Members: members}
						if kind == client.NoticeRole {
							n.Text = string(client.RoleModerator)
						}
						got := p.noticeText(&client.Message{Notice: n})
						if got == p.T("The group changed") || got[0] != '[' || strings.ContainsFunc(got, isASCIILetter) {
							t.Errorf("%+v: got %q, want a sentence of its own from the catalog", n, got)
						}
					}
				}
			}
		})
	})
}
