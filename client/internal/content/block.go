package content

import bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"

// PassesBlock reports whether a body is sent and applied despite a block. A block ends no membership of a group, and
// stopping a rejoin would leave the group to the member's lost device.
func PassesBlock(body *bodyv1.Body) bool { return body.GetGroupReturn() != nil }
