package callio

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/media/opus"
)

// Listen waits until the call is active, and then passes 20 ms of audio to sink every 20 ms, until the call
// or ctx ends. The audio is the mix of all participants, in one channel of 48 kHz, with losses concealed.
// sink must not keep the slice. Errors: those of sink.
func Listen(ctx context.Context, c *client.Call, sink func(samples []float32) error) error {
	if c.WaitActive(ctx) != nil {
		return nil
	}
	m, frame := mixer{}, make([]float32, opus.FrameSize)
	tick := time.NewTicker(opus.FrameTime)
	defer tick.Stop()
	for next, ended := time.Now(), false; !ended || m.buffered(); {
		select {
		case <-tick.C:
		case <-c.Done():
			ended, next = true, time.Now()
		case <-ctx.Done():
			return nil
		}
		for range len(c.Audio()) {
			m.put(<-c.Audio())
		}
		for ; !next.After(time.Now()); next = next.Add(opus.FrameTime) {
			m.mix(frame)
			if err := sink(frame); err != nil {
				return err
			}
		}
	}
	return nil
}

// RecordPCM writes what Listen gives as raw PCM. Errors: those of w.
func RecordPCM(ctx context.Context, c *client.Call, w io.Writer) error {
	return Listen(ctx, c, func(samples []float32) error {
		_, err := w.Write(appendPCM(nil, samples))
		return err
	})
}

// RecordOgg writes what Listen gives as Ogg Opus. Errors: those of w.
func RecordOgg(ctx context.Context, c *client.Call, w io.Writer) error {
	ogg, err := opus.NewWriter(w)
	if err != nil {
		return err
	}
	return cmp.Or(Listen(ctx, c, ogg.WriteFrame), ogg.Close())
}

func appendPCM(b []byte, samples []float32) []byte {
	for _, s := range samples {
		b = binary.LittleEndian.AppendUint16(b, uint16(int16(s*32767)))
	}
	return b
}
