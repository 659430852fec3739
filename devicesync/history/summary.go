package history

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Lengths of time in milliseconds.
const (
	hour = 3600 * 1000
	day  = 24 * hour

	// Window is how far back the devices of an account compare their conversations.
	Window unixms.Time = 90 * day
)

// The versions of a summary. Release 0.7 reads and writes only the first.
const (
	summaryOfWindow = 1
	summaryOfAll    = 2
)

const flagAnswer = 1

// Span is the time from From up to, but not including, To.
type Span struct{ From, To unixms.Time }

// WindowStart returns the start of the oldest day that is compared at now.
func WindowStart(now unixms.Time) unixms.Time { return max(now-Window, 0) / day * day }

// SpansStart returns floor, or the start of the window at end if that is later.
func SpansStart(floor, end unixms.Time) unixms.Time { return max(floor, WindowStart(end)) }

// Spans divides the time from SpansStart up to end. It uses hours for the
// day of end and the day before, where most changes are, and days otherwise.
func Spans(floor, end unixms.Time) []Span {
	var spans []Span
	hoursFrom := end/day*day - day
	for from := SpansStart(floor, end); from < end; {
		length := unixms.Time(day)
		if from >= hoursFrom {
			length = hour
		}
		to := min((from/length+1)*length, end)
		spans = append(spans, Span{from, to})
		from = to
	}
	return spans
}

// Summary tells the other devices of an account which records a device has.
type Summary struct {
	Device ident.DeviceID
	Answer bool        // it answers another device's summary, and needs no answer itself
	Floor  unixms.Time // the device is to get no records from before this time
	At     unixms.Time
	Extras uint64   // the sum of the fingerprints of drafts and of other accounts' names
	Sums   []uint64 // for each of Spans(Floor, At), the sum of the fingerprints of its records

	Earlier *Earlier // nil in version 1
}

// Earlier has the sums of fingerprints that show whether a device has missed a deletion or the end of a draft, outside
// the other sums of its summary.
type Earlier struct {
	Deletions uint64 // of those before SpansStart
	Drafts    uint64 // of those before the floor that are not empty
}

// Encode returns the bytes of s (docs/internals/formats/devices.md, section 7.8).
func (s *Summary) Encode() []byte {
	var b cryptobyte.Builder
	if s.Earlier == nil {
		b.AddUint8(summaryOfWindow)
	} else {
		b.AddUint8(summaryOfAll)
	}
	b.AddBytes(s.Device[:])
	var flags uint8
	if s.Answer {
		flags = flagAnswer
	}
	b.AddUint8(flags)
	b.AddUint64(uint64(s.Floor))
	b.AddUint64(uint64(s.At))
	b.AddUint64(s.Extras)
	if s.Earlier != nil {
		b.AddUint64(s.Earlier.Deletions)
		b.AddUint64(s.Earlier.Drafts)
	}
	for i, sum := range s.Sums {
		if sum != 0 {
			b.AddUint8(uint8(i)) // there are at most 89 days and 48 hours
			b.AddUint64(sum)
		}
	}
	return b.BytesOrPanic()
}

// DecodeSummary parses the output of Encode. Errors: Corrupt.
func DecodeSummary(p []byte) (*Summary, error) {
	malformed := fault.New(fault.Corrupt, "read summary", "malformed")
	in := cryptobyte.String(p)
	s := new(Summary)
	var version, flags uint8
	if !in.ReadUint8(&version) || version < summaryOfWindow || version > summaryOfAll || !in.CopyBytes(s.Device[:]) ||
		!in.ReadUint8(&flags) || flags > flagAnswer || !readTime(&in, &s.Floor) || !readTime(&in, &s.At) ||
		!in.ReadUint64(&s.Extras) {
		return nil, malformed
	}
	if version == summaryOfAll {
		s.Earlier = new(Earlier)
		if !in.ReadUint64(&s.Earlier.Deletions) || !in.ReadUint64(&s.Earlier.Drafts) {
			return nil, malformed
		}
	}
	s.Answer = flags == flagAnswer
	s.Sums = make([]uint64, len(Spans(s.Floor, s.At)))
	for last := -1; !in.Empty(); {
		var i uint8
		var sum uint64
		if !in.ReadUint8(&i) || !in.ReadUint64(&sum) || int(i) <= last || int(i) >= len(s.Sums) || sum == 0 {
			return nil, malformed
		}
		s.Sums[i] = sum
		last = int(i)
	}
	return s, nil
}
