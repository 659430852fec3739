package service

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// noViewer launches nothing.
type noViewer struct{ process.Process }

func (noViewer) Launch(context.Context, string, string) error { return nil }

func TestOpenedFilesGoWithTheirMessages(t *testing.T) {
	withUsers(t, func(t *testing.T, _ *swarmtest.World, alice, bob, _ user) {
		bob.cfg.TempDir, bob.cfg.Process = t.TempDir(), noViewer{}
		open := func(name, more string) string {
			alice.must("send", `{%s "to": "bob", "wait": "delivered", "files": %q}`, more, tempFile(t, name, []byte(name)))
			saved, err := bob.OpenAttachment(t.Context(), sessionapi.AttachmentRequest{ID: "last:alice"})
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			return saved[0].Path
		}
		open("kept.txt", "")
		open("deleted.txt", "")
		bob.must("delete", `{"message": "last:alice"}`)
		open("timed.txt", `"expire": "30s",`)
		edited := open("edited.txt", `"expire": "30s",`)
		if err := os.Chtimes(edited, time.Time{}, time.Now()); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Minute)
		left, _ := filepath.Glob(filepath.Join(bob.cfg.TempDir, "*", "*"))
		if got := strings.Join(left, " "); len(left) != 2 || !strings.Contains(got, "kept.txt") || !strings.Contains(got, "edited.txt") {
			t.Errorf("got %q, want the file whose message stays, and the one that Bob has changed", left)
		}
		if _, err := bob.sess.Client.DeleteAccount(t.Context(), bob.phrase); err != nil {
			t.Fatal(err)
		}
		if left, _ = filepath.Glob(filepath.Join(bob.cfg.TempDir, "*", "kept.txt")); len(left) > 0 {
			t.Errorf("got %q after the account's deletion, want none", left)
		}
	})
}

func TestExportOmitsDisappearingMessages(t *testing.T) {
	withUsers(t, func(t *testing.T, _ *swarmtest.World, alice, bob, _ user) {
		alice.must("send", `{"to": "bob", "text": "lasting", "wait": "delivered"}`)
		for _, timer := range []string{"1h", "1h:read"} {
			alice.must("send", `{"to": "bob", "text": "fleeting", "expire": %q, "wait": "delivered"}`, timer)
		}
		bob.must("reply", `{"message": "last:alice", "text": "an answer"}`)
		for _, format := range []string{"html", "md", "jsonl"} {
			done, err := bob.Export(t.Context(), sessionapi.ConvExportRequest{Peer: "alice", Format: format, Out: t.TempDir()})
			if err != nil {
				t.Fatal(err)
			}
			text, err := os.ReadFile(done.Value.File)
			if err != nil || done.Value.Omitted != 2 || strings.Contains(string(text), "fleeting") || !strings.Contains(string(text), "lasting") {
				t.Errorf("%s: got %+v, %v, %s; want two messages omitted", format, done.Value, err, text)
			}
		}
	})
}
