package attachments

import "time"

// window says how many chunks may be under way together. What carries them carries messages, too, and those
// wait behind the chunks that queue there. So it goes by the delay, as RFC 6817 (LEDBAT) does: it grows while
// chunks take little longer than the quickest of them, and shrinks when they wait, whoever fills the queue.
type window struct {
	size   float64
	waited float64 // by the last chunks, as a share of the time that the quickest took
	queued bool    // they have met a queue once
}

const (
	firstWindow = 2
	maxWindow   = 16
	maxWaited   = 0.5 // where size stays as it is
)

// note applies how long a chunk took, and how long the quickest did that went to the same place.
func (w *window) note(took, quickest time.Duration) {
	w.waited += (float64(took-quickest)/float64(max(quickest, 1)) - w.waited) / 4
	step := max(1-w.waited/maxWaited, -1)
	if w.queued = w.queued || step < 0; w.queued {
		step /= w.size // at most one more or less in the time that a chunk takes
	} else {
		step /= 2 // half as many again
	}
	w.size = min(max(w.size+step, 1), maxWindow)
}
