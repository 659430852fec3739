package callio

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/fault"
)

// IVF is read and written here because pion's reader allocates whatever size a file claims, and its writer
// takes RTP packets instead of frames.

const (
	maxFrame = 1 << 20
	// switchAfter is the pause in a participant's video after which another's is recorded.
	switchAfter = 2 * time.Second
)

type ivfHeader struct {
	Magic         [4]byte
	Version, Size uint16
	Codec         [4]byte
	Width, Height uint16
	Rate, Scale   uint32 // a tick is Scale/Rate seconds
	Frames, _     uint32
}

type ivfFrame struct {
	Size  uint32
	Ticks uint64
}

func openIVF(r io.Reader) (*Input, error) {
	const op = "read IVF"
	var h ivfHeader
	if binary.Read(r, binary.LittleEndian, &h) != nil || h.Size != 32 || h.Rate == 0 || h.Scale == 0 {
		return nil, fault.New(fault.Invalid, op, "malformed header")
	}
	if string(h.Codec[:]) != "VP80" {
		return nil, fault.New(fault.Invalid, op, "codec %q, want VP8", h.Codec[:])
	}
	var first *uint64 // a file need not begin at time zero
	return &Input{video: func() ([]byte, time.Duration, error) {
		var f ivfFrame
		if err := binary.Read(r, binary.LittleEndian, &f); err == io.EOF {
			return nil, 0, err
		} else if err != nil || f.Size > maxFrame {
			return nil, 0, fault.New(fault.Invalid, op, "a frame is cut off or exceeds %d bytes", maxFrame)
		}
		frame := make([]byte, f.Size)
		if _, err := io.ReadFull(r, frame); err != nil {
			return nil, 0, fault.New(fault.Invalid, op, "the last frame is cut off")
		}
		first = cmp.Or(first, &f.Ticks)
		seconds := min(float64(max(int64(f.Ticks-*first), 0))*float64(h.Scale)/float64(h.Rate), 1e9)
		return frame, time.Duration(seconds * float64(time.Second)), nil
	}}, nil
}

// RecordIVF writes the call's video to w until the call or ctx ends. In a group it follows one participant
// for as long as that one sends video. Without any video it writes nothing. Errors: those of w.
func RecordIVF(ctx context.Context, c *client.Call, w io.Writer) error {
	var link int
	var start, last time.Time
	var offset time.Duration // of the current link's times
	for {
		var f call.VideoFrame
		select {
		case f = <-c.Video():
		case <-c.Done():
			if len(c.Video()) == 0 {
				return nil
			}
			continue
		case <-ctx.Done():
			return nil
		}
		if f.Link != link {
			if !call.IsKeyFrame(f.Data) || len(f.Data) < 10 || time.Since(last) < switchAfter {
				continue
			}
			if start.IsZero() {
				start = time.Now()
				size := func(at int) uint16 { return binary.LittleEndian.Uint16(f.Data[at:]) & 0x3fff }
				header := ivfHeader{Magic: [4]byte([]byte("DKIF")), Size: 32, Codec: [4]byte([]byte("VP80")),
					Width: size(6), Height: size(8), Rate: 1000, Scale: 1}
				if err := binary.Write(w, binary.LittleEndian, header); err != nil {
					return err
				}
			}
			link, offset = f.Link, time.Since(start)-f.Time
		}
		last = time.Now()
		b, _ := binary.Append(nil, binary.LittleEndian,
			ivfFrame{uint32(len(f.Data)), uint64(max(offset+f.Time, 0).Milliseconds())})
		if _, err := w.Write(append(b, f.Data...)); err != nil {
			return err
		}
	}
}
