package yamlfile

import (
	"errors"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

func TestSavedFormsAreRead(t *testing.T) {
	for _, text := range []string{"a: é", "\ufeffa: é\r\n", "\xff\xfea\x00:\x00 \x00\xe9\x00", "---\na: é\n---\n"} {
		var got struct{ A string }
		if err := Decode(strings.NewReader(text), &got); err != nil || got.A != "é" {
			t.Errorf("%q: got %q, %v", text, got.A, err)
		}
	}
}

func TestCostlyAndAmbiguousFilesAreRefused(t *testing.T) {
	for name, text := range map[string]string{
		"deep":          strings.Repeat("{a: ", 20_000) + strings.Repeat("}", 20_000),
		"large":         "#" + strings.Repeat(" ", MaxSize),
		"aliases":       "a: &a [" + strings.Repeat("x,", 2000) + "]\nb: [" + strings.Repeat("*a,", 2000) + "]",
		"Windows-1252":  "a: \xe9",
		"two documents": "a: 1\n---\nb: 2",
	} {
		if err := Decode(strings.NewReader(text), new(map[string]any)); !errors.Is(err, fault.Invalid) {
			t.Errorf("%s: got %v, want Invalid", name, err)
		}
	}
}
