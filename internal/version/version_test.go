package version

import (
	"os"
	"strings"
	"testing"
)

func TestDocsNameThisRelease(t *testing.T) {
	parts := strings.Split(Number, ".")
	short := parts[0] + "." + parts[1]
	for path, want := range map[string]string{"CHANGELOG.md": "\n## " + short, "docs/reference/compatibility.md": "\n| " + short + " |"} {
		if text, err := os.ReadFile("../../" + path); err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: %v", path, want, err)
		}
	}
}
