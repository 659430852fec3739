package desktop

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/safefile"
)

// The release packages contain these files too.
var (
	//go:embed starling.desktop
	entryTemplate string
	//go:embed starling.svg
	iconSVG []byte
	//go:embed starling.icns
	iconICNS []byte
	//go:embed Info.plist
	bundleInfo []byte
)

// An App is the graphical client of one profile, as the desktop knows it.
type App struct {
	Profile string
	Command []string // the absolute path of sessionctl and its global flags
	Getenv  func(string) string
}

// id names the app's files.
func (a App) id() string {
	if a.Profile == "default" {
		return "starling"
	}
	return "starling-" + a.Profile
}

func (a App) title() string {
	if a.Profile == "default" {
		return "Starling"
	}
	return "Starling (" + a.Profile + ")"
}

func (a App) command(args ...string) []string {
	return slices.Concat(a.Command, []string{"desktop"}, args)
}

// userDir returns the directory that an XDG variable names, or else the one below the home directory.
func (a App) userDir(variable, below string) string {
	if dir := a.Getenv(variable); filepath.IsAbs(dir) {
		return dir
	}
	return filepath.Join(a.Getenv("HOME"), below)
}

// A file is installed with the launcher.
type file struct {
	path    string
	content []byte
	mode    fs.FileMode
}

func (f file) write() error {
	if err := os.MkdirAll(filepath.Dir(f.path), 0o755); err != nil {
		return err
	}
	return safefile.ReplaceMode(f.path, f.content, f.mode)
}

func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// launcherFiles returns the launcher, and then the files that it needs.
func (a App) launcherFiles() []file {
	if runtime.GOOS == "darwin" {
		contents := filepath.Join(a.Getenv("HOME"), "Applications", a.title()+".app", "Contents")
		script := "#!/bin/sh\nexec " + shellLine(a.command("open"))
		return []file{{filepath.Join(contents, "MacOS", "Starling"), []byte(script + "\n"), 0o755},
			{filepath.Join(contents, "Info.plist"), bundleInfo, 0o644},
			{filepath.Join(contents, "Resources", "starling.icns"), iconICNS, 0o644}}
	}
	data := a.userDir("XDG_DATA_HOME", ".local/share")
	entry := strings.NewReplacer("Name=Starling", "Name="+a.title(), "Icon=starling", "Icon="+a.id(),
		"Exec=sessionctl desktop", "Exec="+execLine(a.command())).Replace(entryTemplate)
	return []file{{filepath.Join(data, "applications", a.id()+".desktop"), []byte(entry), 0o644},
		{filepath.Join(data, "icons", "hicolor", "scalable", "apps", a.id()+".svg"), iconSVG, 0o644}}
}

// Install gives the user a launcher that also opens starling: links, and returns its path.
func (a App) Install() (launcher string, err error) {
	if runtime.GOOS == "windows" {
		return a.installOnWindows()
	}
	files := a.launcherFiles()
	for _, f := range files {
		if err := f.write(); err != nil {
			return "", err
		}
	}
	if runtime.GOOS == "darwin" {
		return files[0].path, a.InstallApplet()
	}
	// A desktop without these programs reads the entry's MimeType itself.
	_ = exec.Command("update-desktop-database", filepath.Dir(files[0].path)).Run()
	_ = os.MkdirAll(a.userDir("XDG_CONFIG_HOME", ".config"), 0o700)
	_ = exec.Command("xdg-mime", "default", a.id()+".desktop", "x-scheme-handler/starling").Run()
	return files[0].path, nil
}

// Uninstall undoes Install and SetStartAtLogin, and returns the path that the launcher had.
func (a App) Uninstall() (launcher string, err error) {
	err = a.SetStartAtLogin(false)
	if runtime.GOOS == "windows" {
		return a.shortcut("Programs"), errors.Join(err, a.uninstallOnWindows())
	}
	files := a.launcherFiles()
	for _, f := range files {
		err = errors.Join(err, remove(f.path))
	}
	if runtime.GOOS == "darwin" {
		return files[0].path, errors.Join(err, os.RemoveAll(filepath.Join(files[0].path, "..", "..", "..")),
			os.RemoveAll(a.appletDir()))
	}
	_ = exec.Command("update-desktop-database", filepath.Dir(files[0].path)).Run() // as in Install
	return files[0].path, err
}

// loginFile returns the file that starts the app at login. On Windows it has no content.
func (a App) loginFile() file {
	command := a.command("run", "--at-login")
	switch runtime.GOOS {
	case "windows":
		return file{path: a.shortcut("Programs", "Startup")}
	case "darwin":
		return file{filepath.Join(a.Getenv("HOME"), "Library", "LaunchAgents", a.id()+".plist"),
			fmt.Appendf(nil, launchAgent, a.id(), plistStrings(command)), 0o644}
	}
	entry := fmt.Sprintf("[Desktop Entry]\nType=Application\nName=%s\nIcon=%s\nExec=%s\n", a.title(), a.id(),
		execLine(command))
	return file{filepath.Join(a.userDir("XDG_CONFIG_HOME", ".config"), "autostart", a.id()+".desktop"), []byte(entry), 0o644}
}

const launchAgent = `<?xml version="1.0" encoding="UTF-8"?>
<plist version="1.0"><dict>
  <key>Label</key><string>%s</string>
  <key>ProgramArguments</key><array>%s</array>
  <key>RunAtLoad</key><true/>
</dict></plist>
`

// StartsAtLogin reports whether the app starts in the background when the user logs in.
func (a App) StartsAtLogin() bool {
	_, err := os.Stat(a.loginFile().path)
	return err == nil
}

// SetStartAtLogin changes that.
func (a App) SetStartAtLogin(on bool) error {
	f := a.loginFile()
	switch {
	case !on:
		return remove(f.path)
	case runtime.GOOS == "windows":
		return writeShortcut(f.path, a.command("run", "--at-login"))
	}
	return f.write()
}

// execLine quotes a command for a desktop entry. Words are quoted only where they must be, because xdg-open does
// not understand quotes.
func execLine(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		if strings.ContainsAny(word, " \t\n\"'\\><~|&;$*?#()`") {
			word = `"` + strings.NewReplacer(`"`, `\"`, "`", "\\`", "$", `\$`, `\`, `\\`).Replace(word) + `"`
		}
		quoted[i] = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "%", "%%").Replace(word)
	}
	return strings.Join(quoted, " ")
}
