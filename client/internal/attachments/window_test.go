package attachments

import (
	"testing"
	"time"
)

// carry has a path carry chunks, each after the other as soon as the window lets it, and returns how many
// were under way on average of the last half. The path takes delay for a chunk, and passes them on one after
// the other, each in service.
func carry(w *window, chunks int, delay, service time.Duration) (under float64) {
	var now, free, quickest time.Duration
	type sent struct{ at, back time.Duration }
	var queue []sent
	for i := range chunks {
		for len(queue) >= int(w.size) {
			s := queue[0]
			queue, now = queue[1:], s.back
			took := s.back - s.at
			if quickest == 0 || took < quickest {
				quickest = took
			}
			w.note(took, quickest)
		}
		free = max(free, now) + service
		queue = append(queue, sent{now, free + delay})
		if i >= chunks/2 {
			under += float64(len(queue))
		}
	}
	return under / float64(chunks-chunks/2)
}

func TestWindowFillsThePathAndNoQueue(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name           string
		delay, service time.Duration
		least, most    float64
	}{
		{"everything waits for one processor", 0, 10 * ms, 1, 1.7},
		{"slow link nearby", 10 * ms, 100 * ms, 1, 2},
		{"slow link far away", 100 * ms, 50 * ms, 3, 5},
		{"fast link far away", 200 * ms, ms, maxWindow - 1, maxWindow},
	} {
		w := &window{size: firstWindow}
		if got := carry(w, 1000, c.delay, c.service); got < c.least || got > c.most {
			t.Errorf("%s: %.1f chunks under way, want %.1f to %.1f", c.name, got, c.least, c.most)
		}
	}
}

func TestWindowOpensForShortFiles(t *testing.T) {
	w := &window{size: firstWindow}
	carry(w, 30, 100*time.Millisecond, time.Millisecond)
	if w.size < 8 {
		t.Errorf("after 30 chunks on an idle path %.1f may be under way, want 8 or more", w.size)
	}
}

func TestWindowShrinksWhenOthersFillTheQueue(t *testing.T) {
	w := &window{size: firstWindow}
	quickest := 20 * time.Millisecond
	for range 100 {
		w.note(quickest, quickest)
	}
	if w.size != maxWindow {
		t.Errorf("without a queue %.1f chunks may be under way, want %d", w.size, maxWindow)
	}
	for range 200 {
		w.note(5*quickest, quickest)
	}
	if w.size != 1 {
		t.Errorf("behind a queue %.1f chunks may be under way, want 1", w.size)
	}
	for range 500 {
		w.note(quickest, quickest)
	}
	if w.size != maxWindow {
		t.Errorf("when the queue is gone %.1f chunks may be under way, want %d", w.size, maxWindow)
	}
}
