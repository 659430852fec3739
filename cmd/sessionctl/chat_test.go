package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"charm.land/cvt"
	"github.com/creack/pty"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// seat is somebody at a terminal: what a command draws there can be looked at, and keys pressed.
type seat struct {
	t       *testing.T
	keys    *os.File
	mu      sync.Mutex // guards the next two
	screen  *cvt.Emulator
	heard   []string // what the terminal was told besides: see hears
	changed chan struct{}
	ended   chan int // exit code
}

// sit starts a command on a terminal of its own.
func (term *shell) sit(width, height int, args ...string) *seat {
	term.t.Helper()
	return term.sitAt(cvt.NewEmulator(width, height), func(ctx context.Context, tty *os.File) int {
		return run(ctx, append([]string{"--home", term.home, "--cluster", term.file}, args...), tty, tty, tty)
	})
}

// sitAt runs play on a terminal, and returns its exit code to whoever waits for the end.
func (term *shell) sitAt(screen *cvt.Emulator, play func(context.Context, *os.File) int) *seat {
	term.t.Helper()
	keys, tty, err := pty.Open()
	if err != nil {
		term.t.Skipf("no terminal to be had: %v", err)
	}
	if err := pty.Setsize(tty, &pty.Winsize{Cols: uint16(screen.Width()),
		Rows: uint16(screen.Height())}); err != nil {
		term.t.Fatal(err)
	}
	s := &seat{t: term.t, keys: keys, screen: screen, changed: make(chan struct{}, 1), ended: make(chan int, 1)}
	hear := func(what string) { s.heard = append(s.heard, what) }
	screen.SetCallbacks(cvt.Callbacks{Bell: func() { hear("bell") },
		Title: func(title string) { hear("title " + title) }})
	screen.RegisterOscHandler(9, func(told []byte) bool {
		hear("desktop " + strings.TrimPrefix(string(told), "9;"))
		return true
	})
	ctx, stop := context.WithCancel(context.Background())
	go func() { _, _ = io.Copy(keys, s.screen) }() // what a terminal answers to questions
	go func() { _, _ = io.Copy(s, keys) }()
	go func() { s.ended <- play(ctx, tty) }()
	term.t.Cleanup(func() {
		stop()
		<-s.ended
		// The garbage collector closes tty. If input arrives while bubbletea quits, it does not wait for its
		// reader, whose calls of tty.Fd would race with Close.
		_ = keys.Close()
		_ = s.screen.Close()
	})
	return s
}

// Write takes what the command draws.
func (s *seat) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := s.screen.Write(b)
	select {
	case s.changed <- struct{}{}:
	default:
	}
	return n, err
}

func (s *seat) look() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.screen.String()
}

// press sends keys as a terminal does.
func (s *seat) press(keys ...string) {
	for _, k := range keys {
		_, _ = io.WriteString(s.keys, k)
	}
}

// sees waits until the screen has all texts.
func (s *seat) sees(texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		s.until(text, func(screen string) bool { return strings.Contains(screen, text) })
	}
}

// hears waits until the terminal rang, got a title or told the desktop something, each of which counts once.
func (s *seat) hears(what string) {
	s.t.Helper()
	s.until(what, func(string) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		i := slices.Index(s.heard, what)
		if i >= 0 {
			s.heard = slices.Delete(s.heard, i, i+1)
		}
		return i >= 0
	})
}

// until waits until the screen is as it should be.
func (s *seat) until(want string, is func(screen string) bool) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for !is(s.look()) {
		select {
		case <-s.changed:
		case code := <-s.ended:
			s.ended <- code
			select {
			case <-s.changed: // the last that it printed
			case <-time.After(time.Second):
				s.t.Fatalf("exit code %d before the screen showed %q:\n%s", code, want, s.look())
			}
		case <-ctx.Done():
			s.t.Fatalf("%q is not on the screen:\n%s", want, s.look())
		}
	}
}

// What a terminal sends for some keys.
const (
	enter, tab, up, down, shiftUp     = "\r", "\t", "\x1b[A", "\x1b[B", "\x1b[1;2A"
	ctrlF, ctrlK, ctrlO, ctrlQ, ctrlT = "\x06", "\x0b", "\x0f", "\x11", "\x14"
)

// bracketed is a text as a terminal pastes it.
func bracketed(text string) string { return "\x1b[200~" + text + "\x1b[201~" }

