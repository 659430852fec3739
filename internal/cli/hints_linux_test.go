package cli

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestJobNamesTheLinkToAVersion(t *testing.T) {
	program, bin := filepath.Join(t.TempDir(), "swarmd"), t.TempDir()
	link, other := filepath.Join(bin, "swarmd"), filepath.Join(bin, "other")
	if err := errors.Join(os.WriteFile(program, nil, 0o700), os.WriteFile(other, nil, 0o700), os.Symlink(program, link)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin)
	for command, want := range map[string]string{"swarmd": link, link: link, "other": program, "missing": program} {
		if got := linkTo(program, command); got != want {
			t.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
}
