package testenv

import (
	"cmp"
	"os"
	"runtime"
	"strings"
)

// maxTempDir is the length of the longest temporary directory that tests use. They create Unix sockets several levels
// below it, and so does Chromium, and a socket's path has at most 103 bytes on macOS and 107 on Linux.
const maxTempDir = len("/dev/shm")

// chooseTempDir returns the temporary directory for tests, given the user's choice and a directory in memory. Either may
// be "".
func chooseTempDir(chosen, memory string) string {
	if chosen != "" && len(chosen) <= maxTempDir {
		return chosen
	}
	return cmp.Or(memory, "/tmp")
}

// setTempDir sets TMPDIR for the tests and their processes.
func setTempDir() {
	// Under another name, the test binary is a command of a script, and has that script's directory.
	if runtime.GOOS == "windows" || !strings.HasSuffix(os.Args[0], ".test") {
		return
	}
	dir := chooseTempDir(os.Getenv("TMPDIR"), inMemory())
	if _, err := os.Stat(dir); err == nil {
		_ = os.Setenv("TMPDIR", dir) // fails only for an invalid name
	}
}
