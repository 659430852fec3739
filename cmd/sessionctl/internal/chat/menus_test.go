package chat

import (
	"context"
	"errors"
	"fmt"
	"image"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
)

// withCommands returns a tester whose slash commands are recorded. The command "bad" fails.
func withCommands(t *testing.T, conversation string) *tester {
	f := busy()
	return newTester(t, f, Options{Conversation: conversation,
		Execute: func(_ context.Context, args []string) (string, int) {
			if args[0] == "bad" {
				return "✓ looks fine\nerror: unknown command", cli.ExitUsage
			}
			f.done = append(f.done, strings.Join(args, " "))
			return "note: a warning comes first\n✓ done", cli.ExitOK
		}}, 80, 30)
}

func TestCommandsRunWithoutAConversation(t *testing.T) {
	d := withCommands(t, "")
	d.press("/", "bad", "enter")
	if d.menu == nil || d.menu.typed() != "bad" {
		t.Errorf("a mistyped command is not offered again:\n%s", d.frame())
	}
	d.press("esc", "esc", "/", "sync pull", "enter")
	if d.menu != nil {
		t.Errorf("the prompt stays after the command:\n%s", d.frame())
	}
	d.did("sync pull")
}

func TestSlashCommands(t *testing.T) {
	d := withCommands(t, bob.String())
	d.press("/help", "enter")
	if !strings.Contains(d.frame(), "/quit") ||
		!strings.Contains(d.frame(), "ctrl+k") {
		t.Errorf("/help does not list commands and keys:\n%s", d.frame())
	}
	d.press("esc", "/sync pull", "enter")
	if d.write.Value() != "" {
		t.Errorf("a command with exit code 0 is back in the composer: %q", d.write.Value())
	}
	d.press("/to "+carol.String(), "enter")
	if d.thread.id != carol.String() {
		t.Errorf("/to opened %s, want Carol", d.thread.id)
	}
	d.write.Reset() // her draft
	d.press("/bad", "enter")
	if d.write.Value() != "/bad" || !strings.Contains(d.frame(), "unknown command") {
		t.Errorf("after a mistyped command the composer has %q in\n%s", d.write.Value(), d.frame())
	}
	d.write.Reset()
	d.press("/quit", "enter")
	if !d.left || d.acct.conversation(carol).Draft != "" {
		t.Errorf("/quit: left %t, with the draft %q", d.left, d.acct.conversation(carol).Draft)
	}
	d.did("sync pull")
}

func TestQueuedMessageDoesNotReturnToTheComposer(t *testing.T) {
	d := open(t)
	d.acct.failSent = errors.New("queued until an admin lets this account in")
	d.attach("a.heic")
	d.press("look", "enter", "enter")
	if !strings.Contains(d.frame(), "queued until") {
		t.Errorf("the error is not shown:\n%s", d.frame())
	}
	d.did("send look + a.heic")

	d.acct.refuse = errors.New("no such file")
	d.attach("b.heic")
	d.press("again", "enter")
	if d.write.Value() != "again" || !slices.Equal(d.write.files,
		[]string{"b.heic"}) {
		t.Errorf("a message that was not queued is lost: the composer has %q, %q", d.write.Value(), d.write.files)
	}
}

