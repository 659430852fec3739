package media

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media/opus"
	"github.com/starling-swarm/starling/internal/media/wav"
)

const (
	// Bars is the number of values in a waveform.
	Bars = 64
	// MaxVoice is the size of the largest voice message or recording, in bytes.
	MaxVoice = 64 << 20

	// maxPackets is a day of the usual 20 ms. An empty packet takes one byte of a file, and 24 of memory.
	maxPackets = 24 * 60 * 60 * 50
	// maxWAV is the longest audio that is encoded. It fits into MaxVoice.
	maxWAV = 3 * time.Hour

	// encoderDelay is the number of samples that an Opus encoder puts before the audio.
	encoderDelay = 312
)

// Voice returns the duration of an Ogg Opus file (RFC 7845) and its loudness: Bars values from 0 to 255,
// evenly spaced. If the file's timestamps do not start at zero, Voice rewrites them in b, because some players
// would count the offset as audio. Errors: Invalid.
func Voice(b []byte) (time.Duration, []byte, error) {
	bad := fault.New(fault.Invalid, "read voice message", "not a complete Ogg Opus or WAV file")
	var (
		packets        [][]byte // the audio of all chained streams
		pending        []byte
		headers        int   // packets that precede the stream's audio
		total, current int64 // samples of the finished streams and of this one
		skip, trim     int64 // samples at the start and the end of this stream that are not played
		start          int64 // the stream's first timestamp; -1: not known yet
	)
	for first := true; len(b) > 0; first = false {
		size := oggPageSize(b)
		if size == 0 || size > len(b) {
			return 0, nil, bad
		}
		page, before := oggPage(b[:size]), current
		b = b[size:]
		if page.begins() || first {
			head := page[oggHeader+int(page[26]):]
			if len(head) < 19 || !has(head, 0, "OpusHead") {
				return 0, nil, bad
			}
			total += max(0, current-skip-trim)
			headers, current, before, skip, trim, start = 2, 0, 0, int64(le.Uint16(head[10:])), 0, -1
		}
		for part, ends := range page.parts {
			if pending != nil || !ends {
				part = append(pending, part...)
			}
			pending = nil
			switch {
			case !ends:
				pending = part
			case headers > 0:
				headers--
			case len(packets) == maxPackets:
				return 0, nil, fault.New(fault.Invalid, "read voice message", "it has more than %d packets", maxPackets)
			default:
				packets, current = append(packets, part), current+int64(opus.Samples(part))
			}
		}
		if current == before || page.granule() < 0 {
			continue
		}
		if start < 0 {
			start = max(0, page.granule()-current)
		}
		trim = min(max(0, current-(page.granule()-start)), current-before)
		if start > 0 {
			le.PutUint64(page[6:], uint64(max(0, page.granule()-start)))
			page.seal()
		}
	}
	if total += max(0, current-skip-trim); total == 0 || total > opus.Rate*60*60*24 {
		return 0, nil, bad
	}
	return time.Duration(total) * time.Second / opus.Rate, waveform(packets), nil
}

// waveform returns the root mean square of each part of the decoded audio, relative to the loudest.
func waveform(packets [][]byte) []byte {
	const (
		maxDecoded = 4096 // packets; of a longer recording, evenly spaced runs are decoded
		run        = 16
		warmUp     = 4    // packets of a run that still depend on those that were skipped
		quietest   = 0.02 // below this level nothing is amplified, so that silence stays flat
	)
	var total, at uint64
	for _, p := range packets {
		total += opus.Samples(p)
	}
	var energy, count [Bars]float64
	decoder, stride := opus.NewDecoder(), 1+len(packets)/maxDecoded
	for i, p := range packets {
		if i/run%stride == 0 {
			samples, _ := decoder.Decode(p) // a damaged packet is drawn as silence
			for j := 0; j < len(samples) && (stride == 1 || i%run >= warmUp); j++ {
				bar := min((at+uint64(j))*Bars/total, Bars-1)
				energy[bar] += float64(samples[j] * samples[j])
				count[bar]++
			}
		}
		at += opus.Samples(p)
	}
	for i := range energy {
		energy[i] = math.Sqrt(energy[i] / max(count[i], 1))
	}
	out, loudest := make([]byte, Bars), max(slices.Max(energy[:]), quietest)
	for i, level := range energy {
		out[i] = byte(255 * level / loudest)
	}
	return out
}

// EncodeWAV returns the audio of a WAV stream as Ogg Opus. fileSize is negative if it is unknown. Errors: Invalid, those
// of r and ctx.
func EncodeWAV(ctx context.Context, r io.Reader, fileSize int64) ([]byte, error) {
	in, err := wav.NewReader(r)
	if err != nil {
		return nil, err
	}
	tooLong := fault.New(fault.Invalid, "encode voice message", "it is longer than %d hours: send it as a file", maxWAV/time.Hour)
	if in.Duration(fileSize) > maxWAV {
		return nil, tooLong
	}
	var packets [][]byte
	var pending []float32
	encoder, size := opus.NewEncoder(), 0
	for done := false; !done; {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if time.Duration(len(packets))*(opus.FrameSize*time.Second/opus.Rate) > maxWAV {
			return nil, tooLong
		}
		samples, err := in.Next()
		if done = errors.Is(err, io.EOF); done && len(pending)+len(packets) > 0 {
			samples = make([]float32, encoderDelay+opus.FrameSize-1) // flushes the encoder
		} else if err != nil && !done {
			return nil, err
		}
		for pending = append(pending, samples...); len(pending) >= opus.FrameSize; {
			p, err := encoder.Encode(pending[:opus.FrameSize])
			if err != nil {
				return nil, err
			}
			if size += oggHeader + 1 + len(p); size > MaxVoice {
				return nil, fault.New(fault.Invalid, "encode voice message", "it is larger than %d MiB", MaxVoice>>20)
			}
			packets, pending = append(packets, p), pending[opus.FrameSize:]
		}
	}
	head := le.AppendUint32(le.AppendUint16([]byte("OpusHead\x01\x01"), encoderDelay), opus.Rate)
	return opus.Mux(append(head, 0, 0, 0), packets)
}
