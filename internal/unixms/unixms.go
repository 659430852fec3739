// Package unixms represents time as it is stored, signed and sent: in Unix milliseconds.
package unixms

import "time"

// Time is an instant in Unix milliseconds. 0 is none: not known, not yet, or never, as a field says.
type Time int64

// Of returns t, cut to milliseconds; 0 for the zero time.
func Of(t time.Time) Time {
	if t.IsZero() {
		return 0
	}
	return Time(t.UnixMilli())
}

// Time returns the instant for a clock or a person; the zero time for 0.
func (t Time) Time() time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(t))
}

// Add returns t+d, cut to milliseconds.
func (t Time) Add(d time.Duration) Time { return t + Time(d.Milliseconds()) }

// Sub returns the time from u to t, or the longest there is: what others said may lie anywhere.
func (t Time) Sub(u Time) time.Duration {
	return time.UnixMilli(int64(t)).Sub(time.UnixMilli(int64(u)))
}

// Day returns the number of days from the beginning of 1970 to t.
func (t Time) Day() uint32 { return uint32(t / 86_400_000) }
