package content

import (
	"testing"

	"github.com/starling-swarm/starling/internal/pushwire"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

func TestPreviewOf(t *testing.T) {
	poll := Poll{Question: "Where ||now||?", Options: []string{"here", "there"}}
	with := func(file *bodyv1.Attachment, text string) *bodyv1.Text {
		return &bodyv1.Text{Text: text, Attachments: []*bodyv1.Attachment{file}}
	}
	for _, c := range []struct {
		text *bodyv1.Text
		kind pushwire.PreviewKind
		want string
	}{
		{&bodyv1.Text{Text: " two\n lines "}, pushwire.TextPreview, "two lines"},
		{&bodyv1.Text{Text: "it was ||the\nbutler||, ||twice||"}, pushwire.TextPreview, "it was ▒▒▒▒"},
		{&bodyv1.Text{Text: "a || b"}, pushwire.TextPreview, "a || b"},
		{&bodyv1.Text{Text: "geo:52.5,13.4"}, pushwire.LocationPreview, ""},
		{&bodyv1.Text{Text: poll.Text(), Poll: poll.Body()}, pushwire.PollPreview, "Where ▒▒▒▒"},
		{with(&bodyv1.Attachment{MediaType: "image/jpeg", Name: "IMG_1.jpg"}, ""), pushwire.PhotoPreview, ""},
		{with(&bodyv1.Attachment{MediaType: "video/mp4"}, "look"), pushwire.VideoPreview, "look"},
		{with(&bodyv1.Attachment{MediaType: "audio/ogg", Waveform: []byte{1}}, ""), pushwire.VoicePreview, ""},
		{with(&bodyv1.Attachment{Name: "score.pdf"}, ""), pushwire.FilePreview, "score.pdf"},
	} {
		body := &bodyv1.Body{Kind: &bodyv1.Body_Text{Text: c.text}}
		if got := PreviewOf(body); got.Kind != c.kind || got.Text != c.want {
			t.Errorf("%v: got %+v, want kind %d and %q", c.text, got, c.kind, c.want)
		}
		body.Expire = &bodyv1.Timer{Mode: bodyv1.Timer_MODE_AFTER_READ, Seconds: 30}
		if got := PreviewOf(body); got != (pushwire.Preview{}) {
			t.Errorf("%v with a timer: got %+v, want nothing", c.text, got)
		}
	}
}
