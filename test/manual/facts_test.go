package manual

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
)

func TestTableOfLimitsHasTheDefaults(t *testing.T) {
	want := map[string]uint64{
		"devices of an account":                        account.MaxDevices,
		"members of a group":                           groups.MaxMembers,
		"open links of a public group":                 groups.MaxDoors,
		"users, revoked ones included":                 admission.MaxUsers,
		"invitations, until 30 days after they expire": admission.MaxInvitations,
	}
	for _, limit := range directory.Limits {
		want[limit.Name] = limit.Default
	}
	got := make(map[string]string)
	for _, row := range parse(read(t, repository, "docs/reference/limits.md")).rows {
		got[row[0]] = strings.ReplaceAll(row[1], ",", "")
	}
	for name, n := range want {
		spellings := []string{fmt.Sprint(n), fmt.Sprint(float64(n)/(1<<20), " MiB"), fmt.Sprint(float64(n)/(1<<30), " GiB")}
		if !slices.Contains(spellings, got[name]) {
			t.Errorf("%s: got %q, want %d", name, got[name], n)
		}
	}
}

func TestKnownFaultsAreThoseOfTheModel(t *testing.T) {
	scripts, err := fs.Sub(repository, "test/model/testdata/known")
	if err != nil {
		t.Fatal(err)
	}
	var got, want []string
	for _, name := range files(t, scripts, ".txt") {
		want = append(want, strings.TrimSuffix(path.Base(name), ".txt"))
	}
	_, section, _ := strings.Cut(string(read(t, repository, "docs/reference/platforms.md")), "\n### Two events at once\n")
	for _, row := range parse([]byte(section)).rows {
		got = append(got, row[0])
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// In the pages for users, bold text is a sentence or names controls.
func TestGuidesUseTheLabelsOfTheApp(t *testing.T) {
	var catalog map[string]any
	if err := json.Unmarshal(read(t, repository, "internal/text/locale/messages/en.json"), &catalog); err != nil {
		t.Fatal(err)
	}
	labels := []string{"+", "Starling", "Install", "Applications"} // an icon, and controls of the system
	for id := range catalog {
		label, _, _ := strings.Cut(id, "#")
		labels = append(labels, label)
	}
	names, err := fs.Glob(repository, "docs/use/*.md")
	if err != nil || len(names) == 0 {
		t.Fatalf("found no pages: %v", err)
	}
	for _, name := range names {
		for _, bold := range parse(read(t, repository, name)).bold {
			for label := range strings.SplitSeq(bold, " › ") {
				if !strings.HasSuffix(bold, ".") && !slices.Contains(labels, label) {
					t.Errorf("%s: the app has no label %q", name, label)
				}
			}
		}
	}
}

func TestBenchmarkCellsHaveOneFigure(t *testing.T) {
	figure := regexp.MustCompile(`\d+([.,]\d+)*`)
	for _, row := range parse(read(t, repository, "docs/reference/benchmarks.md")).rows {
		for _, cell := range row[1:] {
			if len(figure.FindAllString(cell, -1)) > 1 {
				t.Errorf("%s: %q has several figures", row[0], cell)
			}
		}
	}
}
