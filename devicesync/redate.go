package devicesync

import (
	"bytes"

	"github.com/starling-swarm/starling/internal/unixms"
)

// Redate passes the times of past events in the values of dirty changes through correct, which may return earlier ones, and
// returns the subjects that changed. Call it before Delta if the device's clock may have been ahead.
func (r *Replica) Redate(correct func(doc Doc, subject string, t unixms.Time) unixms.Time) (touched []Touched) {
	if r.dirty == 0 {
		return nil
	}
	for k, s := range r.subjects {
		changed := false
		for i := range s.dirty {
			if s.dirty[i].redate(func(t unixms.Time) unixms.Time { return min(t, correct(k.doc, k.name, t)) }) {
				changed = true
			}
		}
		if changed {
			r.note(k)
			touched = append(touched, Touched{Doc: k.doc, Subject: k.name})
		}
	}
	return touched
}

// redate reports whether it has changed e.
func (e *entry) redate(correct func(unixms.Time) unixms.Time) bool {
	number, value := e.number, e.value
	switch e.key.field {
	case ConvClearedAt, ConvClearedWhen, ConvReadAt:
		e.number = uint64(correct(unixms.Time(number)))
	case ContactVerified, ContactAddedAt, ConvStartedAt:
		if t := AsUint(value); t != 0 {
			e.value = Uint(uint64(correct(unixms.Time(t))))
		}
	case ContactBlocked:
		if b := UnpackBlock(value); b.Cuts() {
			e.value = Block{From: correct(b.From), Until: correct(b.Until)}.Pack()
		}
	case ConvHidden:
		if h, hidden := UnpackHidden(value); hidden {
			e.value = Hidden{At: correct(h.At), Seq: h.Seq}.Pack()
		}
	case ConvReadMarks:
		marks := UnpackReadMarks(value)
		for i := range marks {
			marks[i].At = correct(marks[i].At)
		}
		if len(marks) > 0 {
			e.value = PackReadMarks(marks)
		}
	}
	return e.number != number || !bytes.Equal(e.value, value)
}
