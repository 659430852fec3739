package onionrouter

import (
	"errors"
	"maps"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/internal/fault"
)

// Causes of refusals, besides the limits of a guard.
const (
	causeNotAdmitted   = "not_admitted"
	causeLineFull      = "line_full"
	causeBadCreate     = "bad_create" // one cause for all faults of a packet, which its sender must not tell apart
	causeStreams       = "streams_per_circuit"
	causeSubscriptions = "subscriptions_per_circuit"
	causeMailboxes     = "mailboxes_per_circuit"
)

var causes = []string{
	causeNotAdmitted, causeLineFull, causeBadCreate, causeStreams, causeSubscriptions, causeMailboxes,
	"circuits_per_connection", "circuits_per_user", "circuits_per_address",
	"creates_per_connection", "creates_per_user", "creates_per_address",
}

// guardCause returns the cause for an error of Router.enter or Router.awaitRoom.
func guardCause(err error) string {
	if limit, ok := errors.AsType[*fault.Error](err); ok && limit != errBusy {
		return strings.ReplaceAll(limit.Detail, "-", "_")
	}
	return causeLineFull
}

// refusals counts by cause. The zero value is ready.
type refusals struct {
	mu     sync.Mutex
	counts map[string]uint64
}

func (r *refusals) add(cause string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.counts == nil {
		r.counts = make(map[string]uint64)
	}
	r.counts[cause]++
}

// Refusals returns the number of refused circuits and streams for every cause, as docs/reference/metrics.md names them.
func (r *Router) Refusals() map[string]uint64 {
	all := make(map[string]uint64)
	for _, cause := range causes {
		all[cause] = 0
	}
	r.refusals.mu.Lock()
	defer r.refusals.mu.Unlock()
	maps.Copy(all, r.refusals.counts)
	return all
}
