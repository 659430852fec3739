package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"charm.land/cvt"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// What a terminal says when its window loses the user's attention, and gets it again.
const looksAway, looksBack = "\x1b[O", "\x1b[I"

func TestMessengerNotifiesOfUnseenMessages(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	term.introduce("alice", "bob")
	term.do("-p", "alice", "settings", "set", "bell", "on")
	term.do("-p", "alice", "settings", "set", "notify", "name")
	alice := term.sit(80, 24, "-p", "alice", "chat", "bob")
	alice.sees("online as alice")
	alice.hears("title Starling alice")
	term.do("-p", "bob", "send", "alice", "she sees it")
	alice.sees("she sees it")
	alice.press(looksAway)
	term.do("-p", "bob", "send", "alice", "she does not")
	alice.hears("title (1) Starling alice")
	alice.hears("bell")
	alice.hears("desktop Starling: a message from bob")
	alice.press(looksBack)
	alice.hears("title Starling alice")
	alice.mu.Lock()
	defer alice.mu.Unlock()
	for _, what := range alice.heard {
		if !strings.HasPrefix(what, "title ") {
			t.Errorf("the terminal was also told %q: of the message that she saw", what)
		}
	}
}

// kitty is a terminal that shows pictures over placeholders. What is sent for them comes from sent.
func kitty(width, height int) (screen *cvt.Emulator, sent <-chan image.Image) {
	screen = cvt.NewEmulator(width, height)
	pictures := make(chan image.Image, 8)
	data := ""
	screen.RegisterApcHandler(func(b []byte) bool {
		about, payload, _ := strings.Cut(string(b), ";")
		switch {
		case strings.Contains(about, "a=q"):
			_, id, _ := strings.Cut(about, "i=")
			id, _, _ = strings.Cut(id, ",")
			_, _ = io.WriteString(screen.InputPipe(), "\x1b_Gi="+id+";OK\x1b\\")
			return true
		case strings.Contains(about, "a=d"):
			return true
		}
		data += payload
		if strings.Contains(about, "m=1") {
			return true
		}
		img, err := png.Decode(base64.NewDecoder(base64.StdEncoding, strings.NewReader(data)))
		data = ""
		if err == nil {
			pictures <- img
		}
		return true
	})
	return screen, pictures
}

func TestMessengerShowsPicturesAsTheTerminalCan(t *testing.T) {
	term := newShell(t)
	term.introduce("alice", "bob")
	red := image.NewRGBA(image.Rect(0, 0, 64, 32))
	draw.Draw(red, red.Rect, image.NewUniform(color.RGBA{255, 0, 0, 255}), image.Point{}, draw.Src)
	var b bytes.Buffer
	file := filepath.Join(t.TempDir(), "red.png")
	if err := png.Encode(&b, red); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, b.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	term.do("-p", "bob", "send", "alice", "look", "--file", file)
	sitAt := func(screen *cvt.Emulator, name string) *seat {
		return term.sitAt(screen, func(ctx context.Context, tty *os.File) int {
			cmd := exec.CommandContext(ctx, "sessionctl", "--home", term.home, "-p", "alice", "chat", "bob")
			cmd.Env = append(os.Environ(), "TERM="+name, "COLORTERM=truecolor", "TMUX=", "NO_COLOR=", "LC_ALL=C.UTF-8")
			cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
			_ = cmd.Run()
			return cmd.ProcessState.ExitCode()
		})
	}
	screen, sent := kitty(80, 24)
	alice := sitAt(screen, "xterm-kitty")
	alice.sees("look", "red.png", "\U0010EEEE")
	r, g, _, _ := await(t, "the picture", sent).At(20, 20).RGBA()
	if r < 0xe000 || g > 0x2000 {
		t.Errorf("the picture has the colour %x %x.., want red", r, g)
	}
	alice.press(ctrlQ)
	alice.ended <- await(t, "the end of the messenger", alice.ended)
	alice = sitAt(cvt.NewEmulator(80, 24), "xterm-256color")
	alice.sees("look", "red.png", "▀▀▀▀")
}
