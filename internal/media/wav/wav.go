// Package wav reads uncompressed audio as one channel of 48 kHz, with samples from -1 to 1.
package wav

import (
	"encoding/binary"
	"io"
	"math"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media/opus"
)

// Codecs of the format chunk.
const integer, float, extensible = 1, 3, 0xfffe

// maxHeader limits the bytes before the audio.
const maxHeader = 32 << 20

// A Reader mixes channels, and converts their rate by linear interpolation.
type Reader struct {
	r                     io.Reader
	channels, rate, width int // width: bytes in a sample
	float                 bool
	previous              float32
	phase                 int // position of the next output between previous and the next input, in 1/48000
}

// Raw returns a reader of headerless samples: 16 bits, little-endian, in one channel of 48 kHz.
func Raw(r io.Reader) *Reader { return &Reader{r: r, channels: 1, rate: opus.Rate, width: 2} }

// NewReader reads the header of a WAV stream. Errors: Invalid.
func NewReader(r io.Reader) (*Reader, error) {
	bad := fault.New(fault.Invalid, "read WAV", "want uncompressed audio in 1 to 8 channels, at 8 to 192 kHz")
	var header struct{ Riff, Size, Wave [4]byte }
	if binary.Read(r, binary.LittleEndian, &header) != nil || string(header.Wave[:]) != "WAVE" {
		return nil, bad
	}
	var format struct {
		Codec, Channels uint16
		Rate, _         uint32
		_, Bits         uint16
	}
	for skipped := int64(0); ; {
		var chunk struct {
			Name [4]byte
			Size uint32
		}
		if binary.Read(r, binary.LittleEndian, &chunk) != nil {
			return nil, bad
		}
		body := io.LimitReader(r, int64(chunk.Size)+int64(chunk.Size%2))
		switch string(chunk.Name[:]) {
		case "fmt ":
			if binary.Read(body, binary.LittleEndian, &format) != nil {
				return nil, bad
			}
			var extension [5]uint16 // the last is the start of the codec's GUID
			if format.Codec == extensible && binary.Read(body, binary.LittleEndian, &extension) == nil {
				format.Codec = extension[4]
			}
		case "data":
			knownInteger := format.Codec == integer && format.Bits%8 == 0 && format.Bits >= 8 && format.Bits <= 32
			knownFloat := format.Codec == float && (format.Bits == 32 || format.Bits == 64)
			known := knownInteger || knownFloat
			if !known || format.Channels < 1 || format.Channels > 8 || format.Rate < 8_000 || format.Rate > 192_000 {
				return nil, bad
			}
			if chunk.Size == 0 { // a recorder that writes to a pipe does not know the size
				body = r
			}
			return &Reader{r: body, channels: int(format.Channels), rate: int(format.Rate),
				width: int(format.Bits / 8), float: format.Codec == float}, nil
		}
		skipped += 8 + int64(chunk.Size)
		if skipped > maxHeader {
			return nil, fault.New(fault.Invalid, "read WAV", "it has no audio in its first %d MiB", maxHeader>>20)
		}
		if _, err := io.Copy(io.Discard, body); err != nil {
			return nil, bad
		}
	}
}

// Duration returns about how long the audio is if the whole stream has size bytes. Call it before Next.
func (p *Reader) Duration(size int64) time.Duration {
	if data, ok := p.r.(*io.LimitedReader); ok {
		size = min(size, data.N)
	}
	return time.Duration(size/int64(p.width*p.channels*p.rate)) * time.Second
}

// Next returns about 20 ms of samples. Errors: io.EOF, those of the underlying reader.
func (p *Reader) Next() (out []float32, err error) {
	size := p.width * p.channels
	b := make([]byte, size*(p.rate/50))
	n, err := io.ReadFull(p.r, b)
	if err != nil && err != io.ErrUnexpectedEOF {
		return nil, err
	}
	for b = b[:n]; len(b) >= size; b = b[size:] {
		var sample float32
		for i := range p.channels {
			sample += float32(p.sample(b[i*p.width:])) / float32(p.channels)
		}
		for ; p.phase < opus.Rate; p.phase += p.rate {
			out = append(out, p.previous+(sample-p.previous)*float32(p.phase)/opus.Rate)
		}
		p.previous, p.phase = sample, p.phase-opus.Rate
	}
	return out, nil
}

func (p *Reader) sample(b []byte) (v float64) {
	switch {
	case p.width == 1: // the only unsigned width
		return (float64(b[0]) - 128) / 128
	case !p.float:
		var wide [4]byte
		copy(wide[4-p.width:], b)
		return float64(int32(binary.LittleEndian.Uint32(wide[:]))) / (1 << 31)
	case p.width == 4:
		v = float64(math.Float32frombits(binary.LittleEndian.Uint32(b)))
	default:
		v = math.Float64frombits(binary.LittleEndian.Uint64(b))
	}
	if math.IsNaN(v) {
		return 0
	}
	return min(max(v, -1), 1)
}