func TestMenusCallTheService(t *testing.T) {
	b, c, g := bob.String(), carol.String(), team.String()
	for _, tt := range []struct {
		open string
		keys []string
		want string
	}{
		{b, []string{"/react last 👍", "enter"}, "react last 👍"},
		{b, []string{"/conv mute .", "enter"}, "conv mute " + b},
		{b, []string{"ctrl+o", "down", "down", "enter"}, "PinConversation {" + b + " false}"},
		{b, []string{"f3", "enter", "a"}, "AcceptRequest {" + c + "}"},
		{b, []string{"f3", "enter", "b"}, "DeclineRequest {" + c + " true}"},
		{b, []string{"f3", "down", "enter", "b", "enter", "down", "enter", "Bobby", "enter"},
			"SetNick {" + b + " Bobby}"},
		{b, []string{"f3", "down", "down", "enter", "enter", "7K2M-9QXD", "enter", "down", "enter"},
			"ApproveDevice {7K2M-9QXD false {false <nil>}}"},
		{b, []string{"f3", "down", "down", "enter", "end", "up", "x", "down", "enter"},
			"RevokeDevice {02000000000000000000000000000000}"},
		{b, []string{"f3", "down", "down", "down", "enter", "enter"}, "SetSetting {receipts off}"},
		{b, []string{"f3", "down", "down", "down", "enter", "down", "enter"}, "SetSetting {bell on}"},
		{g, []string{"f2", "enter", "down", "p"}, "Promote {" + g + " " + b + " false}"},
		{g, []string{"f2", "down", "down", "down", "enter", "bob", "enter"},
			"AddMembers {" + g + " [" + b + "] 0 }"},
	} {
		d := withCommands(t, tt.open)
		d.press(tt.keys...)
		d.did(tt.want)
	}
}

func TestLinkingADeviceNeedsAgreement(t *testing.T) {
	d := withCommands(t, bob.String())
	d.press("f3", "down", "down", "enter", "end", "enter", "INVITATION", "enter")
	if !strings.Contains(d.frame(), "full access") {
		t.Errorf("got no warning:\n%s", d.frame())
	}
	d.press("enter")
	d.did()
	d.press("enter", "down", "enter")
	d.did("LinkDevice {INVITATION  false {false <nil>}}")
}

