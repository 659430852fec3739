package upgrade

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// The fixtures of the working tree are recorded anew in each run, because each set would add 15 MB to the repository.
func TestCurrentFormatsOpenWhole(t *testing.T) {
	testenv.Long(t)
	ports := fmt.Sprint("BASE_PORT=", testenv.Ports(t, 20))
	inFixture(t, record(t, "make-fixture.sh", ports), talkOn)
}

func TestCurrentFormatsOfAPrivateClusterOpenWhole(t *testing.T) {
	testenv.Long(t)
	private := record(t, "make-private-fixture.sh")
	t.Run("node", func(t *testing.T) { inFixture(t, private, checkPrivateNode) })
	t.Run("backup", func(t *testing.T) { inFixture(t, private, checkPrivateBackup) })
}

func TestCurrentFormatsOfAHistoryBackupOpenWhole(t *testing.T) {
	testenv.Long(t)
	backup := record(t, "make-backup-fixture.sh")
	t.Run("by a recovered device", func(t *testing.T) { inFixture(t, backup, recoverAndContinue) })
	t.Run("by the upgraded device", func(t *testing.T) { inFixture(t, backup, upgradeAndContinue) })
}

func TestCurrentFormatsOfAFoundingLogOpenWhole(t *testing.T) {
	testenv.Long(t)
	ports := fmt.Sprint("BASE_PORT=", testenv.Ports(t, 20))
	inFixture(t, record(t, "make-founding-fixture.sh", ports), checkFounding)
}

// record runs a script that records a fixture of the working tree, and returns the fixture's name.
func record(t *testing.T, script string, env ...string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "current")
	cmd := exec.CommandContext(t.Context(), "bash", script, ".", name+archiveSuffix)
	cmd.Env = append(os.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return name
}
