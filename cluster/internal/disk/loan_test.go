package disk

import "testing"

// The volume has a reserve of 40 MiB, and its log needs 10 to grow.
func TestLoansUseTheReserveOnlyToEndAShortage(t *testing.T) {
	for _, c := range []struct {
		name              string
		free, bytes, gain uint64 // MiB
		granted, released bool
	}{
		{"plenty of space", 200, 20, 1, true, false},
		{"the disk would stay full", 45, 10, 4, false, false},
		{"it is full only briefly", 45, 10, 5, true, false},
		{"it is full already", 30, 10, 1, true, false},
		{"only the reserve has space", 12, 10, 1, true, true},
		{"more than the reserve", 55, 60, 1, true, true},
		{"the log could not grow", 12, 43, 100, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			v, d := newVolume(t)
			d.Measure()
			v.used = (960 - c.free) * mb
			d.Measure()
			loan := Loan{Bytes: c.bytes * mb, Gain: c.gain * mb}
			if got := d.Affords(loan); got != c.granted || !d.reserved() {
				t.Errorf("Affords: got %t, want %t and the reserve in place", got, c.granted)
			}
			repay, ok := d.Lend(loan)
			d.Measure()
			if released := !d.reserved(); ok != c.granted || released != c.released {
				t.Errorf("got granted %t and released %t, want %t and %t", ok, released, c.granted, c.released)
			}
			repay()
			v.used = 0
			d.Measure()
			if got := d.Room().Level; got != Roomy {
				t.Errorf("got level %d afterwards, want %d", got, Roomy)
			}
		})
	}
}

func TestLoansAddUp(t *testing.T) {
	v, d := newVolume(t)
	d.Measure()
	v.used = 940 * mb
	d.Measure()
	loan := Loan{Bytes: 30 * mb, Gain: mb}
	repayFirst, first := d.Lend(loan)
	repaySecond, second := d.Lend(loan)
	if !first || second {
		t.Errorf("got the grants %t and %t, want only the first", first, second)
	}
	repaySecond()
	repayFirst()
	if !d.Affords(loan) {
		t.Error("a repaid loan still counts")
	}
}
