package onionrouter

import "syscall"

// bootID returns the ID of the current system boot, or "" if it is unknown, which counts as a reboot.
func bootID() string {
	id, err := syscall.Sysctl("kern.bootsessionuuid")
	if err != nil {
		return ""
	}
	return id
}
