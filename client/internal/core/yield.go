package core

import "github.com/starling-swarm/starling/client/internal/grind"

// Yield lets a browser, which runs the client in one thread, draw the page and answer the user. Call it between the
// transactions of long work. Elsewhere it does nothing.
func Yield() { grind.Yield() }
