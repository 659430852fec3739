package service

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
)

// photo is a PNG with a comment.
func photo() []byte {
	b, err := base64.StdEncoding.DecodeString("iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAIAAACQd1PeAAAADnRFWHRDb21t" +
		"ZW50AFNFQ1JFVJRSAq8AAAAMSURBVHicY/jPwAAAAwEBAMn+ku8AAAAASUVORK5CYII=")
	if err != nil {
		panic(err)
	}
	return b
}

func TestPicturesLoseTheirMetadata(t *testing.T) {
	picture := photo()
	for _, original := range []bool{false, true} {
		warning := ""
		s := New(Config{UI: Unattended{OnWarn: func(text string) { warning = text }}})
		f := client.File{Name: "a.png", Data: bytes.NewReader(picture)}
		if err := prepare(t, s, &f, original); err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(f.Data)
		if err != nil || int64(len(b)) != f.Size || f.Width != 1 || len(f.Preview) == 0 {
			t.Errorf("original %v: %d bytes, %v, %+v", original, len(b), err, f.Media)
		}
		if has := bytes.Contains(b, []byte("SECRET")); has != original ||
			strings.Contains(warning, "comments") != original {
			t.Errorf("original %v: has the comment: %v; warning: %q", original, has, warning)
		}
	}
	s := New(Config{UI: Unattended{}})
	cut := client.File{Name: "a.png", Data: bytes.NewReader(picture[:40])}
	if err := prepare(t, s, &cut, false); err == nil {
		t.Error("a truncated picture cannot be cleaned: want an error")
	}
	text := client.File{Name: "a.txt", Data: strings.NewReader("text"), Size: 4}
	if err := prepare(t, s, &text, false); err != nil || text.Size != 4 {
		t.Errorf("a text: got %v, size %d", err, text.Size)
	}
	if err := (&fileSet{s: s}).prepareVoice(t.Context(), &text, false); err == nil {
		t.Error("a text as a voice message: want an error")
	}
}

func prepare(t *testing.T, s *Service, f *client.File, original bool) error {
	set := &fileSet{s: s, limit: 1 << 20}
	t.Cleanup(set.close)
	return set.prepare(f, original)
}

func TestInterfacesAskBeforeMetadataIsSent(t *testing.T) {
	const dashcam = "\x00\x00\x00\x10ftypmp42\x00\x00\x00\x00" + "\x00\x00\x00\x0fmdatfreeGPS" +
		"\x00\x00\x00\x10moov\x00\x00\x00\x08gps "
	for _, content := range []string{"II*\x00 a raw picture", "\x00\x00\x00\x18ftypheic, cut short", dashcam} {
		set := &fileSet{s: &Service{interactive: true}, limit: 1 << 20}
		f := client.File{Name: "a", Data: strings.NewReader(content)}
		if err := set.prepare(&f, false); err != nil {
			t.Fatal(err)
		}
		if err := set.consent(t.Context()); !errors.As(err, new(ConsentError)) {
			t.Errorf("%q: got %v, want a ConsentError", content, err)
		}
		content = strings.Replace(content, "gps ", "free", 1)
		b, err := io.ReadAll(f.Data)
		if err = cmp.Or(err, set.consent(WithConsent(t.Context()))); err != nil || string(b) != content {
			t.Errorf("with consent: got %q, %v; want %q", b, err, content)
		}
	}
}

func TestMediaThatIsTooLargeToCleanIsRefused(t *testing.T) {
	for _, size := range []int64{0, int64(len(photo()))} { // a pipe has no size
		set := &fileSet{s: &Service{}, limit: 20}
		defer set.close()
		f := client.File{Name: "a.png", Data: bytes.NewReader(photo()), Size: size}
		if err := set.prepare(&f, false); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("size %d: got %v, want it refused", size, err)
		}
	}
}
