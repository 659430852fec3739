package webpush

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/internal/pushwire"
)

// The kinds of push messages.
const (
	kindMessage = "message"
	kindCall    = "call"
	kindTest    = "test"
)

const (
	// payloadSize is the same for all push messages, so that the push service cannot tell them apart.
	payloadSize = 2688
	// maxMarks signals fit a payload, whatever their sequence numbers, with the notes of the newest maxNotes.
	maxMarks = 20
	maxNotes = 6
)

// payload returns the plaintext of a push message. The browser finds the chat of each signal from the scope and the
// tag, which mean nothing to others.
func payload(kind string, scope pushwire.Scope, signals []pushwire.Signal) []byte {
	encode := base64.StdEncoding.EncodeToString
	var marks []string
	for i, s := range signals {
		tag := encode(s.Tag[:pushwire.SenderTagSize])
		if s.AsksToJoin() {
			tag = ""
		}
		if len(s.Note) > 0 && len(signals)-i <= maxNotes {
			marks = append(marks, fmt.Sprintf(`[%d,"%s","%s"]`, s.Seq, tag, encode(s.Note[:pushwire.PassedNoteSize])))
		} else {
			marks = append(marks, fmt.Sprintf(`[%d,"%s"]`, s.Seq, tag))
		}
	}
	text := fmt.Sprintf(`{"kind":"%s","scope":"%s","marks":[%s]}`, kind, encode(scope.Short()), strings.Join(marks, ","))
	return fmt.Appendf(nil, "%-*s", payloadSize, text)
}
