package media

import (
	"encoding/binary"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
)

// Bars is how many values a waveform has.
const Bars = 64

// Voice returns how long an Ogg file with Opus in it sounds (RFC 7845), and how loud it is: Bars values from
// 0 to 255, evenly spaced. Opus spends more bytes on what is louder, so the sizes of its packets say that
// without decoding any. Errors: Invalid.
func Voice(b []byte) (time.Duration, []byte, error) {
	bad := fault.New(fault.Invalid, "read voice message", "not an Ogg file with Opus audio")
	var sizes []int // of packets
	var first []byte
	var end uint64 // samples of 48 kHz
	size := 0
	for len(b) > 0 {
		if len(b) < 27 || string(b[:5]) != "OggS\x00" || len(b) < 27+int(b[26]) {
			return 0, nil, bad
		}
		if at := binary.LittleEndian.Uint64(b[6:]); at != 1<<64-1 { // a packet ends here
			end = at
		}
		table := b[27 : 27+int(b[26])]
		b = b[27+len(table):]
		for _, n := range table {
			if int(n) > len(b) {
				return 0, nil, bad
			}
			if first == nil {
				first = b[:n]
			}
			b, size = b[n:], size+int(n)
			if n < 255 {
				sizes, size = append(sizes, size), 0
			}
		}
	}
	// Two packets of headers come first.
	if len(first) < 19 || string(first[:8]) != "OpusHead" || len(sizes) < 3 {
		return 0, nil, bad
	}
	skip := uint64(binary.LittleEndian.Uint16(first[10:]))
	if end <= skip || end > 48_000*60*60*24 {
		return 0, nil, bad
	}
	return time.Duration(end-skip) * time.Second / 48_000, waveform(sizes[2:]), nil
}

func waveform(sizes []int) []byte {
	means, most := make([]int, Bars), 1
	for i := range means {
		from := i * len(sizes) / Bars
		part := sizes[from:max(from+1, (i+1)*len(sizes)/Bars)]
		for _, n := range part {
			means[i] += n
		}
		means[i] /= len(part)
		most = max(most, means[i])
	}
	out := make([]byte, Bars)
	for i, n := range means {
		out[i] = byte(n * 255 / most)
	}
	return out
}
