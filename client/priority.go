package client

// Prioritize lets the calling goroutine overtake the client's background work until it calls end. It is meant for drawing a
// screen in a browser, where the client has one thread, and has no effect elsewhere.
func (c *Client) Prioritize() (end func()) { return c.core.Prioritize() }
