package desktop

import (
	"fmt"
	"html"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/starling-swarm/starling/internal/text/plain"
)

// A Unit is the file with which the system starts a profile's daemon at login.
type Unit struct {
	Path   string
	Start  string // the command that starts the daemon now
	Caveat string // why the unit may have no effect, or ""

	text string
}

// InstallDaemon writes the Unit that runs command.
func InstallDaemon(profile string, command []string) (Unit, error) {
	config, err := os.UserConfigDir()
	if err != nil {
		return Unit{}, err
	}
	var u Unit
	switch runtime.GOOS {
	case "windows":
		u = startupScript(config, profile, withoutConsole(command))
	case "darwin":
		u = daemonAgent(filepath.Dir(config), profile, command) // config is ~/Library/Application Support
	default:
		u = systemdUnit(config, profile, command)
		if _, err := os.Stat("/run/systemd/system"); err != nil { // as sd_booted(3) does
			u.Caveat = "systemd does not run on this machine, so nothing starts the unit; have your init system run: " +
				shellLine(command)
		}
	}
	return u, file{u.Path, []byte(u.text), 0o644}.write()
}

const systemdTemplate = `[Unit]
Description=Starling profile %s
After=network-online.target

[Service]
ExecStart=%s
Restart=on-failure
RestartSec=5
NoNewPrivileges=true

[Install]
WantedBy=default.target
`

func systemdUnit(config, profile string, command []string) Unit {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%", "$", "$$")
	var words []string
	for _, word := range command {
		words = append(words, `"`+escape.Replace(word)+`"`)
	}
	name := "starling-" + profile + ".service"
	return Unit{Path: filepath.Join(config, "systemd", "user", name), Start: "systemctl --user enable --now " + name,
		text: fmt.Sprintf(systemdTemplate, profile, strings.Join(words, " "))}
}

const daemonAgentTemplate = `<?xml version="1.0" encoding="UTF-8"?>
<plist version="1.0"><dict>
  <key>Label</key><string>%s</string>
  <key>ProgramArguments</key><array>%s</array>
  <key>RunAtLoad</key><true/>
  <key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
</dict></plist>
`

func daemonAgent(library, profile string, command []string) Unit {
	label := "starling.daemon." + profile // with dots, so that it is not the label of another profile's app
	path := filepath.Join(library, "LaunchAgents", label+".plist")
	return Unit{Path: path, Start: "launchctl bootstrap gui/$(id -u) " + plain.Arg(path),
		text: fmt.Sprintf(daemonAgentTemplate, label, plistStrings(command))}
}

// plistStrings returns words as the elements of an array in a property list.
func plistStrings(words []string) (elements string) {
	for _, word := range words {
		elements += "<string>" + html.EscapeString(word) + "</string>"
	}
	return elements
}

func startupScript(appData, profile string, command []string) Unit {
	path := filepath.Join(appData, "Microsoft", "Windows", "Start Menu", "Programs", "Startup",
		"Starling daemon "+profile+".cmd")
	// Code page 65001 is UTF-8. The first argument of start is the title of the window.
	line := strings.ReplaceAll(windowsLine(command), "%", "%%")
	return Unit{Path: path, Start: `cmd /c "` + path + `"`,
		text: "@echo off\r\nchcp 65001 >nul\r\nstart \"Starling\" /min " + line + "\r\n"}
}
