package circuit

import (
	"encoding/binary"
	"time"

	"github.com/starling-swarm/starling/onionrouter/onion"
)

// pushGrowth is the window as a multiple of the cells that a subscriber handles in a round trip.
const pushGrowth = 6

// pushMeter sizes a subscription's window from the rate at which its pushes are handled.
type pushMeter struct {
	window int // cells, as last announced
	recent int // cells since began
	began  time.Time
}

// note counts the cells of a push, and returns the CREDIT that changes the window if one is due. A CREDIT costs
// a cell, so small changes are left out.
func (m *pushMeter) note(cells int, rtt time.Duration) (credit onion.Payload, due bool) {
	m.recent += cells
	want := min(pushGrowth*m.recent, onion.MaxPushCells)
	due = want >= min(max(m.window, pushWindow)*3/2, onion.MaxPushCells) && want > m.window
	if time.Since(m.began) >= rtt {
		due = due && !m.began.IsZero() || want < m.window/4 && m.window > pushWindow
		m.began, m.recent = time.Now(), 0
	}
	if due {
		m.window = want
		credit = onion.Payload{Command: onion.Credit,
			Data: binary.BigEndian.AppendUint32(nil, onion.CreditPushes|uint32(want))}
	}
	return credit, due
}
