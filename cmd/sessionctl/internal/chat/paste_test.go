package chat

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
)

func TestDroppedFilesAreAttached(t *testing.T) {
	dir := t.TempDir()
	one, two := filepath.Join(dir, "photo (1).txt"), filepath.Join(dir, "it's #2 & more.txt")
	for _, path := range []string{one, two} {
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	escape := strings.NewReplacer(" ", `\ `, "(", `\(`, ")", `\)`, "'", `\'`, "&", `\&`, "#", `\#`).Replace
	link := func(path string) string { return (&url.URL{Scheme: "file", Path: path}).String() }
	host, _ := os.Hostname()
	for _, pasted := range []string{
		link(one) + "\n" + strings.Replace(link(two), "//", "//"+host, 1),
		escape(one) + " " + escape(two) + " ",
		"'" + one + "' '" + strings.ReplaceAll(two, "'", `'\''`) + "'",
		`"` + one + `" "` + two + `"`,
		link(one) + "\r\n" + link(two) + "\r\n",
		one + "\n" + two,
	} {
		d := newTester(t, busy(), Options{Conversation: bob.String()}, 80, 30)
		d.tell(tea.PasteMsg{Content: pasted})
		if !slices.Equal(d.write.files, []string{one, two}) {
			t.Errorf("%q: got files %q and text %q", pasted, d.write.files, d.write.Value())
		}
	}
}

func TestPastesAreNeverCut(t *testing.T) {
	for pasted, want := range map[string]string{
		strings.Repeat("x", 80_000): "", strings.Repeat("é", 40_000): "", strings.Repeat("x\n", 12_000): "",
		"a\r\nb": "a\nb", strings.Repeat("x\n", 2_000): strings.Repeat("x\n", 2_000),
	} {
		d := newTester(t, busy(), Options{Conversation: bob.String()}, 80, 30)
		d.write.Reset()
		d.tell(tea.PasteMsg{Content: pasted})
		if got := d.write.Value(); got != want || strings.Contains(d.frame(), "not pasted") != (want == "") {
			t.Errorf("%d bytes: got %d, want %d, or a note:\n%s", len(pasted), len(got), len(want), d.frame())
		}
	}
}

func TestPastedCodeIsNotChangedSilently(t *testing.T) {
	const code = "// a comment\nint x;"
	if args, text := CommandIn(code, ""); args != nil || text != code {
		t.Errorf("got command %q and text %q, want the code", args, text)
	}
	d := newTester(t, busy(), Options{Conversation: bob.String()}, 100, 30)
	d.tell(tea.PasteMsg{Content: "all:\n\tcc x.c"})
	if !strings.Contains(d.frame(), "tabs were pasted as spaces") {
		t.Errorf("nothing says that the tab is gone:\n%s", d.frame())
	}
	d.write.edit(client.Message{Text: "a\tb"})
	if d.sendEdit(d.write.Value()) != nil {
		t.Error("a message with a tab is edited although nothing was typed")
	}
}

func TestKeysDoWhatNewUsersExpect(t *testing.T) {
	d := newTester(t, busy(), Options{Conversation: bob.String()}, 100, 30)
	d.press("oops", "ctrl+u")
	if d.write.Value() != "" || d.menu != nil {
		t.Errorf("ctrl+u left %q", d.write.Value())
	}
	d.press("shift+up", "+")
	if !strings.Contains(d.frame(), "▸👍  thumbs up") || strings.Contains(d.frame(), "E0.6") {
		t.Errorf("the picker does not start on a thumb:\n%s", d.frame())
	}
	d.press("enter", "dear")
	if d.write.Value() != "dear" {
		t.Errorf("after reacting: got %q in the composer, want the typed text", d.write.Value())
	}
	d.press("ctrl+f", "lunch")
	if !strings.Contains(d.frame(), "ctrl+f searches all conversations") {
		t.Errorf("nothing says how to search all conversations:\n%s", d.frame())
	}
	d.press("ctrl+f")
	if d.menu.title != searchAll || d.menu.typed() != "lunch" {
		t.Errorf("got %q for %q, want the same search everywhere", d.menu.title, d.menu.typed())
	}
}

func TestUncleanFilesNeedConsent(t *testing.T) {
	d := newTester(t, busy(), Options{Conversation: bob.String()}, 80, 30)
	d.tell(filesMsg{"/a.dng"})
	d.acct.refuse = service.ConsentError("a.dng keeps its location")
	d.press("look", "enter")
	if !strings.Contains(d.frame(), "a.dng keeps its location") {
		t.Fatalf("nothing was asked:\n%s", d.frame())
	}
	d.press("enter")
	if d.write.Value() != "look" || len(d.write.files) != 1 {
		t.Fatalf("after declining: got %q and %q, want the message back", d.write.Value(), d.write.files)
	}
	d.press("enter")
	d.acct.refuse = nil
	d.press("down", "enter")
	d.did("send look + /a.dng")
	if d.write.Value() != "" || d.write.files != nil {
		t.Errorf("after agreeing: got %q and %q, want an empty composer", d.write.Value(), d.write.files)
	}
}

func TestManyFilesAreSplitIntoMessages(t *testing.T) {
	var paths []string
	for i := range 2*client.MaxFiles + 1 {
		paths = append(paths, fmt.Sprintf("/%d.jpg", i))
	}
	d := newTester(t, busy(), Options{Conversation: bob.String()}, 80, 30)
	d.tell(filesMsg(paths))
	d.acct.failSent = errors.New("no answer")
	d.press("holiday", "enter")
	if d.write.Value() != "" || !slices.Equal(d.write.files, paths[32:]) {
		t.Fatalf("after a failure: got %q and %q, want only the files that were not queued", d.write.Value(), d.write.files)
	}
	d.acct.failSent = nil
	d.press("enter")
	d.did("send holiday + "+strings.Join(paths[:32], " + "), "send  + "+strings.Join(paths[32:64], " + "), "send  + "+paths[64])
}
