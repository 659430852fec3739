package service

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// pdfWithPosition has the EXIF of a photo that was taken at 48 degrees north.
const pdfWithPosition = "%PDF-1.7\nstream\n\xff\xd8\xff\xe1\x00\x40Exif\x00\x00MM\x00*\x00\x00\x00\x08" +
	"\x00\x01\x88\x25\x00\x04\x00\x00\x00\x01\x00\x00\x00\x1a\x00\x00\x00\x00" +
	"\x00\x01\x00\x02\x00\x05\x00\x00\x00\x01\x00\x00\x00\x2c\x00\x00\x00\x00" + "\x00\x00\x00\x30\x00\x00\x00\x01"

func tempFile(t *testing.T, name string, contents []byte) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, contents, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// needsYes checks that a call is refused without the parameter yes, and works with it.
func (u user) needsYes(method, params string, args ...any) {
	u.t.Helper()
	if _, err := u.try(nil, method, "{"+params+"}", args...); err == nil || !strings.Contains(err.Error(), `"yes": true`) {
		u.t.Errorf("%s %v: got %v, want an error that names yes", method, args, err)
	}
	u.must(method, "{"+params+strings.Repeat(",", min(len(params), 1))+`"yes": true}`, args...)
}

func TestProgramsMustConfirmWhatErasesOrDiscloses(t *testing.T) {
	withUsers(t, func(t *testing.T, _ *swarmtest.World, alice, bob, _ user) {
		for name, contents := range map[string]string{"raw.tiff": "II*\x00 a raw picture", "scan.pdf": pdfWithPosition} {
			alice.needsYes("send", `"to": "bob", "wait": "delivered", "files": %q`, tempFile(t, name, []byte(contents)))
			if got := bob.must("log", `{"peer": "alice"}`); strings.Count(got, name) != 1 {
				t.Errorf("got %s, want %s once", got, name)
			}
			bob.needsYes("forward", `"message": "last:alice", "peer": %q`, alice.id)
		}
		alice.must("send", `{"to": "bob", "original": true, "files": %q}`, tempFile(t, "scan.pdf", []byte(pdfWithPosition)))
		if got := alice.must("send", `{"to": "bob", "files": %q}`, tempFile(t, "plain.pdf", []byte("%PDF-1.7\n"))); strings.Contains(got, "warnings") {
			t.Errorf("a document without a position: got %s, want no warning", got)
		}

		alice.must("backup.on", `{}`)
		alice.needsYes("backup.off", "")
		alice.must("group.create", `{"name": "club"}`)
		alice.needsYes("group.clear-mailbox", `"group": "club"`)
	})
}

func TestPhotoLosesTheNameThatACameraGaveIt(t *testing.T) {
	withUsers(t, func(t *testing.T, _ *swarmtest.World, alice, bob, _ user) {
		const name = "PXL_20260314_023012345.png"
		path := tempFile(t, name, bytes.Clone(photo()))
		for more, want := range map[string]string{``: "photo.png", `"original": true,`: name, `"name": "` + name + `",`: name} {
			alice.must("send", `{%s "to": "bob", "wait": "delivered", "files": %q}`, more, path)
			if got := bob.must("log", `{"peer": "alice", "number": 1}`); !strings.Contains(got, `"name":"`+want) {
				t.Errorf("with %q: got %s, want the name %s", more, got, want)
			}
			time.Sleep(time.Second)
		}
	})
}
