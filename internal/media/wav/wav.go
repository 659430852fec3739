// Package wav reads uncompressed audio as one channel of 48 kHz, with samples from -1 to 1.
package wav

import (
	"encoding/binary"
	"io"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media/opus"
)

// A Reader converts samples of 16 bits to one channel of 48 kHz, by linear interpolation.
type Reader struct {
	r              io.Reader
	channels, rate int
	previous       float32
	phase          int // position of the next output between previous and the next input, in 1/48000
}

// Raw returns a reader of headerless samples: 16 bits, little-endian, in one channel of 48 kHz.
func Raw(r io.Reader) *Reader { return &Reader{r: r, channels: 1, rate: opus.Rate} }

// Next returns about 20 ms of samples. Errors: io.EOF, those of the underlying reader.
func (p *Reader) Next() (out []float32, err error) {
	size := 2 * p.channels
	b := make([]byte, size*p.rate/50)
	n, err := io.ReadFull(p.r, b)
	if err != nil && err != io.ErrUnexpectedEOF {
		return nil, err
	}
	for b = b[:n]; len(b) >= size; b = b[size:] {
		var sample float32
		for i := range p.channels {
			sample += float32(int16(binary.LittleEndian.Uint16(b[2*i:]))) / 32768 / float32(p.channels)
		}
		for ; p.phase < opus.Rate; p.phase += p.rate {
			out = append(out, p.previous+(sample-p.previous)*float32(p.phase)/opus.Rate)
		}
		p.previous, p.phase = sample, p.phase-opus.Rate
	}
	return out, nil
}

// NewReader reads the header of a WAV stream. Errors: Invalid.
func NewReader(r io.Reader) (*Reader, error) {
	bad := fault.New(fault.Invalid, "read WAV", "want PCM of 16 bits in 1 or 2 channels, at 8 to 96 kHz")
	var header struct{ Riff, Size, Wave [4]byte }
	if binary.Read(r, binary.LittleEndian, &header) != nil || string(header.Wave[:]) != "WAVE" {
		return nil, bad
	}
	var format struct {
		Codec, Channels uint16
		Rate, _         uint32
		_, Bits         uint16
	}
	for {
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
		case "data":
			if format.Codec != 1 || format.Bits != 16 || format.Channels < 1 || format.Channels > 2 ||
				format.Rate < 8_000 || format.Rate > 96_000 {
				return nil, bad
			}
			return &Reader{r: body, channels: int(format.Channels), rate: int(format.Rate)}, nil
		}
		if _, err := io.Copy(io.Discard, body); err != nil {
			return nil, bad
		}
	}
}
