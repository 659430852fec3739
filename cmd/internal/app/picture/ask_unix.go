//go:build unix

package picture

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// ask writes a query to the terminal and returns the response, or "" after the timeout.
func ask(question string, patience time.Duration) string {
	tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return ""
	}
	defer tty.Close()
	if tty.SetReadDeadline(time.Now().Add(patience)) != nil {
		return "" // an unread response would be typed into the shell
	}
	raw, err := tty.SyscallConn()
	if err != nil {
		return ""
	}
	answer := ""
	_ = raw.Control(func(fd uintptr) {
		// A background process that reads the terminal or changes its mode is suspended.
		if front, err := unix.IoctlGetInt(int(fd), unix.TIOCGPGRP); err != nil || front != unix.Getpgrp() {
			return
		}
		before, err := term.MakeRaw(int(fd))
		if err != nil {
			return
		}
		defer func() { _ = term.Restore(int(fd), before) }()
		answer = exchange(tty, question)
	})
	return answer
}

// exchange reads until the response is complete.
func exchange(tty *os.File, question string) (answer string) {
	if _, err := tty.WriteString(question); err != nil {
		return ""
	}
	for b := make([]byte, 256); len(answer) < 4096 && !attributes.MatchString(answer); {
		n, err := tty.Read(b)
		if err != nil {
			break
		}
		answer += string(b[:n])
	}
	_, _ = tty.WriteString("\r\x1b[K") // some terminals print queries that they do not know
	return answer
}
