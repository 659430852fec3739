package service

import (
	"bytes"
	"encoding/base64"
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
		if err := s.prepareFile(&f, original, false); err != nil {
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
	if err := s.prepareFile(&cut, false, false); err == nil {
		t.Error("a truncated picture cannot be cleaned: want an error")
	}
	text := client.File{Name: "a.txt", Data: strings.NewReader("text"), Size: 4}
	if err := s.prepareFile(&text, false, false); err != nil || text.Size != 4 {
		t.Errorf("a text: got %v, size %d", err, text.Size)
	}
	if err := s.prepareFile(&text, false, true); err == nil {
		t.Error("a text as a voice message: want an error")
	}
}
