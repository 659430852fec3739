package cellstream

import (
	"context"
	"time"
)

const (
	// slowDelay is the delay of one frame from which a circuit of four links may exceed its client's timeouts.
	slowDelay = 200 * time.Millisecond
	// fullDelay is the average delay from which a link should get no new circuits.
	fullDelay = 500 * time.Millisecond
	// LoadMemory is how long a sign of load counts.
	LoadMemory = 5 * time.Second
	// fullMemory is about as long as a guard holds back circuits after its line was full.
	fullMemory = 30 * time.Second
)

// Load describes the queues of a link. Only answers of the other end change it, so a dead node never counts as slow.
type Load struct {
	Slow     bool // a frame has been delayed
	Full     bool // frames are delayed on average; the wait of bulk streams for their turn does not count
	WasFull  bool // Full has been true in the last half minute
	PeerSlow bool // the other end says that it delays circuits
}

// loadMeter holds the times at which the fields of Load were last true.
type loadMeter struct {
	slow, full, peerSlow time.Time

	onLine time.Duration // the moving average of the delay in the line's queues
	atLink time.Duration // and in the link's
}

// noteEcho records the delay of a mark on a link with the given round trip.
func (m *loadMeter) noteEcho(queued, rtt time.Duration, now time.Time) {
	m.onLine += (min(queued, 2*fullDelay) - m.onLine) / 8 // one stall does not make a link full
	// The prediction of TCP's slow start can be a round trip short.
	if queued >= max(slowDelay, 3*rtt/2) {
		m.slow = now
	}
	if m.onLine+m.atLink >= fullDelay {
		m.full = now
	}
}

func (m *loadMeter) noteWait(waited time.Duration, now time.Time) {
	m.atLink += (min(waited, 2*fullDelay) - m.atLink) / 8
	if waited > 0 && waited+m.onLine >= slowDelay {
		m.slow = now
	}
}

// Load returns the link's recent load.
func (l *Link) Load() Load {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Load{
		Slow:     time.Since(l.load.slow) < LoadMemory,
		Full:     time.Since(l.load.full) < 2*fullDelay,
		WasFull:  time.Since(l.load.full) < fullMemory,
		PeerSlow: time.Since(l.load.peerSlow) < LoadMemory,
	}
}

type patientKey struct{}

// WithPatient sets whether all earlier hops of a circuit wait long for it to be built. Link.Open passes that on to the context
// of the other end's handler.
func WithPatient(ctx context.Context, patient bool) context.Context {
	return context.WithValue(ctx, patientKey{}, patient)
}

// Patient returns the value of WithPatient, or false.
func Patient(ctx context.Context) bool {
	patient, _ := ctx.Value(patientKey{}).(bool)
	return patient
}
