package mailstore

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
)

// A repair shares its line with the swarm's mail, and a home line queues seconds of data. Records are therefore requested in
// bursts, one at a time, that occupy the line for about burstTime or for one record.
const (
	burstTime  = 100 * time.Millisecond
	firstBurst = 64 << 10 // bytes
)

// requestPaced is request for whole records, in bursts.
func (s *Store) requestPaced(ctx context.Context, from Peer, records []*record, got func(*record, []byte) error) error {
	var overhead time.Duration // of a request: a round trip, and the peer's search
	for limit := firstBurst; ; {
		burst, size := firstBytes(records, limit)
		records = records[len(burst):]
		applied := s.index.Load()
		began := time.Now()
		if err := request(ctx, from, burst, false, got); err != nil || len(records) == 0 {
			return err
		}
		took := time.Since(began)
		tooLong := func() bool { return took-overhead > max(overhead, burstTime) }
		if tooLong() {
			began = time.Now()
			if err := request(ctx, from, burst, true, func(*record, []byte) error { return nil }); err != nil {
				return err
			}
			overhead = time.Since(began)
		}
		if tooLong() {
			limit = size / 2
		} else {
			limit = size * 2
		}
		if s.index.Load() != applied { // a message is followed by its delivery and its receipt
			retry.Wait(ctx, nil, took)
		}
	}
}

// firstBytes returns the first records that have at most limit bytes together, but at least one, and their size.
func firstBytes(records []*record, limit int) (_ []*record, size int) {
	for i, r := range records {
		if i > 0 && size+int(r.at.length) > limit {
			return records[:i], size
		}
		size += int(r.at.length)
	}
	return records, size
}
