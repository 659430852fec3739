package process

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestMain makes the test's program a player, which copies its last argument to the one before.
func TestMain(m *testing.M) {
	if len(os.Args) != 4 || os.Args[1] != "play" {
		os.Exit(m.Run())
	}
	read := os.ReadFile
	if os.Args[3] == "-" {
		read = func(string) ([]byte, error) { return io.ReadAll(os.Stdin) }
	}
	sound, err := read(os.Args[3])
	if err == nil {
		err = os.WriteFile(os.Args[2], sound, 0o600)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func TestPlayerGetsAnyFileNameAsItIs(t *testing.T) {
	testenv.Long(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	local := Local{Dir: t.TempDir()}
	player := `"` + self + `" play played`
	wantPlayed := func(sound string, err error) {
		t.Helper()
		if got, _ := os.ReadFile(filepath.Join(local.Dir, "played")); err != nil || string(got) != sound {
			t.Errorf("played %q, %v; want %q", got, err, sound)
		}
	}
	for _, name := range []string{"a b.ogg", "a&exit 1&.ogg", "$(exit 1);`x`'.ogg", "^!OS!(ë).ogg", "%OS%.ogg"} {
		path := filepath.Join(local.Dir, name)
		if err := os.WriteFile(path, []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
		wantPlayed(name, local.Launch(t.Context(), player, path))
	}
	if runtime.GOOS == "windows" {
		batch := filepath.Join(local.Dir, "player.cmd")
		if err := os.WriteFile(batch, []byte("@echo %1"), 0o600); err != nil {
			t.Fatal(err)
		}
		if local.Launch(t.Context(), `"`+batch+`"`, "a&b.ogg") == nil {
			t.Error("a batch file got the name of a file")
		}
	}
	pipe, err := local.Pipe(player, true)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(pipe, "a call"); err != nil {
		t.Fatal(err)
	}
	wantPlayed("a call", pipe.Close())
}
