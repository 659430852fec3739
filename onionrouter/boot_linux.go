package onionrouter

import (
	"os"
	"strings"
)

// bootID returns the ID of the current system boot, or "" if it is unknown, which counts as a reboot.
func bootID() string {
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}
