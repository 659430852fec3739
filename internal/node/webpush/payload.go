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
	payloadSize = 1024
	// maxMarks signals fit a payload, whatever their sequence numbers.
	maxMarks = 20
)

// payload returns the plaintext of a push message. The browser finds the chat of each signal from the scope and the
// tag, which mean nothing to others.
func payload(kind string, scope pushwire.Scope, signals []pushwire.Signal) []byte {
	encode := base64.StdEncoding.EncodeToString
	var marks []string
	for _, s := range signals {
		tag := encode(s.Tag[:pushwire.SenderTagSize])
		if s.AsksToJoin() {
			tag = ""
		}
		marks = append(marks, fmt.Sprintf(`[%d,"%s"]`, s.Seq, tag))
	}
	text := fmt.Sprintf(`{"kind":"%s","scope":"%s","marks":[%s]}`, kind, encode(scope.Short()), strings.Join(marks, ","))
	return fmt.Appendf(nil, "%-*s", payloadSize, text)
}
