package rpc

import "github.com/starling-swarm/starling/internal/directory"

// Dialable returns the client addresses of a node that a browser can dial, which are its web endpoints.
func Dialable(addrs []string) []string { return directory.WebAddrs(addrs) }

// withTunnels returns dial, which in a browser takes the addresses of web endpoints.
func withTunnels(dial DialFunc) DialFunc { return dial }