// introduce makes accounts that know each other.
func (term *shell) introduce(names ...string) {
	term.t.Helper()
	ids := map[string]string{}
	for _, name := range names {
		ids[name] = term.do("-p", name, "init", "--name", name)["account_id"].(string)
	}
	for _, name := range names {
		for _, other := range names {
			if other != name {
				term.do("-p", name, "contact", "add", ids[other], "--nick", other)
			}
		}
	}
}

// link makes a new device of an account, in a profile of its own.
func (term *shell) link(device, account string) {
	term.t.Helper()
	invited, linked := make(chan string, 1), make(chan int, 1)
	errs := writerFunc(func(b []byte) (int, error) {
		var doc sessionapi.DeviceInvite
		if json.Unmarshal(b, &doc) == nil && doc.Invite != "" {
			invited <- doc.Invite
		}
		return len(b), nil
	})
	go func() {
		linked <- run(term.t.Context(), term.args([]string{"-p", device, "device", "link"}), strings.NewReader(""),
			io.Discard, errs)
	}()
	term.do("-p", account, "device", "link", awaitFrom(term.t, "the invitation", invited, linked))
	if code := await(term.t, "the new device", linked); code != 0 {
		term.t.Fatalf("device link: exit code %d", code)
	}
}

// TestTwoPeopleTalkInTheMessenger has each of them at two devices, with nothing but keys and eyes. The other
// devices of whoever writes to one person get it seconds later, so that nodes cannot tell who that was:
// meanwhile something else is done.
func TestTwoPeopleTalkInTheMessenger(t *testing.T) {
	term := newShell(t)
	term.introduce("alice", "bob")
	var linking sync.WaitGroup
	for _, who := range []string{"alice", "bob"} {
		linking.Go(func() { term.link(who+"-laptop", who) })
	}
	linking.Wait()
	alice := term.sit(100, 30, "-p", "alice", "chat", "bob")
	aliceLaptop := term.sit(80, 24, "-p", "alice-laptop", "chat", "bob")
	bob := term.sit(40, 20, "-p", "bob", "chat", "alice")
	bobLaptop := term.sit(80, 24, "-p", "bob-laptop", "chat", "alice")
	everybody := func(texts ...string) {
		t.Helper()
		for _, s := range []*seat{alice, aliceLaptop, bob, bobLaptop} {
			s.sees(texts...)
		}
	}
	everybody("● online")
	alice.press("lunch?", enter)
	bob.sees("lunch?")
	alice.sees("◉  lunch?") // he looks at it
	bob.press(shiftUp, "1", shiftUp, "r", "yes, where?", enter)
	alice.sees("👍 1", "↳ me: lunch?", "yes, where?")

	alice.press(ctrlT)
	alice.sees("New group")
	alice.press(down, down, down, down, down, down, down, enter)
	alice.sees("group name:")
	alice.press("Lunch club", enter)
	alice.sees("with you as its admin", "│ #Lunch club")
	alice.press(ctrlO)
	alice.sees("Add a member")
	alice.press(down, down, down, enter)
	alice.sees("Add to the group")
	alice.press("bob", enter)
	alice.sees("You invited bob")
	alice.press("who comes?", enter)
	bob.sees("alice invited you to #Lunch")
	for _, s := range []*seat{aliceLaptop, bob, bobLaptop} {
		s.press(ctrlK)
		s.sees("Jump to", "#Lunch club")
		s.press("lunch", enter)
		s.sees("who comes?")
	}
	bobLaptop.press("I do", enter)
	everybody("I do")
	picture := filepath.Join(t.TempDir(), "menu.png")
	if err := os.WriteFile(picture, photo(), 0o600); err != nil {
		t.Fatal(err)
	}
	bobLaptop.press(bracketed(picture)) // as a terminal does with a file that is dropped on it
	bobLaptop.sees("+ “menu.png”")
	bobLaptop.press("look", enter)
	everybody("look", "menu.png")

	for who, s := range map[string]*seat{"bob": aliceLaptop, "alice": bobLaptop} {
		s.press(ctrlK)
		s.sees("Jump to")
		s.press(who, enter)
	}
	aliceLaptop.sees("◉  lunch?", "👍 1", "↳ me: lunch?", "yes, where?")
	bobLaptop.sees("👍 1 (me)", "↳ alice: lunch?", "yes, where?")
	aliceLaptop.press(up) // what she wrote on another device is hers to edit
	aliceLaptop.sees("editing")
	aliceLaptop.press(" At Carl's?", enter)
	bobLaptop.sees("edited", "lunch? At Carl's?")
	for _, s := range []*seat{alice, bob} {
		s.press(tab, tab, ctrlF) // from the list
		s.sees("Search everywhere")
		s.press("carl")
		s.sees("lunch? At Carl's?")
		s.press(enter)
		s.sees("▸lunch? At Carl's?", "edited")
	}
}

