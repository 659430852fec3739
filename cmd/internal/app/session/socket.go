//go:build !js

package session

import "syscall"

const maxSocketPath = len(syscall.RawSockaddrUnix{}.Path) - 1
