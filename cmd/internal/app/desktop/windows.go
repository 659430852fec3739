package desktop

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const linkKey = `HKCU:\Software\Classes\starling`

// powershell returns a command that runs script. The values are in $env:V0, $env:V1 and so on, where they stay text.
func powershell(script string, values ...string) *exec.Cmd {
	cmd := exec.Command("powershell", "-NoProfile", "-NonInteractive", "-Command",
		"$ErrorActionPreference = 'Stop'; "+script)
	cmd.Env = os.Environ()
	for i, value := range values {
		cmd.Env = append(cmd.Env, fmt.Sprintf("V%d=%s", i, value))
	}
	hideConsole(cmd)
	return cmd
}

// shortcut returns the path of the app's shortcut in a folder of the Start menu.
func (a App) shortcut(folder ...string) string {
	return filepath.Join(a.Getenv("APPDATA"), "Microsoft", "Windows", "Start Menu", filepath.Join(folder...),
		a.title()+".lnk")
}

// withoutConsole replaces sessionctl in a command with Starling.exe, if that is in the same directory.
func withoutConsole(command []string) []string {
	launcher := filepath.Join(filepath.Dir(command[0]), "Starling.exe")
	if _, err := os.Stat(launcher); err != nil {
		return command
	}
	return slices.Concat([]string{launcher}, command[1:])
}

// windowsLine quotes words, none of which has a quotation mark or ends with a backslash.
func windowsLine(words []string) string { return `"` + strings.Join(words, `" "`) + `"` }

func writeShortcut(path string, command []string) error {
	command = withoutConsole(command)
	return powershell(`$s = (New-Object -ComObject WScript.Shell).CreateShortcut($env:V0);
		$s.TargetPath = $env:V1; $s.Arguments = $env:V2; $s.Save()`, path, command[0], windowsLine(command[1:])).Run()
}

func (a App) installOnWindows() (string, error) {
	path := a.shortcut("Programs")
	handler := powershell(`New-Item -Force -Path ($env:V0 + '\shell\open\command') -Value $env:V1;
		New-ItemProperty -Force -Path $env:V0 -Name 'URL Protocol' -Value ''`,
		linkKey, windowsLine(withoutConsole(a.command("open", "--", "%1"))))
	return path, errors.Join(writeShortcut(path, a.command()), handler.Run())
}

func (a App) uninstallOnWindows() error {
	return errors.Join(remove(a.shortcut("Programs")),
		powershell(`if (Test-Path $env:V0) { Remove-Item -Recurse $env:V0 }`, linkKey).Run())
}

// toast shows a notification in PowerShell's name, since Windows shows none for a program without a package. A click
// opens the window.
const toast = `$m = [Windows.UI.Notifications.ToastNotificationManager, Windows.UI.Notifications, ContentType = WindowsRuntime];
	$x = $m::GetTemplateContent('ToastText02');
	$x.DocumentElement.SetAttribute('activationType', 'protocol'); $x.DocumentElement.SetAttribute('launch', 'starling:');
	$t = $x.GetElementsByTagName('text'); $t.Item(0).InnerText = $env:V0; $t.Item(1).InnerText = $env:V1;
	$m::CreateToastNotifier('{1AC14E77-02E7-4E5D-B744-2EB1AE5198B7}\WindowsPowerShell\v1.0\powershell.exe').Show(
		[Windows.UI.Notifications.ToastNotification]::new($x))`
