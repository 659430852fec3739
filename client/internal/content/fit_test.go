package content

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/internal/fault"
	_ "github.com/starling-swarm/starling/internal/testkit/testenv" // seeds the property tests
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// largeFile returns the description of a file of 100 MiB in some mailboxes.
func largeFile(name, preview, mailboxes int) *bodyv1.Attachment {
	a := &bodyv1.Attachment{Key: make([]byte, 32), Digest: make([]byte, 32), Size: 100 << 20, Width: 16000, Height: 12000,
		Name: strings.Repeat("n", name), MediaType: "image/jpeg", Preview: make([]byte, preview)}
	for range mailboxes {
		a.Mailboxes = append(a.Mailboxes, make([]byte, 32))
	}
	return a
}

func TestFitKeepsTextsAndFilesWithinAnEnvelope(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := &bodyv1.Text{Text: strings.Repeat("x", MaxText-rapid.IntRange(0, MaxText).Draw(t, "shorter"))}
		for range MaxAttachments - rapid.IntRange(0, MaxAttachments).Draw(t, "fewer") {
			preview := rapid.SampledFrom([]int{0, 1, 127, 128, 800, 2500, MaxPreview}).Draw(t, "preview")
			in.Attachments = append(in.Attachments, largeFile(maxFileName, preview, 7))
		}
		before := proto.CloneOf(in)
		out, err := Fit(in)
		if err != nil || proto.Size(out) > MaxEncodedText {
			t.Fatalf("got %d bytes, %v, want at most %d", proto.Size(out), err, MaxEncodedText)
		}
		if out.GetText() != in.GetText() || len(out.GetAttachments()) != len(in.GetAttachments()) {
			t.Fatal("the text or a file was dropped")
		}
		if !proto.Equal(in, before) {
			t.Fatal("the argument was changed")
		}
	})
}

// A cluster with small mailboxes spreads a file over many.
func TestFitRefusesWhatCannotFit(t *testing.T) {
	in := &bodyv1.Text{Text: strings.Repeat("x", MaxText)}
	for range MaxAttachments {
		in.Attachments = append(in.Attachments, largeFile(10, 0, 100))
	}
	if _, err := Fit(in); !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "send fewer files") {
		t.Errorf("got %v, want invalid, with advice", err)
	}
}
