package rtc

import "time"

const (
	minVideoRate = 2_000 // bytes a second
	growth       = 0.03  // of the rate, each second
	// Packets are paced a little above the permitted rate, so that no backlog builds up, and at no less than
	// minPace, so that a key frame is still current when it arrives.
	paceFactor = 1.1
	minPace    = 8_000 // bytes a second
)

// A governor keeps video from crowding out audio. The endpoint has no encoder whose quality it could lower,
// so it drops frames instead: each congestion halves the permitted rate, and a dropped frame takes the
// following ones with it, up to the next key frame.
type governor struct {
	rate    float64 // bytes a second; 0 until the first congestion
	budget  float64 // bytes; a key frame may overdraw it
	recent  float64 // bytes admitted in about the last second
	last    time.Time
	sent    bool // a frame was admitted since the rate was last halved
	flowing bool // the previous frame was admitted
}

// admit reports whether to send a frame, and whether a key frame would be admitted in its place.
func (g *governor) admit(now time.Time, size int, key, congested bool) (admitted, needKey bool) {
	pause := now.Sub(g.last).Seconds()
	elapsed := min(pause, 1)
	g.last, g.recent = now, g.recent*(1-elapsed)
	if congested && g.sent {
		if g.rate == 0 || g.recent < g.rate {
			g.rate = g.recent
		}
		g.rate, g.sent = max(g.rate/2, minVideoRate), false
	}
	if !congested {
		g.rate *= 1 + growth*elapsed
	}
	// All of a pause repays an overdraft, although only its first second raises the rate.
	g.budget = min(g.budget+g.rate*pause, g.rate/4)
	room := !congested && (g.rate == 0 || g.budget > 0)
	if g.flowing = room && (key || g.flowing); !g.flowing {
		return false, room
	}
	g.recent, g.sent = g.recent+float64(size), true
	if g.rate > 0 {
		g.budget -= float64(size)
	}
	return true, false
}

// gap returns the time to leave between a packet of the given size and the next.
func (g *governor) gap(size int) time.Duration {
	if g.rate == 0 {
		return 0
	}
	return time.Duration(float64(size) / max(paceFactor*g.rate, minPace) * float64(time.Second))
}
