package browsercall

import (
	"errors"

	"github.com/starling-swarm/starling/client/call"
)

// listen fails in the web app, which has no sockets. That keeps the TURN server out of its download.
func listen(call.Link) (Host, error) { return nil, errors.ErrUnsupported }
