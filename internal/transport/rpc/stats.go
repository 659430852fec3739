package rpc

// ListenerStats holds the counters of a listener.
type ListenerStats struct {
	Open   int    // connections now
	Opened uint64 // connections since the start

	// Refusals of the client listener, before admission.
	TooFrequent  uint64 // connections above the rate of their source
	Evicted      uint64 // connections closed to make room in the lobby
	RefusedCalls uint64 // calls above a rate

	Strangers uint64 // handshakes that the peer listener refused for their key
}

// Stats returns the counters. They include the connections that came through a WebSocket.
func (c *ClientListener) Stats() ListenerStats {
	c.inner.mu.Lock()
	defer c.inner.mu.Unlock()
	return c.inner.stats
}

// Stats returns the counters. They cover authenticated connections, including those of DialLink.
func (p *PeerListener) Stats() ListenerStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return ListenerStats{Open: len(p.conns), Opened: p.opened.Load(), Strangers: p.strangers.Load()}
}
