package webpush

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/transport/machinenet"
)

// knownHosts are the push services of Safari, Chrome, other builds of Chromium, Firefox and Edge.
var knownHosts = []string{"*.push.apple.com", "fcm.googleapis.com", "jmt17.google.com", "updates.push.services.mozilla.com",
	"*.notify.windows.com"}

var hostPattern = regexp.MustCompile(`^(\*\.)?([a-z0-9-]+\.)+[a-z][a-z0-9-]*(:[0-9]{1,5})?$`)

// ValidHost reports whether pattern can name a push service: a DNS name in lower case, optionally with "*." before it
// for all names below it, and with a port other than 443 after it.
func ValidHost(pattern string) bool {
	name := strings.TrimPrefix(pattern, "*.")
	return hostPattern.MatchString(pattern) && strings.Contains(name, ".") && !strings.HasSuffix(name, ":443")
}

func matches(pattern, host string) bool {
	if suffix, wild := strings.CutPrefix(pattern, "*"); wild {
		return strings.HasSuffix(host, suffix) && !strings.Contains(host, "*") && hostPattern.MatchString(host)
	}
	return host == pattern
}

// Network is the way to push services. The zero value is the machine's own.
type Network struct {
	Lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	Dial   func(ctx context.Context, network, addr string) (net.Conn, error) // gets only IP addresses
	Roots  *x509.CertPool
}

// Limits of the exchange with a push service.
const (
	requestTimeout = 6 * time.Second // a test notification must end within a swarm's timeout for requests
	addressTimeout = 2 * time.Second // so that an address family without a route leaves time for the other
	maxAddresses   = 8
	maxConnections = 16 // to one host
	maxResponse    = 8 << 10
)

var errNotPublic = errors.New("the push service has no public address")

// transport returns a round tripper. Unlike an http.Client it follows no redirects, and it ignores proxy variables,
// because a proxy would resolve the name unchecked.
func (n Network) transport() *http.Transport {
	if n.Lookup == nil {
		n.Lookup = machinenet.LookupNetIP
	}
	if n.Dial == nil {
		n.Dial = machinenet.DialContext
	}
	return &http.Transport{DialContext: n.dialPublic, TLSClientConfig: &tls.Config{RootCAs: n.Roots},
		ForceAttemptHTTP2: true, DisableCompression: true, TLSHandshakeTimeout: requestTimeout,
		MaxConnsPerHost: maxConnections, MaxIdleConnsPerHost: maxConnections, MaxIdleConns: 4 * maxConnections,
		IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: maxResponse,
		HTTP2: &http.HTTP2Config{SendPingTimeout: requestTimeout, PingTimeout: requestTimeout}}
}

// dialPublic connects to the very address that it has checked, so a name that changes its answer gains nothing.
func (n Network) dialPublic(ctx context.Context, network, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	addrs, err := n.Lookup(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	addrs = slices.DeleteFunc(slices.Clone(addrs), func(a netip.Addr) bool { return !machinenet.IsPublic(a) })
	err = errNotPublic
	for _, a := range alternate(addrs) {
		attempt, stop := context.WithTimeout(ctx, addressTimeout)
		var conn net.Conn
		conn, err = n.Dial(attempt, network, net.JoinHostPort(a.Unmap().String(), port))
		stop()
		if err == nil {
			return conn, nil
		}
	}
	return nil, err
}

// alternate returns the first maxAddresses of addrs, with one of the other family in second place.
func alternate(addrs []netip.Addr) []netip.Addr {
	other := slices.IndexFunc(addrs, func(a netip.Addr) bool { return a.Unmap().Is4() != addrs[0].Unmap().Is4() })
	if other > 0 {
		addrs[1], addrs[other] = addrs[other], addrs[1]
	}
	return addrs[:min(len(addrs), maxAddresses)]
}
