package desktop

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"os"
	"os/exec"
	"runtime"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
)

const (
	ringRate  = 16_000 // samples a second
	ringEvery = 2500 * time.Millisecond
)

// ringtone returns the page's ringtone as a WAV file.
func ringtone() []byte {
	samples := make([]int16, ringRate*3/2)
	for _, note := range []struct{ hertz, start, length float64 }{{659, 0, .18}, {831, .2, .18}, {988, .4, .35},
		{831, .9, .18}, {988, 1.1, .35}} {
		for i := range int(note.length * ringRate) {
			t := float64(i) / ringRate
			loudness := 0.2 * min(1, t/0.01, (note.length-t)/0.05)
			samples[int(note.start*ringRate)+i] = int16(math.MaxInt16 * loudness * math.Sin(2*math.Pi*note.hertz*t))
		}
	}
	size := uint32(2 * len(samples))
	var wav []byte
	for _, field := range []any{[]byte("RIFF"), 36 + size, []byte("WAVEfmt "), uint32(16), []uint16{1, 1},
		[]uint32{ringRate, 2 * ringRate}, []uint16{2, 16}, []byte("data"), size, samples} {
		wav, _ = binary.Append(wav, binary.LittleEndian, field) // all have a fixed size
	}
	return wav
}

// Ring plays the ringtone until ctx ends. It writes the sound to path for the player.
func Ring(ctx context.Context, path string) error {
	if err := os.WriteFile(path, ringtone(), 0o600); err != nil {
		return err
	}
	for ctx.Err() == nil {
		began := time.Now()
		if err := play(ctx, path); err != nil && ctx.Err() == nil {
			return err
		}
		_ = retry.Sleep(ctx, ringEvery-time.Since(began))
	}
	return nil
}

// play uses the first of the system's players that works.
func play(ctx context.Context, path string) error {
	if runtime.GOOS == "windows" {
		return powershell(`(New-Object Media.SoundPlayer $env:V0).PlaySync()`, path).Run()
	}
	for _, player := range []string{"pw-play", "paplay", "aplay", "afplay"} {
		if exec.CommandContext(ctx, player, path).Run() == nil {
			return nil
		}
	}
	return errors.New("none of pw-play, paplay, aplay and afplay can play it")
}
