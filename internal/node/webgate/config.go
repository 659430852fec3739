// Package webgate is a node's web endpoint: an HTTPS listener that serves the files of the web app, and a WebSocket
// that leads to the node's own client listener and nowhere else. A connection that begins as TURN does goes to the
// node's call relay.
//
// The WebSocket carries the same pinned TLS connection as the client port, so the endpoint accepts every origin and
// authenticates nobody. Its certificate comes from ACME or from files, or a reverse proxy ends TLS.
package webgate

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/internal/directory"
)

// Config is the section web of a node's configuration.
type Config struct {
	Host        string   `koanf:"host" doc:"DNS name of the web endpoint, for browsers; empty: no endpoint; localhost: plain HTTP for tests"`
	Port        int      `koanf:"port" doc:"port that browsers connect to; it may be that of listen.client"`
	Listen      string   `koanf:"listen" doc:"host:port to listen on; empty: web.port on all interfaces, or 127.0.0.1:7780 behind a proxy"`
	Cert        string   `koanf:"cert" doc:"path of the certificate chain (PEM), read again when it changes; empty: use ACME"`
	Key         string   `koanf:"key" doc:"path of the certificate's private key (PEM)"`
	BehindProxy bool     `koanf:"behind_proxy" doc:"serve plain HTTP to a reverse proxy, which has the certificate"`
	Proxies     []string `koanf:"proxies" doc:"addresses or networks of the reverse proxies; empty: loopback"`
	ACME        string   `koanf:"acme" doc:"URL of the ACME directory; empty: Let's Encrypt"`
	ACMERoots   string   `koanf:"acme_roots" doc:"path of the root certificates (PEM) of a private ACME server"`
	Email       string   `koanf:"email" doc:"contact address for the certificate authority"`
	NoApp       bool     `koanf:"no_app" doc:"serve only the WebSocket, for an app that is hosted elsewhere"`
	AppDir      string   `koanf:"app_dir" doc:"directory of the app's files; empty: those installed with swarmd"`
}

const (
	httpsPort     = 443
	proxiedListen = "127.0.0.1:7780"
)

// Defaults returns the configuration without an endpoint.
func Defaults() Config { return Config{Port: httpsPort} }

// Enabled reports whether c describes an endpoint.
func (c Config) Enabled() bool { return c.Host != "" }

// Sources of the certificate.
const (
	FromACME  = "acme"
	FromFiles = "files"
	FromProxy = "proxy"
	NoTLS     = "none"
)

// Source returns where the certificate comes from.
func (c Config) Source() string {
	switch {
	case c.BehindProxy:
		return FromProxy
	case c.Cert != "":
		return FromFiles
	case directory.IsLoopbackName(c.Host):
		return NoTLS
	}
	return FromACME
}

// URL returns the origin of the endpoint.
func (c Config) URL() string {
	host := net.JoinHostPort(c.Host, strconv.Itoa(c.Port))
	if c.Source() == NoTLS {
		return "http://" + host
	}
	return "https://" + strings.TrimSuffix(host, ":443")
}

// Announcement returns the client address by which the directory lists the endpoint, or "" if there is none.
func (c Config) Announcement() string {
	switch {
	case !c.Enabled():
		return ""
	case c.NoApp:
		return "ws" + strings.TrimPrefix(c.URL(), "http")
	}
	return c.URL()
}

// ListenAddr returns the address to bind.
func (c Config) ListenAddr() string {
	switch {
	case c.Listen != "":
		return c.Listen
	case c.BehindProxy:
		return proxiedListen
	case directory.IsLoopbackName(c.Host):
		return net.JoinHostPort("127.0.0.1", strconv.Itoa(c.Port))
	}
	return ":" + strconv.Itoa(c.Port)
}

// proxies returns the networks from which a forwarded address is believed.
func (c Config) proxies() ([]netip.Prefix, error) {
	names := c.Proxies
	if len(names) == 0 {
		names = []string{"127.0.0.0/8", "::1"}
	}
	var out []netip.Prefix
	for _, name := range names {
		prefix, err := netip.ParsePrefix(name)
		if addr, addrErr := netip.ParseAddr(name); addrErr == nil {
			prefix, err = addr.Prefix(addr.BitLen())
		}
		if err != nil {
			return nil, fmt.Errorf("%q is neither an IP address nor a network such as 10.0.0.0/8", name)
		}
		out = append(out, prefix)
	}
	return out, nil
}

// Validate returns every problem of c, each beginning with its key. It reads no file.
func (c Config) Validate() (problems []string) {
	if !c.Enabled() {
		return nil
	}
	bad := func(key, format string, args ...any) {
		problems = append(problems, "web."+key+": "+fmt.Sprintf(format, args...))
	}
	_, ipErr := netip.ParseAddr(c.Host)
	_, wellFormed := directory.WebSocketURL("https://" + c.Host)
	switch {
	case directory.IsLoopbackName(c.Host):
	case ipErr == nil:
		bad("host", "%q is an IP address, want a DNS name: a phone's account is tied to the name", c.Host)
	case !wellFormed || strings.Contains(c.Host, ":") || !strings.Contains(c.Host, ".") || len(c.Host) > 240:
		bad("host", "is %q, want a DNS name in lower case, such as chat.example.net", c.Host)
	}
	if c.Port < 1 || c.Port > 65_535 {
		bad("port", "is %d, want 1 to 65535", c.Port)
	}
	if _, _, err := net.SplitHostPort(c.Listen); c.Listen != "" && err != nil {
		bad("listen", "%q is not host:port", c.Listen)
	}
	if (c.Cert == "") != (c.Key == "") {
		bad("cert", "and web.key must be given together")
	}
	if c.BehindProxy && c.Cert != "" {
		bad("behind_proxy", "excludes web.cert: the proxy has the certificate")
	}
	if _, err := c.proxies(); err != nil {
		bad("proxies", "%v", err)
	} else if len(c.Proxies) > 0 && !c.BehindProxy {
		bad("proxies", "needs web.behind_proxy")
	}
	if u, err := url.Parse(c.ACME); c.ACME != "" && (err != nil || u.Scheme != "https") {
		bad("acme", "is %q, want an https URL", c.ACME)
	}
	return problems
}
