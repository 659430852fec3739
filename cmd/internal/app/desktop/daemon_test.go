package desktop

import (
	"encoding/xml"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var daemonCommand = []string{"/opt/R&D 100%/sessionctl", "--home", "/home/<zoë>/$x", "daemon", "run"}

func TestSystemdUnitKeepsEveryPath(t *testing.T) {
	u := systemdUnit("config", "bot", daemonCommand)
	want := `ExecStart="/opt/R&D 100%%/sessionctl" "--home" "/home/<zoë>/$$x" "daemon" "run"` + "\n"
	if !strings.Contains(u.text, want) || u.Path != filepath.FromSlash("config/systemd/user/starling-bot.service") {
		t.Errorf("got %s with\n%s\nwant %s", u.Path, u.text, want)
	}
}

func TestDaemonsLaunchAgentKeepsEveryPath(t *testing.T) {
	u := daemonAgent("Library", "bot", daemonCommand)
	var plist struct {
		Label   string   `xml:"dict>string"`
		Command []string `xml:"dict>array>string"`
	}
	if err := xml.Unmarshal([]byte(u.text), &plist); err != nil || !slices.Equal(plist.Command, daemonCommand) {
		t.Errorf("got %q, %v; want %q", plist.Command, err, daemonCommand)
	}
	if want := filepath.Join("Library", "LaunchAgents", plist.Label+".plist"); u.Path != want {
		t.Errorf("got %s, want %s", u.Path, want)
	}
}

func TestStartupScriptKeepsEveryPath(t *testing.T) {
	u := startupScript("AppData", "bot", daemonCommand)
	want := `/min "/opt/R&D 100%%/sessionctl" "--home" "/home/<zoë>/$x" "daemon" "run"` + "\r\n"
	if !strings.HasSuffix(u.text, want) || filepath.Base(filepath.Dir(u.Path)) != "Startup" {
		t.Errorf("got %s with\n%s\nwant %s", u.Path, u.text, want)
	}
}
