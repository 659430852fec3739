package model

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A known failure is a fault of the product that is not fixed yet. Its script is testdata/known/KIND.txt, named after
// the finding that it causes. Random histories report such findings without failing.
const knownDir = "testdata/known"

func isKnown(f finding) bool {
	_, err := os.Stat(filepath.Join(knownDir, f.kind+".txt"))
	return err == nil
}

// unknown returns the findings that are no known failures.
func unknown(all []finding) []finding {
	return filter(all, func(f finding) bool { return !isKnown(f) })
}

func TestKnownFailuresStillFail(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	paths, _ := filepath.Glob(filepath.Join(knownDir, "*.txt")) // the pattern is valid
	for _, path := range paths {
		kind := strings.TrimSuffix(filepath.Base(path), ".txt")
		t.Run(kind, func(t *testing.T) {
			out := playPath(t, path)
			if !hasKind(out.findings, kind) {
				t.Errorf("got no finding of the kind %s: if it is fixed, move %s to testdata", kind, path)
			}
			for _, f := range out.findings {
				if f.kind != kind {
					t.Error(f)
				}
			}
		})
	}
}
