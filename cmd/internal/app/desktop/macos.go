package desktop

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// macOS passes a link as an Apple event, which neither a shell script nor Go without cgo can receive. An AppleScript
// applet can, and every Mac has its compiler.

const linkScript = `on open location link
	do shell script "%s " & quoted form of link & " >/dev/null 2>&1 &"
end open location
`

const (
	urlTypes   = `[{"CFBundleURLName": "Starling link", "CFBundleURLSchemes": ["starling"]}]`
	lsregister = "/System/Library/Frameworks/CoreServices.framework/Frameworks/LaunchServices.framework/Support/lsregister"
)

// shellLine quotes a command for sh.
func shellLine(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return strings.Join(quoted, " ")
}

// appletDir holds the applet and its source.
func (a App) appletDir() string {
	return filepath.Join(a.Getenv("HOME"), "Library", "Application Support", a.id()+"-links")
}

// InstallApplet makes macOS open starling: links with this program, unless it does already.
func (a App) InstallApplet() error {
	command := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(shellLine(a.command("open")))
	source := file{filepath.Join(a.appletDir(), "source.applescript"), fmt.Appendf(nil, linkScript, command), 0o644}
	if installed, _ := os.ReadFile(source.path); bytes.Equal(installed, source.content) {
		return nil
	}
	if err := errors.Join(os.RemoveAll(a.appletDir()), os.MkdirAll(a.appletDir(), 0o755)); err != nil {
		return err
	}
	applet := filepath.Join(a.appletDir(), a.title()+" Links.app")
	info := filepath.Join(applet, "Contents", "Info.plist")
	for _, step := range [][]string{
		{"osacompile", "-o", applet, "-e", string(source.content)},
		{"plutil", "-replace", "CFBundleIdentifier", "-string", "io.github.starling-swarm." + a.id() + ".links", info},
		{"plutil", "-replace", "CFBundleURLTypes", "-json", urlTypes, info},
		{"plutil", "-replace", "LSUIElement", "-bool", "true", info},
		{"codesign", "--force", "--sign", "-", applet}, // the changes have broken the compiler's signature
	} {
		if out, err := exec.Command(step[0], step[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("install the handler for links: %s: %w: %s", step[0], err, bytes.TrimSpace(out))
		}
	}
	_ = exec.Command(lsregister, "-f", applet).Run() // without it, macOS finds the applet later
	return source.write()
}
