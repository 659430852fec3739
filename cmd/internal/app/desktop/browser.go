package desktop

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

// startGrace limits the wait for an error from a browser's launcher. Some return only when the browser exits.
const startGrace = time.Second

// hasAppMode matches the browsers that can show a page in a window without bars.
var hasAppMode = regexp.MustCompile(`(?i)chrom|brave|edge|vivaldi`)

// OpenWindow shows an address or a file in the user's browser, without its bars if it can.
func (a App) OpenWindow(ctx context.Context, address string) error {
	command := a.browser(ctx)
	if slices.ContainsFunc(command, func(word string) bool { return hasAppMode.MatchString(filepath.Base(word)) }) {
		command = append(command, "--app="+address)
	} else {
		command = append(command, address)
	}
	cmd := a.program(command...)
	Detach(cmd)
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }() // the browser may outlive this process, so nothing waits for this
	select {
	case err := <-ended:
		return err
	case <-time.After(startGrace):
		return nil
	}
}

// SessionVariables lead programs to the user's desktop.
var SessionVariables = []string{"DISPLAY", "WAYLAND_DISPLAY", "XAUTHORITY", "DBUS_SESSION_BUS_ADDRESS"}

// program returns a command on the user's display, which is not that of a daemon.
func (a App) program(command ...string) *exec.Cmd {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = os.Environ()
	for _, name := range SessionVariables {
		if value := a.Getenv(name); value != "" {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	return cmd
}

// browser returns the command of the user's browser.
func (a App) browser(ctx context.Context) []string {
	if chosen := a.Getenv("BROWSER"); chosen != "" {
		if path, err := exec.LookPath(chosen); err == nil {
			return []string{path}
		}
	}
	switch runtime.GOOS {
	case "darwin":
		if _, err := os.Stat("/Applications/Google Chrome.app"); err == nil {
			return []string{"open", "-n", "-a", "Google Chrome", "--args"}
		}
		return []string{"open"}
	case "windows":
		edge := filepath.Join(os.Getenv("ProgramFiles(x86)"), `Microsoft\Edge\Application\msedge.exe`)
		if path, err := exec.LookPath(edge); err == nil {
			return []string{path}
		}
		return []string{"rundll32", "url.dll,FileProtocolHandler"}
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	entry, _ := exec.CommandContext(ctx, "xdg-settings", "get", "default-web-browser").Output() // "": none is set
	return browserOf(strings.TrimSuffix(strings.TrimSpace(string(entry)), ".desktop"), func(name string) bool {
		_, err := exec.LookPath(name)
		return err == nil
	})
}

// browserOf returns the command for the name of the default browser's desktop entry, which may be "".
func browserOf(entry string, installed func(program string) bool) []string {
	if entry == "com.google.Chrome" && installed("google-chrome") { // its package has the name of its Flatpak too
		entry = "google-chrome"
	}
	if strings.Count(entry, ".") >= 2 && hasAppMode.MatchString(entry) && installed("flatpak") {
		return []string{"flatpak", "run", entry}
	}
	snap, _, _ := strings.Cut(entry, "_") // as in chromium_chromium
	candidates := []string{"xdg-open", "firefox"}
	switch {
	case entry == "":
		candidates = append([]string{"chromium", "chromium-browser", "google-chrome"}, candidates...)
	case hasAppMode.MatchString(entry):
		candidates = append([]string{entry, snap}, candidates...)
	}
	for _, program := range candidates {
		if installed(program) {
			return []string{program}
		}
	}
	return []string{"xdg-open"}
}
