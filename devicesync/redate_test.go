package devicesync

import (
	"bytes"
	"errors"
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestRedateCorrectsOnlyDirtyTimesOfPastEvents(t *testing.T) {
	const past, now, ahead = unixms.Time(500), unixms.Time(1000), unixms.Time(9000)
	values := func(at unixms.Time) map[Field][]byte {
		return map[Field][]byte{
			ContactBlocked:  Block{From: past, Until: at}.Pack(),
			ContactVerified: Uint(uint64(at)),
			ContactMuted:    Uint(uint64(ahead)),
			ConvHidden:      Hidden{At: at, Seq: 7}.Pack(),
			ConvReadMarks:   PackReadMarks([]ReadMark{{UpTo: 1, At: past}, {UpTo: 2, At: at}}),
		}
	}
	r := New(ident.DeviceID{1})
	err := errors.Join(r.Raise(ConvClearedAt, "stored", uint64(ahead)), r.Acked(r.Delta(), ahead))
	err = errors.Join(err, r.Raise(ConvClearedAt, "dirty", uint64(ahead)))
	for f, value := range values(ahead) {
		err = errors.Join(err, r.Set(ahead, f, "dirty", value))
	}
	if err != nil {
		t.Fatal(err)
	}
	r.Changed()

	toNow := func(Doc, string, unixms.Time) unixms.Time { return now }
	if touched := r.Redate(toNow); len(touched) != 2 || len(r.Changed()) != 2 {
		t.Errorf("got the subjects %v, want a contact and a conversation, with their rows", touched)
	}
	for f, want := range values(now) {
		if got, _ := r.Get(f, "dirty"); !bytes.Equal(got, want) {
			t.Errorf("field %v: got %x, want %x", f, got, want)
		}
	}
	for subject, want := range map[string]unixms.Time{"dirty": now, "stored": ahead} {
		if got := r.Number(ConvClearedAt, subject); got != uint64(want) {
			t.Errorf("%s clearing: got %d, want %d", subject, got, want)
		}
	}
	if touched := r.Redate(toNow); len(touched) != 0 {
		t.Errorf("a second call changed %v", touched)
	}
}
