package directory

import (
	"slices"
	"strings"
)

// A node announces its web endpoint as one more client address, in the form of a URL without a path: https://HOST if
// it also serves the app, and wss://HOST if not. Earlier releases fail to dial it and use the other addresses.

// WebSocketPath is the path of the WebSocket on a web endpoint.
const WebSocketPath = "/starling/v1/socket"

// webSchemes maps the scheme of an announcement to that of its WebSocket. Those without TLS are for loopback.
var webSchemes = map[string]string{"https": "wss", "wss": "wss", "http": "ws", "ws": "ws"}

// WebSocketURL returns the URL of the WebSocket that a client address announces, and whether it is a valid
// announcement.
func WebSocketURL(addr string) (string, bool) {
	scheme, host, _ := strings.Cut(addr, "://")
	socket, known := webSchemes[scheme]
	if !known || host == "" || strings.Trim(host, "abcdefghijklmnopqrstuvwxyz0123456789.-:") != "" {
		return "", false
	}
	if name, _, _ := strings.Cut(host, ":"); socket == "ws" && !IsLoopbackName(name) {
		return "", false
	}
	return socket + "://" + host + WebSocketPath, true
}

// WebHostPort returns the host:port of the web endpoint that a valid announcement names.
func WebHostPort(addr string) string {
	scheme, host, _ := strings.Cut(addr, "://")
	switch {
	case strings.Contains(host, ":"):
		return host
	case webSchemes[scheme] == "ws":
		return host + ":80"
	}
	return host + ":443"
}

// IsLoopbackName reports whether browsers treat plain HTTP to host as secure.
func IsLoopbackName(host string) bool { return host == "localhost" || host == "127.0.0.1" }

// DirectAddrs returns the client addresses of the form host:port.
func DirectAddrs(addrs []string) []string {
	return slices.DeleteFunc(slices.Clone(addrs), func(a string) bool { return strings.Contains(a, "://") })
}

// WebAddrs returns the client addresses that announce a web endpoint.
func WebAddrs(addrs []string) []string {
	return slices.DeleteFunc(slices.Clone(addrs), func(a string) bool {
		_, ok := WebSocketURL(a)
		return !ok
	})
}

// AppURL returns the origin of the web app among client addresses, or "".
func AppURL(addrs []string) string {
	for _, a := range WebAddrs(addrs) {
		if strings.HasPrefix(a, "http") {
			return a
		}
	}
	return ""
}

// AppURL returns the origin of the web app on the first of l's nodes that serves it, or "".
func (l Link) AppURL() string {
	for _, b := range l.Bootstrap {
		if app := AppURL(b.ClientAddrs); app != "" {
			return app
		}
	}
	return ""
}

// WebLink returns a link in the form that opens the web app at origin app, or "" if app is "". Browsers do not send
// the fragment, which holds the link, to the server.
func WebLink(app, link string) string {
	if app == "" {
		return ""
	}
	return app + "/#" + link
}

// webRank orders bootstrap nodes by their use to a browser. Users must trust the host of the app, and any node can
// announce one, so those that the file names come first.
func (f *ClusterFile) webRank(b Bootstrap) int {
	signer, isSigner := f.Signer(b.NodeID)
	switch hasApp := AppURL(b.ClientAddrs) != ""; {
	case hasApp && isSigner:
		return signer
	case hasApp:
		return MaxSigners
	case len(WebAddrs(b.ClientAddrs)) > 0:
		return MaxSigners + 1
	}
	return MaxSigners + 2
}
