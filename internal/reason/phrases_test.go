package reason

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// joint matches the sum of two string literals.
var joint = regexp.MustCompile(`"\s*\+\s*"`)

func TestPhrasesAreStillWritten(t *testing.T) {
	var source strings.Builder
	for _, dir := range []string{"client", "internal/admission", "internal/directory", "onionrouter/paths"} {
		err := filepath.WalkDir("../../"+dir, func(name string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
				b, err := os.ReadFile(name)
				source.Write(joint.ReplaceAll(b, nil))
				return err
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range phrases {
		if !strings.Contains(source.String(), p.text) {
			t.Errorf("no error or notice has the words %q", p.text)
		}
		if got := In("op: " + p.text + "tail"); got == nil || got.ID != p.id {
			t.Errorf("%q: got %v, want %s", p.text, got, p.id)
		}
	}
}
