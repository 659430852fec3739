package input

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

func TestProseHasLineFeedsOnly(t *testing.T) {
	for piped, want := range map[string]string{
		"one\r\ntwo\r\n": "one\ntwo", "\ufeffone\n\n": "one\n", "\xff\xfea\x00\r\x00\n\x00b\x00": "a\nb",
		"\xfe\xff\x01\x7c\x00\n": "ż", "é": "é", "": "",
	} {
		if got, err := Prose([]byte(piped)); got != want || err != nil {
			t.Errorf("%q: got %q, %v; want %q", piped, got, err, want)
		}
	}
}

func TestOtherEncodingsAreRefusedWithTheRemedy(t *testing.T) {
	for name, contents := range map[string]string{
		"Windows-1252":              "caf\xe9",
		"Windows-1250":              "za\xbf\xf3\xb3\xe6 to",
		"Shift JIS":                 "\x93\xfa\x96\x7b",
		"Windows-1252 after a mark": "\ufeffcaf\xe9 noir",
		"unmarked UTF-16":           "a\x00b\x00",
		"UTF-32":                    "\xff\xfe\x00\x00a\x00\x00\x00",
	} {
		path := filepath.Join(t.TempDir(), "saved.txt")
		if err := os.WriteFile(path, []byte(contents), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := ReadFile(path, 100)
		if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), "save it") {
			t.Errorf("%s: got %v, want Invalid with the file and the remedy", name, err)
		}
	}
}
