package model

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A knownFailure is a fault of the product that is not fixed yet. Random histories and pairs log the findings that it
// explains, and pass.
type knownFailure struct {
	name  string   // of its script in knownDir
	kinds []string // of the findings that it causes
	// applies reports whether a finding of such a kind arose in the fault's situation.
	applies func(m *model, f finding) bool
}

const knownDir = "testdata/known"

var knownFailures = []knownFailure{
	{"all-admins-lose-keys", []string{"group-without-admin"}, lostAllAdmins},
	{"heir-loses-phone", []string{"group-without-admin"}, lostHeir},
	{"successor-without-admin", []string{"group-without-admin"}, deletedFounder},
}

// explain returns the name of the known failure that causes f, or "".
func (m *model) explain(f finding) string {
	for _, k := range knownFailures {
		if slices.Contains(k.kinds, f.kind) && k.applies(m, f) {
			return k.name
		}
	}
	return ""
}

func isKnown(f finding) bool { return f.known != "" }

// unknown returns the findings that are no known failures.
func unknown(all []finding) []finding {
	return filter(all, func(f finding) bool { return !isKnown(f) })
}

func TestKnownFailuresStillFail(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	paths, _ := filepath.Glob(filepath.Join(knownDir, "*.txt")) // the pattern is valid
	if len(paths) != len(knownFailures) {
		t.Errorf("got the scripts %q, want one for each of the %d known failures", paths, len(knownFailures))
	}
	for _, k := range knownFailures {
		t.Run(k.name, func(t *testing.T) {
			path := filepath.Join(knownDir, k.name+".txt")
			out := playPath(t, path)
			if len(out.findings) == 0 {
				t.Errorf("got no finding: if the fault is fixed, move %s to testdata/variants and remove its row", path)
			}
			for _, f := range out.findings {
				if f.known != k.name {
					t.Error(f)
				}
			}
		})
	}
}
