// Package proxy connects through SOCKS5 and HTTP proxies.
//
// The proxy resolves the names of destinations, and a failure never leads to a direct connection. No text of this
// package contains a proxy's password.
package proxy

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpproxy"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// Off is the text that Parse takes for direct connections.
const Off = "off"

// maxURL limits the bytes of a proxy's URL. SOCKS5 allows 255 each for the user and the password.
const maxURL = 2048

var defaultPorts = map[string]string{"socks5": "1080", "socks5h": "1080", "http": "80", "https": "443"}

// Variables lists the environment variables that FromEnv reads. The first that names a proxy counts.
var Variables = []string{"ALL_PROXY", "all_proxy", "HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy",
	"NO_PROXY", "no_proxy"}

// A Proxy decides how each destination is reached. A nil Proxy connects directly.
type Proxy struct {
	url      *url.URL
	err      error                  // why there is no url
	variable string                 // that named it; "": none
	exempt   func(addr string) bool // nil: no destination is
}

// Parse returns the proxy of a URL, which is used for every destination; or nil for Off. Errors: Invalid.
func Parse(text string) (*Proxy, error) {
	text = strings.TrimSpace(text)
	if strings.EqualFold(text, Off) {
		return nil, nil
	}
	u, err := parseURL("read proxy", text)
	if err != nil {
		return nil, err
	}
	return &Proxy{url: u}, nil
}

// Broken returns a Proxy whose every connection fails with err.
func Broken(err error) *Proxy { return &Proxy{err: err} }

func parseURL(op, text string) (*url.URL, error) {
	invalid := func(why string) error {
		return fault.New(fault.Invalid, op, "%s; want a URL such as socks5://127.0.0.1:9050 or "+
			"http://user:password@host:3128", why).Because(reason.BadProxy, "example", "socks5://127.0.0.1:9050")
	}
	if len(text) > maxURL {
		return nil, invalid("it is too long")
	}
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok || defaultPorts[strings.ToLower(scheme)] == "" {
		return nil, invalid("it does not begin with socks5://, socks5h://, http:// or https://")
	}
	// People do not escape passwords, so the last @ ends the credentials whatever they hold.
	at := strings.LastIndex(rest, "@")
	u, err := url.Parse(scheme + "://" + rest[at+1:])
	if err != nil || u.Hostname() == "" || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" {
		return nil, invalid("it does not end with a host and a port")
	}
	port := cmp.Or(u.Port(), defaultPorts[u.Scheme])
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return nil, invalid("its port is not between 1 and 65535")
	}
	u = &url.URL{Scheme: u.Scheme, Host: net.JoinHostPort(u.Hostname(), port)}
	if at > 0 {
		user, password, _ := strings.Cut(rest[:at], ":")
		u.User = url.UserPassword(unescape(user), unescape(password))
	}
	return u, nil
}

// unescape decodes %XX, or returns s itself if it has another %.
func unescape(s string) string {
	if plain, err := url.PathUnescape(s); err == nil {
		return plain
	}
	return s
}

// FromEnv returns the proxy that one of Variables names, or nil. Loopback addresses and those in NO_PROXY are
// exempt from it. If the variable is malformed, connections to all others fail.
func FromEnv(getenv func(string) string) *Proxy {
	for _, name := range Variables {
		text := strings.TrimSpace(getenv(name))
		if text == "" || strings.EqualFold(name, "NO_PROXY") {
			continue
		}
		if !strings.Contains(text, "://") {
			text = "http://" + text // as other programs read these variables
		}
		rules := httpproxy.Config{HTTPSProxy: "any", NoProxy: cmp.Or(getenv("NO_PROXY"), getenv("no_proxy"))}
		proxyFor := rules.ProxyFunc()
		p := &Proxy{variable: name, exempt: func(addr string) bool {
			through, err := proxyFor(&url.URL{Scheme: "https", Host: addr})
			return through == nil && err == nil
		}}
		p.url, p.err = parseURL("read "+name, text)
		return p
	}
	return nil
}

// Covers reports whether host:port must not be reached directly.
func (p *Proxy) Covers(addr string) bool { return p != nil && (p.exempt == nil || !p.exempt(addr)) }

// CoversCluster reports whether Covers is true of any address in a cluster file.
func (p *Proxy) CoversCluster(cf *directory.ClusterFile) bool {
	return slices.ContainsFunc(cf.Bootstrap, func(node directory.Bootstrap) bool {
		return slices.ContainsFunc(directory.DirectAddrs(node.ClientAddrs), p.Covers)
	})
}

// For returns the URL of the proxy for host:port, with its credentials; or nil for a direct connection. Errors:
// those of a malformed or Broken proxy.
func (p *Proxy) For(addr string) (*url.URL, error) {
	if !p.Covers(addr) {
		return nil, nil
	}
	return p.url, p.err
}

// URL returns the text from which Parse makes the same proxy, without exemptions. It includes the password. Errors: as For.
func (p *Proxy) URL() (string, error) {
	if p.err != nil {
		return "", p.err
	}
	return p.url.String(), nil
}

// String returns the URL with its password masked, and the variable that named it; "" for nil.
func (p *Proxy) String() string {
	if p == nil {
		return ""
	}
	text := "unusable"
	if p.url != nil {
		text = p.url.Redacted()
	}
	if p.variable != "" {
		text += " (" + p.variable + ")"
	}
	return text
}

// Equal reports whether p and o are the same proxy with the same credentials.
func (p *Proxy) Equal(o *Proxy) bool {
	if p == nil || o == nil || p.url == nil || o.url == nil {
		return p == o
	}
	return p.url.String() == o.url.String()
}
