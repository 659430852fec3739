package conv

import (
	"github.com/starling-swarm/starling/internal/fault"
)

// EncodeCause encodes why a message is delayed or failed as kind, NUL, text, so that Receipt.Cause keeps its kind.
func EncodeCause(err error) string {
	return string(rune('0'+fault.KindOf(err))) + "\x00" + err.Error()
}

// CauseKind decodes the kind that EncodeCause wrote.
func CauseKind(s string) fault.Kind {
	if len(s) == 1 && fault.Kind(s[0]-'0').Valid() {
		return fault.Kind(s[0] - '0')
	}
	return fault.Internal
}
