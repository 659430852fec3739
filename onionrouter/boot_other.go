//go:build !linux && !darwin

package onionrouter

// bootID returns "" because this platform has no boot ID. Every start thus counts as a reboot, and the node
// refuses create packets for up to five minutes after a restart.
func bootID() string { return "" }
