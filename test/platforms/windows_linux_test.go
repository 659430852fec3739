package platforms

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// folder has characters that a command line must quote.
const folder = `C:\Chat & more\`

func TestWindows(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	w := startWindows(t)
	sessionctl := w.install(t, folder+"sessionctl.exe", "cmd/sessionctl")
	w.install(t, folder+"Starling.exe", "cmd/sessionctl", "-H=windowsgui", "-X=main.launcherBuild=yes")
	w.install(t, folder+"helper.exe", "test/platforms/testdata/helper")
	const helper = `"` + folder + `helper.exe"`

	t.Run("a double click opens the window", func(t *testing.T) {
		wine := program{words: w.wine.words, env: append([]string{"BROWSER=" + folder + "helper.exe"}, w.wine.env...)}
		wine.start(t, "explorer", "/desktop=click,640x480", folder+"Starling.exe")
		await(t, "the browser", func() bool {
			address, _ := os.ReadFile(w.path(folder + "opened"))
			return len(address) > 0
		})
		sessionctl.run(t, "desktop", "quit")
	})

	t.Run("demo", func(t *testing.T) {
		sessionctl.run(t, "demo")
		if left, _ := filepath.Glob(w.path(`C:\users\*\Temp\starling-*`)); len(left) > 0 {
			t.Errorf("it has left %q behind", left)
		}
	})

	t.Run("open files are replaced and removed", func(t *testing.T) {
		w.passes(t, "internal/scratch", ".")
		w.passes(t, "cluster/internal/mailstore", "Snapshot|Restore")
	})

	t.Run("stores are small and are repaired", func(t *testing.T) {
		w.passes(t, "cluster/internal/mailstore", "Small|Trimmed|Vital|SetAside|PeerIsDown")
	})

	cluster := swarmtest.Start(t, node.EmbeddedConfig{Nodes: 3, Swarms: 1})
	link := cluster.ClusterFile().Link().String()
	alice, bob := sessionctl.with("--profile", "alice"), built(t, runtime.GOARCH, "sessionctl")
	aliceID := alice.signUp(t, "--name", "Alice", "--cluster", link)
	bobID := bob.signUp(t, "--name", "Bob", "--cluster", link)
	alice.run(t, "send", bobID, "hello")
	bob.receives(t, "^hello$")

	t.Run("recorder and player", func(t *testing.T) {
		must(t, os.WriteFile(w.path(folder+"voice.wav"), silence(), 0o600))
		alice.run(t, "settings", "set", "recorder", helper+` record "`+folder+`voice.wav"`)
		alice.run(t, "settings", "set", "player", helper+` play C:\played`)
		alice.run(t, "send", bobID, "--record")
		bob.receives(t, ".*")
		bob.run(t, "send", aliceID, "--voice", "-f", w.path(folder+"voice.wav"))
		alice.receives(t, ".*")
		alice.run(t, "attachment", "open", "last:"+bobID)
		if played, err := os.ReadFile(w.path(`C:\played`)); err != nil || !bytes.HasPrefix(played, []byte("OggS")) {
			t.Errorf("the player got %.4q, %v; want the voice message", played, err)
		}
		w.passes(t, "cmd/internal/app/process", ".")
	})

	t.Run("bot", func(t *testing.T) {
		bot := alice.start(t, "bot", "run", "--exec", helper+` answer "a b" c`)
		alice.until(t, bot, "connected", "daemon", "status")
		bob.run(t, "send", aliceID, "ping & echo %OS%")
		bob.receives(t, `^a b\|c ping & echo %OS%$`)
		alice.run(t, "daemon", "stop")
	})

	t.Run("the daemon starts at login", func(t *testing.T) {
		var unit struct{ File string }
		must(t, json.NewDecoder(strings.NewReader(alice.run(t, "--json", "daemon", "install"))).Decode(&unit))
		if !strings.Contains(unit.File, `\Start Menu\Programs\Startup\`) {
			t.Fatalf("got %s, want a file in the Startup folder", unit.File)
		}
		w.wine.run(t, "cmd", "/c", unit.File)
		alice.until(t, nil, "connected", "daemon", "status")
		alice.run(t, "daemon", "stop")
	})
}

// silence returns a WAV file of one second.
func silence() (wav []byte) {
	const rate, size = 48_000, 2 * 48_000
	for _, field := range []any{[]byte("RIFF"), uint32(36 + size), []byte("WAVEfmt "), uint32(16), []uint16{1, 1},
		[]uint32{rate, 2 * rate}, []uint16{2, 16}, []byte("data"), uint32(size), make([]byte, size)} {
		wav, _ = binary.Append(wav, binary.LittleEndian, field) // all have a fixed size
	}
	return wav
}
