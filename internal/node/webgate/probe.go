package webgate

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// Probe connects to the endpoint that addr announces as a browser would, and checks that the node want answers
// behind it. A nil roots means the system's. Errors: Unavailable, Denied (another node answers).
func Probe(ctx context.Context, addr string, want ident.NodeID, roots *x509.CertPool) error {
	tunnel, err := rpc.OpenTunnel(ctx, addr, nil, &tls.Config{RootCAs: roots})
	if refusal, ok := errors.AsType[*rpc.TunnelRefusal](err); ok {
		return fault.New(fault.Unavailable, "", "%s (HTTP status %d)", explainRefusal(refusal), refusal.Status)
	}
	if err != nil {
		return fault.Wrap(fault.Unavailable, "", err)
	}
	defer tunnel.Close()
	conn, err := rpc.Connect(ctx, want, []string{"websocket"}, func(context.Context, string, string) (net.Conn, error) {
		return tunnel, nil
	})
	if err != nil {
		return err
	}
	defer conn.Close()
	return conn.Ping(ctx)
}

// explainRefusal names the fault in a reverse proxy's configuration that a response points to.
func explainRefusal(r *rpc.TunnelRefusal) string {
	switch r.Header.Get(problemHeader) {
	case unknownProxy:
		return "the reverse proxy's address is not in web.proxies; pass it to \"swarmd web enable --proxy\""
	case noForwardedFor:
		return "the reverse proxy must send the client's address in the header X-Forwarded-For"
	}
	switch {
	case r.Status == http.StatusUpgradeRequired || r.Status == http.StatusBadRequest:
		return "the reverse proxy does not forward WebSockets; it must use HTTP/1.1, and pass on the headers " +
			"Upgrade and Connection"
	case r.Status == http.StatusForbidden:
		return "the request is refused; the reverse proxy must allow WebSockets, and send X-Forwarded-For"
	case r.Status == http.StatusUnauthorized:
		return "the reverse proxy asks for a login, which clients cannot give"
	case r.Status >= http.StatusInternalServerError:
		return "the reverse proxy does not reach the node; compare its upstream address with web.listen"
	case r.Status/100 == 3:
		return "the server redirects " + directory.WebSocketPath + ", which it must forward to the node"
	}
	return "another site answers; the reverse proxy must forward " + directory.WebSocketPath + " to the node"
}
