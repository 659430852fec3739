package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
)

// formats holds the versions that decide how the nodes of a release are upgraded.
type formats struct {
	commit   string
	protocol directory.Protocol
	layout   int
}

// recorded lists the releases, oldest first.
var recorded = []formats{
	{FirstRelease, 1, 1},
	{SecondRelease, 2, 2},
	{ThirdRelease, 3, 2},
	{FourthRelease, 4, 3},
	{FifthRelease, 5, 4},
	{SixthRelease, 6, 5},
	{SeventhRelease, 7, 6},
}

func TestEveryReleaseIsRecorded(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	rows := regexp.MustCompile(`(?m)^\| [\d.]+ \| [0-9a-f]{7} \|.*`).FindAllString(read("../../docs/reference/compatibility.md"), -1)
	if len(rows) != len(recorded) {
		t.Fatalf("docs/reference/compatibility.md: got %d releases, want %d", len(rows), len(recorded))
	}
	for i, r := range recorded {
		if want := fmt.Sprintf("| %s | %d | %d", r.commit, r.protocol, r.layout); !strings.Contains(rows[i], want) {
			t.Errorf("docs/reference/compatibility.md: got the row %q, want %q in it", rows[i], want)
		}
		paths := []string{"testdata/" + r.commit + ".tar.zst"}
		if r.protocol >= 3 { // earlier clusters have neither invitations nor backups
			paths = append(paths, "testdata/private/"+r.commit+".tar.zst")
		}
		if r.protocol >= 4 {
			paths = append(paths, "testdata/founding/"+r.commit+".tar.zst")
		}
		if r.protocol >= 5 { // the first release with history backups
			paths = append(paths, "testdata/backup/"+r.commit+".tar.zst")
		}
		if r.protocol == 4 || r.protocol >= 7 { // the web apps of 0.5 and 0.6 have the storage layout of 0.7
			paths = append(paths, "testdata/phone/"+r.commit+".tar.zst")
		}
		for _, path := range paths {
			if _, err := os.Stat(path); err != nil {
				t.Error(err)
			}
		}
	}
}

// A fixture takes up to 6 MB, which stay in the repository's history for good.
func TestOnlyReleasesHaveFixtures(t *testing.T) {
	all := slices.Concat(Fixtures(), PrivateFixtures(), BackupFixtures(), FoundingFixtures(), PhoneFixtures())
	for _, name := range all {
		if !slices.ContainsFunc(recorded, func(r formats) bool { return r.commit == filepath.Base(name) }) {
			t.Errorf("testdata/%s%s is not of a release: delete it; .ci/long upgrade records the current formats",
				name, archiveSuffix)
		}
	}
}
