package account

import (
	"io"
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// PendingRecords returns the requests that extend the day records of the pending generation to a number of days. They
// are sent and signed like that of PendingDelta. Errors: NotFound (nothing is pending), Internal (rng failed).
func (s *State) PendingRecords(rng io.Reader, days int) (requests []*envelope.Request, err error) {
	if s.pending == nil {
		return nil, fault.New(fault.NotFound, "publish day records", "no generation is pending")
	}
	change := s.pending.Change
	raw, err := unwrapRecord(s.account, envelope.Certs, [envelope.KeySize]byte{},
		change.Request.Ops[0].(envelope.Store).Body)
	if err != nil {
		return nil, err
	}
	cert, err := DecodeCert(raw)
	if err != nil {
		return nil, err
	}
	group, _, err := openGroup(s.account, change.G, change.Group, []*boxKey{&s.box})
	if err != nil {
		return nil, err
	}
	defer group.gs.wipe()
	gen := expand(group.gs.b, s.account, change.G, cert.Day())
	ops, err := firstRecordOps(rng, &gen, cert, FirstRecords, days)
	for batch := range slices.Chunk(ops, RecordsPerRequest) {
		requests = append(requests, &envelope.Request{Mailbox: s.mailbox, Mode: envelope.All, Ops: batch})
	}
	return requests, err
}
