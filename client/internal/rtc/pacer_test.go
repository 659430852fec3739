//go:build !js

package rtc

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtp"
)

func TestPacerKeepsGapsUntilStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var got []time.Duration
		p := pacer{write: func(*rtp.Packet) error {
			got = append(got, time.Since(start))
			return nil
		}}
		for _, gap := range []time.Duration{0, time.Second, time.Second} {
			p.send(new(rtp.Packet), gap)
		}
		time.Sleep(time.Minute) // idle time must not permit a burst
		p.send(new(rtp.Packet), time.Second)
		p.send(new(rtp.Packet), time.Second)
		p.stop()
		time.Sleep(time.Minute)
		if want := []time.Duration{0, 0, time.Second, time.Minute}; !slices.Equal(got, want) {
			t.Errorf("packets were written at %v, want %v", got, want)
		}
	})
}