func TestCommandsMayHaveQuotes(t *testing.T) {
	for line, want := range map[string][]string{
		`/log 'Lunch club' -n 5`:   {"log", "Lunch club", "-n", "5"},
		`/group add . "Bob S."`:    {"group", "add", "ID", "Bob S."},
		`/send . it's "half  done`: {"send", "ID", "it's", `"half`, "done"},
	} {
		if got, _ := CommandIn(line, "ID"); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestBackLeadsThroughMenus(t *testing.T) {
	d := withCommands(t, bob.String())
	d.press("f3", "down", "enter", "enter", "esc", "esc")
	if d.menu == nil || d.menu.title != "Account" {
		t.Errorf("two steps back from a contact is not the first menu:\n%s", d.frame())
	}
	d.press("esc")
	if d.menu != nil || d.focus != writing {
		t.Errorf("after the last menu nobody writes:\n%s", d.frame())
	}
}

// TestKeysMayComeFasterThanRows has all keys come before anything is read, as over a slow line.
func TestKeysMayComeFasterThanRows(t *testing.T) {
	d := open(t)
	keys := []tea.Key{{Code: 'k', Mod: tea.ModCtrl}}
	for _, r := range "carol\rhi\r" {
		if r == '\r' {
			keys = append(keys, tea.Key{Code: tea.KeyEnter})
		} else {
			keys = append(keys, tea.Key{Code: r, Text: string(r)})
		}
	}
	var cmds []tea.Cmd
	for _, k := range keys {
		_, cmd := d.Update(tea.KeyPressMsg(k))
		cmds = append(cmds, cmd)
	}
	d.run(tea.Batch(cmds...))
	if all := d.acct.messages[carol.String()]; all[len(all)-1].Text != "hi" {
		t.Errorf("what was typed did not reach Carol:\n%s", d.frame())
	}
}

// TestMenusBelowStayFresh leaves a menu while it is being read, and comes back.
func TestMenusBelowStayFresh(t *testing.T) {
	d := withCommands(t, bob.String())
	d.press("f3", "down")
	refill := d.menu.refill()
	d.press("enter")
	d.run(refill)
	d.press("esc", "enter")
	if d.menu.title != "Contacts" {
		t.Errorf("enter does nothing in the menu that came back:\n%s", d.frame())
	}
}

func TestFilesAreChosenOrPasted(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a b.txt", "beach.jpg"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
	d := withCommands(t, bob.String())
	d.press("ctrl+s", "beach", "enter")
	d.tell(tea.PasteMsg{Content: strings.ReplaceAll(filepath.Join(dir, "a b.txt"), " ", `\ `)},
		tea.PasteMsg{Content: "/no/such/file"})
	if !strings.Contains(d.frame(), `+ “beach.jpg”, “a b.txt”`) {
		t.Errorf("the files are not shown:\n%s", d.frame())
	}
	d.press("enter")
	d.did("send /no/such/file + " + filepath.Join(dir, "beach.jpg") + " + " + filepath.Join(dir, "a b.txt"))
}

func TestWordsAreCompleted(t *testing.T) {
	d := newTester(t, busy(), Options{Conversation: team.String()}, 80, 30)
	d.press("hi @bo", "tab", "and :party", "tab", " :x", "enter")
	d.did("send hi @Bob and 🎉 :x + " + bob.String())
}

func TestMouse(t *testing.T) {
	d := newTester(t, busy(), Options{}, 80, 30)
	click := func(x, y int) { d.tell(tea.MouseClickMsg{X: x, Y: y, Button: tea.MouseLeft}) }
	click(3, 2)
	if d.thread.id != bob.String() {
		t.Fatalf("a click on Bob's row opens %s", d.thread.id)
	}
	for y, line := range strings.Split(d.frame(), "\n") {
		if strings.Contains(line, "See you there") {
			click(40, y)
		}
	}
	if m, _ := d.thread.message(); m.Text != "See you there" {
		t.Errorf("a click on a message chooses %q", m.Text)
	}
	d.tell(tea.MouseWheelMsg{X: 40, Y: 5, Button: tea.MouseWheelUp})
	if d.thread.bottom == 0 {
		t.Error("the wheel does not scroll")
	}
}

func TestPicturesOfContactsAreShown(t *testing.T) {
	f := newFake()
	for _, stranger := range []bool{false, true} {
		m := f.say(bob, bob, "", 0)
		m.Request = stranger
		m.Attachments = []client.Attachment{{ID: "1", Name: "a.jpg", Media: client.Media{Preview: []byte{1}}}}
	}
	for i := range 30 {
		f.say(bob, bob, fmt.Sprintf("message %d.", i), 0)
	}
	d := newTester(t, f, Options{Conversation: bob.String(),
		Picture: func([]byte) image.Image { return image.NewGray(image.Rect(0, 0, 100, 50)) }}, 80, 24)
	if all := d.View().Images; len(all) != 0 {
		t.Errorf("%d pictures are shown, want none above the screen", len(all))
	}
	d.press("shift+up", "home") // to the first message, which is the contact's
	all := d.View().Images
	if len(all) != 1 || all[0].Width != 32 || all[0].Height != 8 {
		t.Fatalf("got %+v, want the picture of the contact, 32 x 8 cells", all)
	}
	lines := strings.Split(d.frame(), "\n")
	if p := all[0]; !strings.Contains(lines[p.Y-1], "a.jpg") || !strings.HasSuffix(lines[p.Y], "│") ||
		!strings.HasSuffix(lines[p.Y+p.Height-1], "│") || !strings.Contains(lines[p.Y+p.Height], "request") {
		t.Errorf("the picture is not in its place, line %d:\n%s", p.Y, d.frame())
	}
	down := tea.MouseWheelMsg{X: 40, Y: 5, Button: tea.MouseWheelDown}
	d.tell(down, down)
	if p := d.View().Images[0]; p.Y != all[0].Y-6 || p.Clip == nil || p.Clip.Min.Y != 1 {
		t.Errorf("got the picture at line %d, cut off as %v, want it to scroll with the text", p.Y, p.Clip)
	}
}
