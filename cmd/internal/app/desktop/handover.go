package desktop

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Other users can read a browser's arguments, so they must not hold the page's secret address. A private file can
// store it, but Snap and Flatpak browsers cannot read that file. If the kernel reports the owner of a connection, the
// browser gets a public address instead, which redirects only this user.

// Handover returns an address that leads only this user's browser to secret, and a function that serves it until it
// was used or ctx ends. That function reports whether the browser has left for secret. If Handover needs a file, it
// writes the one at path.
func Handover(ctx context.Context, secret, path string) (address string, serve func() (used bool), err error) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	own := l.Addr().(*net.TCPAddr).AddrPort()
	if ownerOf(own, netip.AddrPortFrom(netip.IPv4Unspecified(), 0)) != os.Getuid() || os.Getuid() < 0 {
		return handOverByFile(ctx, l, secret, path)
	}
	address, serve = serveOnce(ctx, l, func(w http.ResponseWriter, r *http.Request) bool {
		from, _ := netip.ParseAddrPort(r.RemoteAddr) // an invalid address has no owner
		if ownerOf(from, own) != os.Getuid() {
			return false
		}
		w.Header().Set("Location", secret)
		w.WriteHeader(http.StatusSeeOther)
		return true
	})
	return address, serve, nil
}

// handOverByFile is Handover through a file. Its page loads an empty picture from l, which shows that the browser has
// read it.
func handOverByFile(ctx context.Context, l net.Listener, secret, path string) (string, func() bool, error) {
	picture, serve := serveOnce(ctx, l, func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusNoContent)
		return true
	})
	page := `<!doctype html><title>Starling</title><meta http-equiv="refresh" content="0;url=` +
		html.EscapeString(secret) + `"><img alt="" src="` + picture + `">`
	if err := os.WriteFile(path, []byte(page), 0o600); err != nil {
		return "", nil, errors.Join(err, l.Close())
	}
	file := url.URL{Scheme: "file", Path: "/" + strings.TrimPrefix(filepath.ToSlash(path), "/")}
	return file.String(), serve, nil
}

// serveOnce returns an address on l, and a function that serves it until answer has returned true or ctx ends, and
// reports which. answer writes a response without a body, or returns false.
func serveOnce(ctx context.Context, l net.Listener,
	answer func(http.ResponseWriter, *http.Request) bool) (address string, serve func() (answered bool)) {
	ticket := "/" + rand.Text() // web pages in the user's browser cannot guess it
	return "http://" + l.Addr().String() + ticket, func() bool {
		ctx, end := context.WithCancelCause(ctx)
		defer end(nil)
		server := &http.Server{ReadHeaderTimeout: 10 * time.Second,
			Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Cache-Control", "no-store")
				w.Header().Set("Content-Length", "0")
				if r.URL.Path != ticket || ctx.Err() != nil || !answer(w, r) {
					w.WriteHeader(http.StatusNotFound)
					return
				}
				_ = http.NewResponseController(w).Flush() // before the server closes
				end(errAnswered)
			})}
		defer context.AfterFunc(ctx, func() { _ = server.Close() })()
		_ = server.Serve(l) // it ends by Close
		return context.Cause(ctx) == errAnswered
	}
}

var errAnswered = errors.New("answered")

// ownerOf returns the user who owns this machine's TCP socket with the given ends, or -1 if that is unknown.
func ownerOf(local, remote netip.AddrPort) int {
	table, err := os.Open("/proc/net/tcp")
	if err != nil {
		return -1
	}
	defer table.Close()
	inTable := func(end netip.AddrPort) string {
		ip := end.Addr().As16()
		return fmt.Sprintf("%08X:%04X", binary.NativeEndian.Uint32(ip[12:]), end.Port())
	}
	const localColumn, remoteColumn, userColumn, inodeColumn = 1, 2, 7, 9
	for rows := bufio.NewScanner(table); rows.Scan(); {
		row := strings.Fields(rows.Text())
		// A socket that its owner has closed is listed as root's, without an inode.
		if len(row) > inodeColumn && row[localColumn] == inTable(local) && row[remoteColumn] == inTable(remote) &&
			row[inodeColumn] != "0" {
			if user, err := strconv.Atoi(row[userColumn]); err == nil {
				return user
			}
		}
	}
	return -1
}