func TestMessengersOfOneProfile(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	term.introduce("alice", "bob")
	a := term.sit(100, 24, "-p", "alice", "chat", "bob")
	b := term.sit(40, 16, "-p", "bob", "chat", "alice")
	a.sees("online as alice")
	b.sees("online as bob")
	// Another command of the profile is forwarded to the messenger.
	if got := term.do("-p", "alice", "send", "bob", "from a shell"); got["status"] != "stored" {
		t.Errorf("send beside the messenger: got %v", got)
	}
	b.sees("from a shell")
	// So is another messenger, which goes on when this one ends.
	beside := term.sit(80, 20, "-p", "alice", "chat", "bob")
	beside.sees("online as alice", "from a shell")
	beside.press("from beside", enter)
	a.sees("from beside")
	b.sees("from beside")
	a.press("not yet sent", ctrlQ)
	if code := <-a.ended; code != 0 {
		t.Errorf("the messenger ended with exit code %d", code)
	}
	a.ended <- 0
	beside.sees("continues without it", "online as alice", "not yet sent")
	beside.press(" but now", enter)
	b.sees("not yet sent but now")
	if list := term.do("-p", "alice", "conv", "list"); list["conversations"] == nil {
		t.Errorf("after the messenger: got %v", list)
	}
	beside.press("draft", ctrlQ)
	<-beside.ended
	beside.ended <- 0
	a = term.sit(80, 24, "-p", "alice", "chat", "bob")
	a.sees("draft")
}

func TestPlainMessenger(t *testing.T) {
	term := newShell(t)
	term.introduce("alice", "bob")
	term.talkInLines()
	defer term.daemon("alice")()
	term.talkInLines()
}

func (term *shell) talkInLines() {
	t := term.t
	t.Helper()
	var out, errs bytes.Buffer
	typed := "hello\n//path\n/usr/bin is text\n/react last:bob 👍\n/to carol\n/quit\nnot sent\n"
	code := run(t.Context(), []string{"--home", term.home, "--cluster", term.file, "-p", "alice",
		"chat", "bob", "--plain"}, strings.NewReader(typed), &out, &errs)
	if code != cli.ExitOK || strings.Count(out.String(), "  to bob  ") != 3 ||
		!strings.Contains(errs.String(), "no such peer carol") {
		t.Errorf("got exit code %d, %s\nand %s", code, out.String(), errs.String())
	}
	log := ""
	for range 3 {
		code, line, _ := term.try("-p", "bob", "receive")
		log += line
		if code != cli.ExitOK {
			t.Fatalf("receive: exit code %d after %s", code, log)
		}
	}
	for _, text := range []string{`"hello"`, `"/path"`, `"/usr/bin is text"`} {
		if !strings.Contains(log, text) {
			t.Errorf("Bob did not get %s: %s", text, log)
		}
	}
}

// What the guide shows: the words, and which of them it asks for.
var (
	numbered = regexp.MustCompile(`(\d+)\. ([a-z]+)`)
	number   = regexp.MustCompile(`number (\d+)\?`)
)

func TestFirstMinute(t *testing.T) {
	term := newShell(t)
	s := term.sit(100, 30, "-p", "dora")
	s.sees("cluster test", "What do others call you?")
	s.press("Dora", enter)
	s.sees("24 words", "Enter to hide them")
	words := map[string]string{}
	for _, m := range numbered.FindAllStringSubmatch(s.look(), -1) {
		words[m[1]] = m[2]
	}
	answer := func(wrong string) {
		s.press(enter)
		for i := range 2 {
			var asked [][]string
			s.until("a question for a word", func(screen string) bool {
				asked = number.FindAllStringSubmatch(screen, -1)
				return len(asked) == i+1 && !strings.Contains(screen, "Enter to hide them")
			})
			s.press(words[asked[i][1]]+wrong, enter)
		}
	}
	answer("x")
	s.sees("once more", "Enter to hide them")
	answer("")
	s.sees("Choose a username")
	s.press("do", enter)
	s.sees("3 to 32")
	s.press("@Dora", enter)
	s.sees("online as Dora", "No conversations", "starling:05")
	s.press(ctrlQ)
	if code := <-s.ended; code != 0 {
		t.Errorf("exit code %d", code)
	}
	s.ended <- 0
	again := term.sit(100, 30, "-p", "dora")
	again.sees("Dora", "no unread messages", "-p dora chat")
}
