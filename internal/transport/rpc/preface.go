package rpc

import "net"

// prefaced is a client's connection that begins with an empty HTTP/2 SETTINGS frame, as if the node had sent
// it. HTTP/2 lets a client send requests at once, but gRPC waits for the server's first SETTINGS, which costs a
// round trip after TLS. The frame changes no setting, and the node ignores its acknowledgement.
type prefaced struct {
	net.Conn
	unread []byte
}

func withPreface(c net.Conn) net.Conn {
	const settings = 4 // the frame type
	return &prefaced{c, []byte{0, 0, 0, settings, 0, 0, 0, 0, 0}}
}

func (c *prefaced) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}
