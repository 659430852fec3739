package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestFullDisk fills a small file system under a profile.
func TestFullDisk(t *testing.T) {
	testenv.Long(t)
	term := newShell(t)
	if err := syscall.Mount("tmpfs", term.home, "tmpfs", 0, "size=4m"); err != nil {
		t.Skip("no file system can be mounted here:", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(term.home, syscall.MNT_DETACH) })
	me := term.do("-p", "alice", "init")["account_id"].(string)
	bob := term.do("-p", "bob", "init")["account_id"].(string)
	photo, folder := filepath.Join(t.TempDir(), "photo.raw"), t.TempDir()
	if err := os.WriteFile(photo, make([]byte, 300_000), 0o600); err != nil {
		t.Fatal(err)
	}
	term.do("-p", "alice", "send", bob, "before", "-f", photo)
	sent := term.do("-p", "bob", "receive")["id"].(string)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	heard, out := io.Pipe()
	listening := make(chan int, 1)
	said := make(chan string, 64)
	go func() {
		listening <- run(ctx, term.args([]string{"-p", "alice", "listen"}), strings.NewReader(""), out, out)
		_ = out.Close()
	}()
	go func() {
		buf := make([]byte, 64<<10)
		for {
			n, err := heard.Read(buf)
			if err != nil {
				return
			}
			said <- string(buf[:n])
		}
	}()
	hears := func(text string) {
		t.Helper()
		for !strings.Contains(awaitFrom(t, text, said, listening), text) {
		}
	}
	term.do("-p", "bob", "send", me, "while there is room")
	hears("while there is room")

	ballast := filepath.Join(term.home, "ballast")
	f, err := os.Create(ballast)
	if err != nil {
		t.Fatal(err)
	}
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
	_ = f.Close()
	for _, args := range [][]string{{"send", me, strings.Repeat("no room ", 2_000)},
		{"receive", "--timeout", "20s"}} {
		code, out, errs := term.try(append([]string{"-p", "bob"}, args...)...)
		if code != 1 || !strings.Contains(errs, "STO-104") {
			t.Errorf("%s on a full disk: got exit code %d, %s%s", args[0], code, out, errs)
		}
	}
	// Neither end of a file has room: both say so, and nothing is half there.
	for _, args := range [][]string{{"send", me, "-f", photo}, {"attachment", "get", sent, "--out", folder}} {
		code, _, errs := term.try(append([]string{"-p", "bob"}, args...)...)
		if left, err := os.ReadDir(folder); code == 0 || !strings.Contains(errs, "disk is full") || len(left) > 0 {
			t.Errorf("%s on a full disk: got exit code %d, %s, the files %v, %v", args[0], code, errs, left, err)
		}
	}
	elsewhere := &shell{t: t, file: term.file, home: t.TempDir()}
	elsewhere.do("-p", "carol", "init")
	elsewhere.do("-p", "carol", "send", me, strings.Repeat("no room ", 8_000))
	hears("the disk is full")
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	term.do("-p", "bob", "attachment", "get", sent, "--out", folder)
	term.do("-p", "bob", "send", me, "room again")
	hears("space again")
	stop()
	if code := await(t, "the end of listen", listening); code != 0 {
		t.Errorf("listen: got exit code %d", code)
	}
}

func TestFullDiskCanBeReadExportedAndFreed(t *testing.T) {
	testenv.Long(t)
	term := newShell(t)
	if err := syscall.Mount("tmpfs", term.home, "tmpfs", 0, "size=40m"); err != nil {
		t.Skip("no file system can be mounted here:", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(term.home, syscall.MNT_DETACH) })
	me := term.do("init")["account_id"].(string)
	for range 120 {
		term.do("send", "me", strings.Repeat("a long chat ", 4_000))
	}
	elsewhere := &shell{t: t, file: term.file, home: t.TempDir()}
	elsewhere.do("init")
	elsewhere.do("send", me, "this does not fit")
	ballast, err := os.Create(filepath.Join(term.home, "ballast"))
	for err == nil {
		_, err = ballast.Write(make([]byte, 4096))
	}
	_ = ballast.Close()
	if code, _, _ := term.try("send", "me", "no room"); code != 1 {
		t.Errorf("send: got exit code %d, want 1", code)
	}
	passphrase := filepath.Join(elsewhere.home, "passphrase")
	if err := os.WriteFile(passphrase, []byte("a long passphrase"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"log", "me"}, {"conv", "list"}, {"search", "chat"}, {"storage", "show"},
		{"profile", "export", passphrase + ".age", "--passphrase-file", passphrase}, {"storage", "free", "me", "--yes"},
		{"delete", "last:me", "--yes"}, {"conv", "clear", "me", "--yes"}, {"send", "me", "room again"}} {
		if code, _, errs := term.try(args...); code != 0 {
			t.Errorf("%v on a full disk: got exit code %d, %s", args, code, errs)
		}
	}
	var disk syscall.Statfs_t
	if err := syscall.Statfs(term.home, &disk); err != nil || disk.Bavail*uint64(disk.Bsize) < 6<<20 {
		t.Errorf("got %d free blocks, %v; want the chat's space", disk.Bavail, err)
	}
}
